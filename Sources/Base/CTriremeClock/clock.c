// Reads the monotonic clock. Any thread.
#include "CTriremeClock.h"

#include <stdbool.h>
#include <time.h>

// Every call reads it, so no other variable shares its cache line.
static struct {
    _Alignas(128) uint64_t nanoseconds;
} shift;

uint64_t trm_monotonic_nanoseconds(void) {
    static _Thread_local uint64_t last;
    // The shift is read first. Added to a time from before its step, it would look like a jump ahead.
    uint64_t known = __atomic_load_n(&shift.nanoseconds, __ATOMIC_ACQUIRE);
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    const uint64_t kernel = (uint64_t)time.tv_sec * 1000000000u + (uint64_t)time.tv_nsec;
    if (kernel + known >= last) return last = kernel + known;
    // If the exchange fails, another thread has added this step.
    const uint64_t needed = trm_clock_shift(known, kernel, last);
    if (needed != known) __atomic_compare_exchange_n(&shift.nanoseconds, &known, needed, false, __ATOMIC_RELEASE, __ATOMIC_RELAXED);
    return last;
}
