// Lets a program load libtrireme.so, fork as a daemon does, and use the library in the child.
//
// Swift's locks and Dispatch keep the thread's ID in thread-local variables. Loading the library already sets one of them.
// A child would lock under its parent's ID, and the kernel would never let it unlock a contended lock.
// Those variables are private, so the child resets all thread-local variables of the library.
// Only Tools/link-library links this file. In an executable it would reset the program's own variables too.
#define _GNU_SOURCE
#include <link.h>
#include <pthread.h>
#include <stdint.h>
#include <string.h>

// Its address leads to the library's block of thread-local variables, in any thread.
// It is large, since dlopen on aarch64 may put a block of up to 512 bytes where dl_iterate_phdr does not report it.
__attribute__((used)) static _Thread_local char anchor[1024];
static struct {
    const void *image;
    size_t image_bytes, bytes, anchor_offset;
} block;

static int find_block(struct dl_phdr_info *object, size_t size, void *anchor_address) {
    (void)size;
    const size_t offset = (uintptr_t)anchor_address - (uintptr_t)object->dlpi_tls_data;
    for (int i = 0; object->dlpi_tls_data && i < object->dlpi_phnum; i++) {
        const ElfW(Phdr) *segment = &object->dlpi_phdr[i];
        if (segment->p_type != PT_TLS || offset >= segment->p_memsz) continue;
        block.image = (const void *)(object->dlpi_addr + segment->p_vaddr);
        block.image_bytes = segment->p_filesz;
        block.bytes = segment->p_memsz;
        block.anchor_offset = offset;
        return 1;
    }
    return 0;
}

static void reset_block(void) {
    // Volatile, so that the compiler does not take the block for a part of the anchor.
    const volatile uintptr_t address = (uintptr_t)anchor;
    void *first = (void *)(address - block.anchor_offset);
    memset(first, 0, block.bytes);
    memcpy(first, block.image, block.image_bytes);
}

// The search takes a lock of the loader, which a child must not do.
__attribute__((constructor)) static void watch_forks(void) {
    if (dl_iterate_phdr(find_block, anchor)) pthread_atfork(NULL, NULL, reset_block);
}
