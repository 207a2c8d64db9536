// glibc has this function from 2.36 on, and the archive of libstdc++ refers to it. That alone would keep the binaries from loading on RHEL 9.
#include <errno.h>
#include <stdint.h>
#include <sys/random.h>

__attribute__((visibility("hidden"))) uint32_t arc4random(void) {
    uint32_t value;
    // It has no way to report a failure, and must not return a value that can be guessed.
    while (getrandom(&value, sizeof value, 0) != sizeof value) {
        if (errno != EINTR) __builtin_trap();
    }
    return value;
}
