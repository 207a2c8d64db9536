// Benchmarks/compare/slowed.py preloads this into the programs that it measures. Their clocks run SLOWDOWN times slower, and their waits take
// as many times longer. So a replica finishes each command before the next one comes, even under callgrind or on a busy machine.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <linux/io_uring.h>
#include <spawn.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>

#ifdef DUMPS_FILE
#include <fcntl.h>
#include <sys/mman.h>
#include <valgrind/callgrind.h>
#endif

#if !defined(SLOWDOWN) || !defined(START_SECONDS)
#error "define SLOWDOWN, and START_SECONDS: the present time since 1970"
#endif

/// Declares `real`, the function that this one hides.
#define HIDES(name)                \
    static __typeof__(name) *real; \
    if (!real) real = dlsym(RTLD_NEXT, #name)

/// A profile takes far longer to write than its turn to run, so the clocks slow down further once profiles begin.
enum { DUMP_SLOWDOWN = 30 };
/// When they began, by CLOCK_REALTIME and CLOCK_MONOTONIC; 0 before.
static const volatile int64_t *dumps_since = (const int64_t[2]){0};

#ifdef DUMPS_FILE
__attribute__((constructor)) static void map_dumps(void) {
    const int file = open(DUMPS_FILE, O_RDONLY);
    dumps_since = mmap(NULL, 2 * sizeof *dumps_since, PROT_READ, MAP_SHARED, file, 0);
    close(file);
}
#endif

static struct timespec split(int64_t nanoseconds) { return (struct timespec){nanoseconds / 1000000000, nanoseconds % 1000000000}; }
static int64_t join(const struct timespec *time) { return time->tv_sec * INT64_C(1000000000) + time->tv_nsec; }
/// Returns the longer timeout, which is stored in `room`.
static struct timespec *longer(const struct timespec *timeout, struct timespec *room) {
    if (!timeout) return NULL;
    *room = split(join(timeout) * SLOWDOWN * (dumps_since[0] ? DUMP_SLOWDOWN : 1));
    return room;
}

int clock_gettime(clockid_t clock, struct timespec *time) {
    HIDES(clock_gettime);
    const int result = real(clock, time);
    const int64_t start = clock == CLOCK_REALTIME ? START_SECONDS * INT64_C(1000000000) : 0;
    if (result != 0 || (clock != CLOCK_REALTIME && clock != CLOCK_MONOTONIC)) return result;
    const int64_t since = dumps_since[clock], now = since && join(time) > since ? since + (join(time) - since) / DUMP_SLOWDOWN : join(time);
    *time = split(start + (now - start) / SLOWDOWN);
    return result;
}

int usleep(useconds_t microseconds) {
    const struct timespec pause = split(microseconds * INT64_C(1000) * SLOWDOWN);
    return nanosleep(&pause, NULL);
}

/// Dispatch sets its timers to times of the monotonic clock.
int timerfd_settime(int timer, int flags, const struct itimerspec *setting, struct itimerspec *old) {
    HIDES(timerfd_settime);
    struct itimerspec later = *setting;
    if (setting->it_value.tv_sec < START_SECONDS / SLOWDOWN) longer(&setting->it_value, &later.it_value);
    return real(timer, flags, &later, old);
}

int io_uring_enter2(unsigned ring, unsigned submit, unsigned wait, unsigned flags, void *argument, size_t bytes) {
    HIDES(io_uring_enter2);
#ifdef DUMPS_FILE
    // Callgrind writes a profile of each stretch between two entries into the kernel.
    if (dumps_since[0]) {
        CALLGRIND_START_INSTRUMENTATION;
        CALLGRIND_DUMP_STATS;
    }
#endif
    if (!(flags & IORING_ENTER_EXT_ARG)) return real(ring, submit, wait, flags, argument, bytes);
    struct timespec room;
    struct io_uring_getevents_arg copy = *(struct io_uring_getevents_arg *)argument;
    copy.ts = (uintptr_t)longer((struct timespec *)(uintptr_t)copy.ts, &room);
    return real(ring, submit, wait, flags, &copy, bytes);
}

int io_uring_submit_and_wait_timeout(void *ring, void *completion, unsigned wait, struct timespec *timeout, void *signals) {
    HIDES(io_uring_submit_and_wait_timeout);
    struct timespec room;
    return real(ring, completion, wait, longer(timeout, &room), signals);
}

/// A replica without io_uring waits in epoll_pwait2.
long syscall(long number, ...) {
    HIDES(syscall);
    long words[6];
    va_list list;
    va_start(list, number);
    for (int i = 0; i < 6; i++) words[i] = va_arg(list, long);
    va_end(list);
    struct timespec room;
    if (number == SYS_epoll_pwait2) words[3] = (long)longer((struct timespec *)words[3], &room);
    return real(number, words[0], words[1], words[2], words[3], words[4], words[5]);
}

/// `trireme bench` starts its replicas as /proc/self/exe, which callgrind cannot follow. This starts the program in SPAWN_UNDER in their place.
int posix_spawn(pid_t *child, const char *path, const posix_spawn_file_actions_t *actions, const posix_spawnattr_t *attributes,
                char *const arguments[], char *const environment[]) {
    HIDES(posix_spawn);
    const char *wrapper = getenv("SPAWN_UNDER");
    return real(child, wrapper && strcmp(path, "/proc/self/exe") == 0 ? wrapper : path, actions, attributes, arguments, environment);
}
