// Grows the allocator's heap in large steps for the large tables.
#define _GNU_SOURCE
#include "CTriremeMemory.h"

#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

// Linux 5.14 has it, and older headers lack it.
#ifndef MADV_POPULATE_WRITE
#define MADV_POPULATE_WRITE 23
#endif

// glibc maps a block of 128 KiB by itself, and gives a free end of that size back.
enum { STEP_BYTES = 96 << 10, BLOCK_BYTES = 120 << 10 };

void trm_heap_expect(size_t bytes) {
    static _Thread_local size_t expected;
    static _Thread_local uintptr_t last_block;
    if ((expected += bytes) < STEP_BYTES) return;
    expected = 0;
    char *block = malloc(BLOCK_BYTES);
    // A heap that does not grow gives the same block again.
    if (block && (uintptr_t)block != last_block) {
        last_block = (uintptr_t)block;
        // It changes no byte. After a refusal, the pages come one by one.
        (void)madvise((void *)(last_block & -(uintptr_t)getpagesize()), BLOCK_BYTES, MADV_POPULATE_WRITE);
    }
    free(block);
}
