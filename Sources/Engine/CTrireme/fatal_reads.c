// A thread that crashes in a read waits a moment, while the listeners tell their clients. Other crashes go on at once.
#define _GNU_SOURCE
#include "fatal_reads.h"

#include <errno.h>
#include <pthread.h>
#include <signal.h>
#include <stdbool.h>
#include <stdlib.h>
#include <time.h>

typedef struct {
    trm_read read;
    // The handler's stack, since a read may overflow that of the thread.
    char stack[256 << 10];
} thread_note;

static struct sigaction former[NSIG];
// The handler before ours never lets the process go on, so the read has to be named first.
static bool only_reports[NSIG];
// Not a thread-local variable: in a shared library its first use allocates, which a handler must not do.
static pthread_key_t key;
static bool has_key;
static trm_read fatal;
// The threads that wait in a handler.
static int crashed;
static bool is_seen;

static void sleep_milliseconds(long count) {
    struct timespec time = {0, count * 1000000};
    while (nanosleep(&time, &time) != 0 && errno == EINTR) continue;  // not a site: it runs in a handler
}

// Telling the client allocates, and the crash may have left the allocator locked. The process must end even then.
static void tell_own_client(const trm_read *read) {
    struct sigevent end = {.sigev_notify = SIGEV_SIGNAL, .sigev_signo = SIGKILL};
    timer_t timer;
    if (timer_create(CLOCK_MONOTONIC, &end, &timer) != 0) return;
    timer_settime(timer, 0, &(struct itimerspec){.it_value.tv_sec = 2}, NULL);
    read->tell(read->listener);
    timer_delete(timer);
}

static void name_read(void) {
    thread_note *note = pthread_getspecific(key);
    if (!note || !note->read.bytes) return;
    bool is_first = __atomic_fetch_add(&crashed, 1, __ATOMIC_SEQ_CST) == 0;
    if (is_first) {
        fatal.count = note->read.count;
        __atomic_store_n(&fatal.bytes, note->read.bytes, __ATOMIC_SEQ_CST);
    }
    // One crash may raise several signals.
    note->read.bytes = NULL;
    if (note->read.tell) tell_own_client(&note->read);
    for (int i = 0; i < 100 && !__atomic_load_n(&is_seen, __ATOMIC_SEQ_CST); i++) sleep_milliseconds(10);
    sleep_milliseconds(250);
    // The program's own handler may still save the process.
    if (is_first) __atomic_store_n(&fatal.bytes, NULL, __ATOMIC_SEQ_CST);
    __atomic_fetch_sub(&crashed, 1, __ATOMIC_SEQ_CST);
}

static bool is_default(int number) {
    struct sigaction present;
    return sigaction(number, NULL, &present) == 0 && present.sa_handler == SIG_DFL;
}

static void handle(int number, siginfo_t *info, void *context) {
    const struct sigaction next = former[number];
    int error = errno;
    if (next.sa_handler == SIG_DFL || next.sa_handler == SIG_IGN) {
        name_read();
        sigaction(number, &next, NULL);
        // A fault comes again by itself, with its address. A breakpoint and a signal that was sent do not.
        if (info->si_code <= 0 || number == SIGTRAP) raise(number);
        return;
    }
    if (only_reports[number]) name_read();
    errno = error;
    if ((unsigned)next.sa_flags & SA_RESETHAND) former[number].sa_handler = SIG_DFL;
    if (next.sa_flags & SA_SIGINFO) {
        next.sa_sigaction(number, info, context);
    } else {
        next.sa_handler(number);
    }
    // A handler that gives up restores the default. One that calls abort or exit is noticed there.
    error = errno;
    if (is_default(number)) name_read();
    errno = error;
}

static void end_thread(void *note) {
    stack_t present, none = {.ss_flags = SS_DISABLE};
    if (sigaltstack(NULL, &present) == 0 && present.ss_sp == ((thread_note *)note)->stack) sigaltstack(&none, NULL);
    free(note);
}

static void install(void) {
    if (pthread_key_create(&key, end_thread) != 0) return;
    has_key = true;
    atexit(name_read);
    const int crashes[] = {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP, SIGABRT};
    struct sigaction on_abort = {.sa_handler = SIG_DFL};
    sigaction(SIGABRT, NULL, &on_abort);
    for (size_t i = 0; i < sizeof crashes / sizeof *crashes; i++) {
        struct sigaction *next = &former[crashes[i]];
        if (sigaction(crashes[i], NULL, next) != 0) continue;
        // Nobody survives abort(), so a handler that takes it too is a crash reporter. With SA_NODEFER it may never return.
        only_reports[crashes[i]] =
            crashes[i] == SIGABRT || (next->sa_handler == on_abort.sa_handler && (next->sa_flags & SA_NODEFER));
        struct sigaction own = {.sa_sigaction = handle, .sa_mask = next->sa_mask};
        own.sa_flags = SA_SIGINFO | SA_ONSTACK | (next->sa_flags & (SA_NODEFER | SA_RESTART));
        sigaction(crashes[i], &own, NULL);
    }
}

trm_read *trm_reads_note(void) {
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, install);
    if (!has_key) return NULL;
    thread_note *note = pthread_getspecific(key);
    if (note) return &note->read;
    note = calloc(1, sizeof *note);
    if (!note || pthread_setspecific(key, note) != 0) {
        free(note);
        return NULL;
    }
    stack_t present, own = {.ss_sp = note->stack, .ss_size = sizeof note->stack};
    if (sigaltstack(NULL, &present) == 0 && present.ss_flags & SS_DISABLE) sigaltstack(&own, NULL);
    return &note->read;
}

trm_read trm_reads_fatal(void) {
    const void *bytes = __atomic_load_n(&fatal.bytes, __ATOMIC_SEQ_CST);
    if (bytes) __atomic_store_n(&is_seen, true, __ATOMIC_SEQ_CST);
    return (trm_read){.bytes = bytes, .count = bytes ? fatal.count : 0};
}
