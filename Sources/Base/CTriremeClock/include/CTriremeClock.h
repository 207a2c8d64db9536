// The monotonic clock of every timeout. On some virtual machines the kernel's clock steps back, and this one does not.
#pragma once

#include <stdint.h>

/// Nanoseconds of CLOCK_MONOTONIC, plus its long steps back. About 20 ns a call.
///
/// A thread never reads a lower time than it has read before. It may read a lower time than another thread has, because a floor for all
/// threads would make every call write one shared cache line. So subtract a time of another thread with `elapsed(since:)`.
uint64_t trm_monotonic_nanoseconds(void);

/// What to add to the kernel's clock from now on. `shift` was added so far, and `last` is the latest result.
///
/// After a step of up to a second the shift stays, and the caller repeats `last` until the kernel's clock has caught up. Such a step may be one
/// CPU's lag, and adding it at every change of CPU would make time run fast. A longer step is added, or all timeouts would stall for so long.
static inline uint64_t trm_clock_shift(uint64_t shift, uint64_t kernel_nanoseconds, uint64_t last) {
    return kernel_nanoseconds + shift + 1000000000u < last ? last - kernel_nanoseconds : shift;
}
