// A program's own handler decides whether a fault in a read is a crash.
#define _GNU_SOURCE
#include <pthread.h>
#include <signal.h>
#include <sys/mman.h>
#include <unistd.h>

#include "fatal_reads.h"
#include "harness.h"

enum { SURVIVED = 10, NAMED = 11 };
static volatile char *page;
static void (*handler)(int);

static void open_page(int number) { (void)number, mprotect((void *)page, 4096, PROT_READ); }
static void give_up(int number) { signal(number, SIG_DFL); }

static void *listen_for_crashes(void *unused) {
    while (!trm_reads_fatal().bytes) usleep(1000);
    _exit(NAMED);
    return unused;
}

static int fault_in_a_read(void) {
    page = mmap(NULL, 4096, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    signal(SIGSEGV, handler);
    pthread_t listener;
    pthread_create(&listener, NULL, listen_for_crashes, NULL);
    *trm_reads_note() = (trm_read){.bytes = "read", .count = 4};
    return SURVIVED + *page;
}

TEST(fatal_reads, only_a_fault_that_the_program_gives_up_on_is_named) {
    handler = open_page;
    CHECK_EQUAL(harness_child(fault_in_a_read), SURVIVED);
    handler = give_up;
    CHECK_EQUAL(harness_child(fault_in_a_read), NAMED);
}
