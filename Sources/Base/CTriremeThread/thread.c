#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif
#include "CTriremeThread.h"

#include <pthread.h>
#include <sched.h>
#include <signal.h>

void trm_plain_thread_begin(const char *name) {
    sigset_t blocked;
    sigfillset(&blocked);
    const int faults[] = {SIGSEGV, SIGBUS, SIGILL, SIGFPE, SIGTRAP, SIGABRT};
    for (unsigned place = 0; place < sizeof faults / sizeof *faults; place++) sigdelset(&blocked, faults[place]);
    pthread_sigmask(SIG_BLOCK, &blocked, NULL);
    pthread_setname_np(pthread_self(), name);
}

trm_processors trm_processors_of_thread(void) {
    trm_processors processors = {{0}};
    sched_getaffinity(0, sizeof processors, (cpu_set_t *)&processors);
    return processors;
}

void trm_use_processors(const trm_processors *processors) { sched_setaffinity(0, sizeof *processors, (const cpu_set_t *)processors); }
