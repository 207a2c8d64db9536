// Operations on memory that Swift lacks.
#pragma once

#include <stddef.h>
#include <stdint.h>

/// The thread is about to allocate so many bytes, probably as one of many such allocations. A thread's heap otherwise grows page by page,
/// and each page costs a system call and a page fault.
void trm_heap_expect(size_t bytes);

/// Starts to load a cache line. The address need not be valid.
static inline void trm_prefetch_line(const void *_Nonnull address) { __builtin_prefetch(address); }

/// The same for a line that another core has written, and that this one will write.
static inline void trm_prefetch_line_to_write(const void *_Nonnull address) {
#ifdef __x86_64__
    // The compiler emits this instruction only for newer CPUs. Older ones ignore it.
    __asm__ volatile("prefetchw (%0)" : : "r"(address));
#else
    __builtin_prefetch(address, 1);
#endif
}

// Atomic accesses to plain words, since the header of a ManagedBuffer cannot hold an Atomic.
static inline uint32_t trm_word32_acquire(const uint32_t *_Nonnull word) { return __atomic_load_n(word, __ATOMIC_ACQUIRE); }
static inline void trm_word32_release(uint32_t *_Nonnull word, uint32_t value) { __atomic_store_n(word, value, __ATOMIC_RELEASE); }
static inline uint64_t trm_word64_load(const uint64_t *_Nonnull word) { return __atomic_load_n(word, __ATOMIC_RELAXED); }
static inline void trm_word64_store(uint64_t *_Nonnull word, uint64_t value) { __atomic_store_n(word, value, __ATOMIC_RELAXED); }
