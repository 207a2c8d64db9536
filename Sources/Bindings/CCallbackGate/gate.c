// exit() destroys C++'s global objects while a replica's threads run on. A state machine that used one would give wrong replies.
#include "CCallbackGate.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { COUNTERS = 64, EXIT_WAIT_MILLISECONDS = 1000, HOLD_MILLISECONDS = 2000 };
// A held gate may open again, and a shut one never does.
enum { OPEN, HELD, SHUT };

extern int __cxa_thread_atexit_impl(void (*)(void *), void *, void *);

// Running callbacks. Threads that execute side by side do not share a cache line.
static struct {
    _Alignas(128) atomic_int count;
} running[COUNTERS];
static atomic_uint threads;
static atomic_int gate, replicas, watched_process;

static _Thread_local struct {
    atomic_int *counter;
    int depth, exit_waited;
    bool is_exiting;
} here;

static void move_gate(int from, int to) { atomic_compare_exchange_strong(&gate, &from, to); }

// Returns whether the callbacks of the other threads have returned. All calls of one exit share the time.
static bool await_others(int milliseconds) {
    for (;; here.exit_waited++) {
        int others = here.depth > 0 ? -1 : 0;
        for (int i = 0; i < COUNTERS; i++) others += running[i].count;
        if (others == 0 || here.exit_waited >= milliseconds) return others == 0;
        usleep(1000);
    }
}

static void hold_back(void) {
    // A child of fork has none of the threads.
    if (watched_process != getpid()) return;
    here.is_exiting = true;
    move_gate(OPEN, HELD);
    await_others(EXIT_WAIT_MILLISECONDS);
}

// A thread's destructors run before all exit handlers, also those of statics that a callback makes later.
// In the main thread, and within a callback, only exit() runs them.
static void hold_back_early(void *is_main_thread) {
    if (is_main_thread || here.depth > 0) hold_back();
}

// An exit handler may be waiting for a thread that waits for a reply, so a hold ends by itself.
static void await_resume(void) {
    for (unsigned waited = 1; gate != OPEN; waited++) {
        if (waited % HOLD_MILLISECONDS == 0) move_gate(HELD, OPEN);
        usleep(1000);
    }
}

void trm_callback_enter(void) {
    if (here.depth++ > 0) return;
    if (!here.counter) {
        here.counter = &running[threads++ % COUNTERS].count;
        __cxa_thread_atexit_impl(hold_back_early, NULL, running);
    }
    // Each side writes before it reads, so one sees the other.
    for (++*here.counter; gate != OPEN && !here.is_exiting; ++*here.counter) {
        --*here.counter;
        await_resume();
    }
}

void trm_callback_leave(void) {
    if (--here.depth == 0) --*here.counter;
}

bool trm_callback_is_running_here(void) { return here.depth > 0; }

__attribute__((constructor)) static void watch_main_thread(void) {
    if (syscall(SYS_gettid) == getpid()) __cxa_thread_atexit_impl(hold_back_early, running, running);
}

void trm_callback_watch_exit(void) {
    watch_main_thread();
    watched_process = getpid();
    replicas++;
    atexit(hold_back);
}

void trm_callback_resume(void) {
    if (here.is_exiting) move_gate(HELD, OPEN);
}

bool trm_callback_is_held_here(void) { return here.is_exiting && await_others(HOLD_MILLISECONDS) && gate != OPEN; }

void trm_callback_note_end(void) { replicas--; }

bool trm_callback_try_shut(void) {
    // The callback that has called exit() never returns, so its replica cannot end.
    if (here.is_exiting && here.depth > 0) {
        gate = SHUT;
        await_others(EXIT_WAIT_MILLISECONDS);
    }
    if (replicas == 1 && trm_callback_is_held_here()) move_gate(HELD, SHUT);
    return gate == SHUT;
}

bool trm_callback_is_shut(void) { return gate == SHUT; }
