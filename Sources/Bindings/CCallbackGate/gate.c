// exit() destroys C++'s global objects while a replica's threads run on. A state machine that used one would give wrong replies.
#include "CCallbackGate.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { COUNTERS = 64, EXIT_WAIT_MILLISECONDS = 1000, HOLD_MILLISECONDS = 2000 };

// Running callbacks. Threads that execute side by side do not share a cache line.
static struct {
    _Alignas(128) atomic_int count;
} running[COUNTERS];
static atomic_uint threads;
static atomic_bool is_held;
static atomic_int watched_process;

static _Thread_local struct {
    atomic_int *counter;
    int depth, exit_waited;
    bool is_exiting;
} here;

// An exit handler may be waiting for a thread that waits for a reply, so the hold ends by itself.
static void await_resume(void) {
    for (int waited = 0; is_held; waited++) {
        if (waited == HOLD_MILLISECONDS || here.is_exiting) is_held = false;
        usleep(1000);
    }
}

void trm_callback_enter(void) {
    if (here.depth++ > 0) return;
    if (!here.counter) here.counter = &running[threads++ % COUNTERS].count;
    // Each side writes before it reads, so one sees the other.
    for (++*here.counter; is_held; ++*here.counter) {
        --*here.counter;
        await_resume();
    }
}

void trm_callback_leave(void) {
    if (--here.depth == 0) --*here.counter;
}

bool trm_callback_is_running_here(void) { return here.depth > 0; }

static void hold_back(void) {
    // A child of fork has none of the threads.
    if (watched_process != getpid()) return;
    here.is_exiting = true;
    is_held = true;
    // Each open has registered this, and all of them share the time.
    for (; here.exit_waited < EXIT_WAIT_MILLISECONDS; here.exit_waited++) {
        int others = here.depth > 0 ? -1 : 0;
        for (int i = 0; i < COUNTERS; i++) others += running[i].count;
        if (others == 0) return;
        usleep(1000);
    }
}

static void hold_back_early(void *unused) {
    (void)unused;
    hold_back();
}

// The main thread's destructors run before all exit handlers, also those of statics that a callback makes later.
__attribute__((constructor)) static void watch_main_thread(void) {
    extern int __cxa_thread_atexit_impl(void (*)(void *), void *, void *);
    if (syscall(SYS_gettid) == getpid()) __cxa_thread_atexit_impl(hold_back_early, NULL, running);
}

void trm_callback_watch_exit(void) {
    watch_main_thread();
    watched_process = getpid();
    atexit(hold_back);
}

void trm_callback_resume(void) {
    if (here.is_exiting) is_held = false;
}
