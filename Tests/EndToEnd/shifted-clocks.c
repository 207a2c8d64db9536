// Preloaded into a replica, it shifts the wall clock and the monotonic clock by the nanoseconds in the file CLOCK_SHIFT.
// libfaketime would read its file at every call.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <time.h>

static int (*real)(clockid_t, struct timespec *);
static const volatile int64_t *shift;

int clock_gettime(clockid_t clock, struct timespec *time) {
    // The first call comes before the process has threads.
    if (!real) {
        shift = mmap(NULL, sizeof *shift, PROT_READ, MAP_SHARED, open(getenv("CLOCK_SHIFT"), O_RDONLY | O_CLOEXEC), 0);
        real = dlsym(RTLD_NEXT, "clock_gettime");
    }
    const int result = real(clock, time);
    if (result != 0 || (clock != CLOCK_REALTIME && clock != CLOCK_MONOTONIC && clock != CLOCK_BOOTTIME)) return result;
    const int64_t nanoseconds = time->tv_sec * 1000000000 + time->tv_nsec + *shift;
    *time = (struct timespec){.tv_sec = nanoseconds / 1000000000, .tv_nsec = nanoseconds % 1000000000};
    return 0;
}
