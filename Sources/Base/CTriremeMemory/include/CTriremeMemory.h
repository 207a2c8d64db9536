// Operations on memory that Swift lacks.
#pragma once

#include <stddef.h>
#include <stdint.h>

/// The thread is about to allocate so many bytes, probably as one of many such allocations. A thread's heap otherwise grows page by page,
/// and each page costs a system call and a page fault.
void trm_heap_expect(size_t bytes);

/// Starts to load a cache line. The address need not be valid.
static inline void trm_prefetch_line(const void *_Nonnull address) { __builtin_prefetch(address); }

// Atomic accesses to plain words, since the header of a ManagedBuffer cannot hold an Atomic.
static inline uint32_t trm_word32_acquire(const uint32_t *_Nonnull word) { return __atomic_load_n(word, __ATOMIC_ACQUIRE); }
static inline void trm_word32_release(uint32_t *_Nonnull word, uint32_t value) { __atomic_store_n(word, value, __ATOMIC_RELEASE); }
static inline uint64_t trm_word64_load(const uint64_t *_Nonnull word) { return __atomic_load_n(word, __ATOMIC_RELAXED); }
static inline void trm_word64_store(uint64_t *_Nonnull word, uint64_t value) { __atomic_store_n(word, value, __ATOMIC_RELAXED); }
