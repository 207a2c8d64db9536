// Files, the region and provided buffers: what is made known to the kernel once, at start.
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>

#include "message.h"
#include "faults_private.h"
#include "threads_private.h"

void trm_ring_note_file(trm_ring *ring, unsigned index, int descriptor) {
    if (index >= 8 * sizeof ring->sockets) return;
    struct stat status;
    bool is_socket = descriptor >= 0 && fstat(descriptor, &status) == 0 &&  // not a site: it was just registered
                     S_ISSOCK(status.st_mode);
    uint64_t *word = &ring->sockets[index / 64];
    *word = (*word & ~(1ull << index % 64)) | (uint64_t)is_socket << index % 64;
}

int trm_ring_register_files(trm_ring *ring, const int *descriptors, unsigned count) {
    if (ring->threads) return trm_threads_register(ring->threads, descriptors, count);
    if (ring->has_files) return -EBUSY;
    int error = TRM_CALL_NEGATIVE(ring_register_files, io_uring_register_files(&ring->uring, descriptors, count));
    if (error < 0) return error;
    ring->has_files = true;
    for (unsigned i = 0; i < count; i++) trm_ring_note_file(ring, i, descriptors[i]);
    return 0;
}

int trm_ring_borrow_file(trm_ring *ring, unsigned index, int descriptor) {
    return ring->threads ? trm_threads_borrow(ring->threads, index, descriptor) : trm_ring_update_file(ring, index, descriptor);
}

int trm_ring_update_file(trm_ring *ring, unsigned index, int descriptor) {
    if (ring->threads) return trm_threads_update(ring->threads, index, descriptor);
    int updated =
        TRM_CALL_NEGATIVE(ring_update_file, io_uring_register_files_update(&ring->uring, index, &descriptor, 1));
    if (updated < 0) return updated;
    trm_ring_note_file(ring, index, descriptor);
    return 0;
}

int trm_ring_register_region(trm_ring *ring, void *base, size_t length, char *message,
                             size_t message_capacity) {
    if (ring->region_bytes != 0 || length == 0) {
        trm_say(message, message_capacity, "A ring has one region, of at least one byte.");
        return -EINVAL;
    }
    if (ring->threads) return 0;  // nothing to register: each call pins its own pages
    size_t count = (length + TRM_REGION_PIECE_BYTES - 1) / TRM_REGION_PIECE_BYTES;
    struct iovec *pieces = calloc(count, sizeof *pieces);
    if (!pieces) {
        trm_say(message, message_capacity, "Writes go without registered buffers: out of memory.");
        return -ENOMEM;
    }
    for (size_t i = 0; i < count; i++) {
        size_t from = i * TRM_REGION_PIECE_BYTES, left = length - from;
        pieces[i].iov_base = (char *)base + from;
        pieces[i].iov_len = left < TRM_REGION_PIECE_BYTES ? left : TRM_REGION_PIECE_BYTES;
    }
    int error = TRM_CALL_NEGATIVE(ring_register_region,
                                  io_uring_register_buffers(&ring->uring, pieces, (unsigned)count));
    free(pieces);
    if (error < 0) {
        struct rlimit locked = {0, 0};
        getrlimit(RLIMIT_MEMLOCK, &locked);
        if (error == -ENOMEM && locked.rlim_cur != RLIM_INFINITY)
            trm_say(message, message_capacity,
                    "Writes go without registered buffers: the locked-memory limit (ulimit -l) is %llu KiB and "
                    "must be %llu KiB or more; set LimitMEMLOCK=infinity in the unit or raise memlock in "
                    "/etc/security/limits.conf.",
                    (unsigned long long)locked.rlim_cur / 1024, (unsigned long long)length / 1024);
        else
            trm_say(message, message_capacity,
                    "Writes go without registered buffers: the kernel refused to pin %llu KiB (%s).",
                    (unsigned long long)length / 1024, strerror(-error));
        return error;
    }
    ring->region_base = (uintptr_t)base;
    ring->region_bytes = length;
    ring->features |= TRM_RING_REGION;
    return 0;
}

int trm_ring_region_piece(const trm_ring *ring, const void *base, size_t bytes) {
    // Unsigned: memory before the region gives a huge offset and fails the same test.
    uint64_t first = (uintptr_t)base - ring->region_base;
    if (bytes == 0 || first >= ring->region_bytes || bytes > ring->region_bytes - first) return -1;
    uint64_t piece = first / TRM_REGION_PIECE_BYTES;
    return piece == (first + bytes - 1) / TRM_REGION_PIECE_BYTES ? (int)piece : -1;
}

trm_buffers *trm_ring_buffers_create(trm_ring *ring, uint16_t group, uint32_t entries, int *error) {
    *error = -EINVAL;
    if (entries == 0 || entries > 32768 || (entries & (entries - 1)) != 0) return NULL;
    for (trm_buffers *b = ring->buffers; b; b = b->next) {
        *error = -EEXIST;
        if (b->group == group) return NULL;
    }
    trm_buffers *buffers = calloc(1, sizeof *buffers);
    *error = -ENOMEM;
    if (!buffers) return NULL;
    buffers->mapped_bytes = entries * sizeof(struct io_uring_buf);
    void *memory = TRM_CALL_MAP(ring_buffers_map, mmap(NULL, buffers->mapped_bytes, PROT_READ | PROT_WRITE,
                                                       MAP_PRIVATE | MAP_ANONYMOUS | MAP_POPULATE, -1, 0));
    if (memory == MAP_FAILED) {
        *error = -errno;
        free(buffers);
        return NULL;
    }
    struct io_uring_buf_reg registration = {
        .ring_addr = (uintptr_t)memory, .ring_entries = entries, .bgid = group};
    // Without io_uring, threads_sockets.c takes buffers from this memory.
    *error = ring->threads ? 0
                           : TRM_CALL_NEGATIVE(ring_buffers_register,
                                               io_uring_register_buf_ring(&ring->uring, &registration, 0));
    if (*error < 0) {
        munmap(memory, buffers->mapped_bytes);
        free(buffers);
        return NULL;
    }
    buffers->ring = memory;
    buffers->mask = entries - 1;
    buffers->group = group;
    buffers->next = ring->buffers;
    ring->buffers = buffers;
    return buffers;
}

void trm_buffers_add(trm_buffers *buffers, void *address, uint32_t length, uint16_t identifier) {
    io_uring_buf_ring_add(buffers->ring, address, length, identifier, (int)buffers->mask,
                          (int)buffers->unpublished++);
}

void trm_buffers_publish(trm_buffers *buffers) {
    // A store with release: the kernel reads the tail with acquire.
    io_uring_buf_ring_advance(buffers->ring, (int)buffers->unpublished);
    buffers->unpublished = 0;
}

int trm_ring_busy_poll(trm_ring *ring, uint32_t microseconds) {
    if (ring->threads) return -EOPNOTSUPP;
    // Older headers lack this argument.
    struct {
        uint32_t microseconds;
        uint8_t is_preferred, padding[3];
        uint64_t reserved;
    } napi = {.microseconds = microseconds, .is_preferred = 1};
    return io_uring_register((unsigned)ring->uring.ring_fd, TRM_REGISTER_NAPI, &napi, 1);
}

void trm_ring_cancel(trm_ring *ring, int descriptor) {
    if (ring->threads) return;
    struct io_uring_sync_cancel_reg all = {
        .fd = descriptor, .flags = IORING_ASYNC_CANCEL_FD | IORING_ASYNC_CANCEL_ALL, .timeout = {.tv_nsec = 10000000}};
    io_uring_register((unsigned)ring->uring.ring_fd, IORING_REGISTER_SYNC_CANCEL, &all, 1);
}

void trm_ring_replace_socket(trm_ring *ring, int former, int successor) {
    trm_ring_cancel(ring, former);
    dup3(successor, former, O_CLOEXEC);
}
