// Counts this process's heap allocations, so that "nothing is allocated in steady state" is a figure and no promise.
//
// Linking this target changes nothing: a process keeps its allocator until it calls trm_count_allocations. Only the
// benchmark's replicas do, so `trireme serve` calls malloc directly although it is the same binary.
#ifndef TRM_ALLOCATIONS_H
#define TRM_ALLOCATIONS_H

#include <malloc.h>
#include <stdint.h>

/// From now on, each call of malloc and its relatives, by the binary or by a library that is loaded by now, adds one to a
/// counter of the calling thread. That costs about a nanosecond; freeing costs nothing. Further calls do nothing.
void trm_count_allocations(void);

/// Allocations of all threads since trm_count_allocations. UINT64_MAX where nothing is counted: before that call, under a
/// sanitizer, and anywhere but with glibc on x86-64 or arm64.
uint64_t trm_allocations(void);

/// Those of the calling thread, as long as no more than 64 threads have allocated.
uint64_t trm_thread_allocations(void);

#if defined(__GLIBC__) && __GLIBC_MINOR__ >= 33
/// The bytes that the heap has given out. It is inline, so that only a program that calls it needs glibc 2.33.
static inline uint64_t trm_heap_bytes(void) { return mallinfo2().uordblks; }
#endif

#endif
