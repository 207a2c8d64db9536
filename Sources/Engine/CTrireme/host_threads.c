// Pinned threads and the processors to pin them to.
#define _GNU_SOURCE
#include "packages_private.h"

#include <errno.h>
#include <linux/futex.h>
#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <stdint.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "faults_private.h"
#include "host.h"

// The mask the process was started with: later the main thread itself may be pinned.
static cpu_set_t at_start;

__attribute__((constructor)) static void remember_allowed(void) {
    CPU_ZERO(&at_start);
    if (sched_getaffinity(0, sizeof at_start, &at_start) < 0) CPU_SET(0, &at_start);
}

/// The first mask and the main thread's present one, which follows the cpuset. Returns whether they are equal.
static bool wanted_mask(cpu_set_t *mask) {
    if (sched_getaffinity(getpid(), sizeof *mask, mask) < 0) *mask = at_start;
    bool is_unchanged = CPU_EQUAL(mask, &at_start);
    CPU_OR(mask, mask, &at_start);
    return is_unchanged;
}

static void cut_to_cpuset(void *mask) {
    if (sched_setaffinity(0, sizeof(cpu_set_t), mask) == 0) sched_getaffinity(0, sizeof(cpu_set_t), mask);
}

/// A changed mask means a pinned main thread or another cpuset. A thread that asks for all CPUs finds out which.
static cpu_set_t allowed_now(void) {
    cpu_set_t mask;
    trm_thread probe;
    if (!wanted_mask(&mask) && trm_thread_start(&probe, cut_to_cpuset, &mask, TRM_CPU_INHERIT, "trireme-cpus") == 0)
        trm_thread_join(probe);
    return mask;
}

/// The kernel never moves a thread off an isolated CPU. So a thread that the reactor starts would stay on the reactor's.
static void avoid_isolated(cpu_set_t *mask) {
    FILE *file = fopen("/sys/devices/system/cpu/isolated", "re");
    if (!file) return;
    cpu_set_t rest = *mask;
    for (unsigned first, last; fscanf(file, "%u", &first) == 1; fgetc(file)) {
        if (fscanf(file, "-%u", &last) != 1) last = first;
        for (unsigned cpu = first; cpu <= last && cpu < CPU_SETSIZE; cpu++) CPU_CLR(cpu, &rest);
    }
    fclose(file);
    if (CPU_COUNT(&rest) > 0) *mask = rest;
}

int trm_cpu_count(void) {
    cpu_set_t allowed = allowed_now();
    return CPU_COUNT(&allowed);
}

int trm_cpu_list(int *cpus, int capacity) {
    cpu_set_t allowed = allowed_now();
    int count = 0;
    for (int cpu = 0; cpu < CPU_SETSIZE; cpu++) {
        if (!CPU_ISSET(cpu, &allowed)) continue;
        if (count < capacity) cpus[count] = cpu;
        count++;
    }
    return count;
}

static int mask_of(int cpu, cpu_set_t *mask) {
    if (cpu < 0) {
        wanted_mask(mask);
        avoid_isolated(mask);
        return 0;
    }
    if (cpu >= CPU_SETSIZE) return -EINVAL;
    CPU_ZERO(mask);
    CPU_SET(cpu, mask);
    return 0;
}

int trm_thread_pin(int cpu) {
    cpu_set_t mask;
    int error = mask_of(cpu, &mask);
    if (error < 0) return error;
    return -pthread_setaffinity_np(pthread_self(), sizeof mask, &mask);
}

int trm_thread_confine(const int *cpus, int count) {
    if (count == 0) return trm_thread_pin(-1);
    cpu_set_t mask;
    CPU_ZERO(&mask);
    for (int i = 0; i < count; i++) CPU_SET(cpus[i], &mask);
    return -pthread_setaffinity_np(pthread_self(), sizeof mask, &mask);
}

typedef struct start {
    void (*body)(void *);
    void *argument;
    char name[16];
    trm_faults *faults;
} start;

static void *run(void *from) {
    start s = *(start *)from;
    free(from);
    pthread_setname_np(pthread_self(), s.name);
    trm_faults_adopt(s.faults);
    s.body(s.argument);
    return NULL;
}

int trm_thread_start(trm_thread *thread, void (*body)(void *), void *argument, int cpu,
                     const char *name) {
    cpu_set_t mask;
    int error = mask_of(cpu, &mask);
    if (error < 0) return error;
    start *s = calloc(1, sizeof *s);
    if (!s) return -ENOMEM;
    s->body = body;
    s->argument = argument;
    s->faults = trm_faults_here;
    strncpy(s->name, name, sizeof s->name - 1);  // calloc left the last byte 0

    // All signals but those that report a fault of the thread itself.
    sigset_t blocked;
    sigfillset(&blocked);
    const int own_faults[] = {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP, SIGABRT, SIGPROF};
    for (size_t i = 0; i < sizeof own_faults / sizeof *own_faults; i++) sigdelset(&blocked, own_faults[i]);

    pthread_attr_t attributes;
    pthread_t handle;
    error = pthread_attr_init(&attributes);
    if (error == 0) {
        // Set before the start: a thread's first page faults decide where its stack lies.
        if (cpu != TRM_CPU_INHERIT) error = pthread_attr_setaffinity_np(&attributes, sizeof mask, &mask);
        if (error == 0) error = pthread_attr_setsigmask_np(&attributes, &blocked);
        if (error == 0) error = TRM_CALL_CODE(thread_create, pthread_create(&handle, &attributes, run, s));
        pthread_attr_destroy(&attributes);
    }
    if (error != 0) {
        free(s);
        return -error;
    }
    thread->handle = (uint64_t)handle;
    return 0;
}

int trm_thread_join(trm_thread thread) { return -pthread_join((pthread_t)thread.handle, NULL); }

void trm_thread_detach(trm_thread thread) { pthread_detach((pthread_t)thread.handle); }

bool trm_thread_is_current(trm_thread thread) { return pthread_equal((pthread_t)thread.handle, pthread_self()) != 0; }

int trm_set_time_slice(uint64_t nanoseconds) {
    // The kernel's struct sched_attr in its first version, which older C libraries do not declare.
    struct {
        uint32_t size, policy;
        uint64_t flags;
        int32_t nice;
        uint32_t priority;
        uint64_t runtime, deadline, period;
    } attributes;
    if (syscall(SYS_sched_getattr, 0, &attributes, sizeof attributes, 0) < 0) return -errno;
    attributes.runtime = nanoseconds;
    return syscall(SYS_sched_setattr, 0, &attributes, 0) < 0 ? -errno : 0;
}

void trm_word_wait(uint32_t *word, uint32_t value, int64_t nanoseconds) {
    struct timespec limit = {.tv_sec = nanoseconds / 1000000000, .tv_nsec = nanoseconds % 1000000000};
    syscall(SYS_futex, word, FUTEX_WAIT_PRIVATE, value, nanoseconds < 0 ? NULL : &limit, NULL, 0);
}

void trm_word_wake(uint32_t *word) { syscall(SYS_futex, word, FUTEX_WAKE_PRIVATE, 1, NULL, NULL, 0); }
