// Creation and end of a ring, by io_uring or by epoll and threads.
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

#include "message.h"
#include "threads_private.h"

/// What TRIREME_IO says, where the caller leaves the choice open; UINT32_MAX where it says something else.
static uint32_t choose(uint32_t io) {
    static const char *const names[] = {"automatic", "uring", "threads"};  // as TRM_IO_ numbers them
    const char *wanted = io == TRM_IO_AUTOMATIC ? getenv("TRIREME_IO") : NULL;
    if (!wanted) return io;
    for (uint32_t i = 0; i < 3; i++)
        if (strcmp(wanted, names[i]) == 0) return i;
    return UINT32_MAX;
}

int trm_ring_create(trm_ring **out, const trm_ring_options *options, char *message, size_t message_capacity) {
    *out = NULL;
    if (message_capacity > 0) message[0] = 0;
    const uint32_t io = choose(options->io);
    if (io == UINT32_MAX) {
        trm_say(message, message_capacity, "The variable TRIREME_IO is \"%s\"; it must be automatic, uring or threads.",
                getenv("TRIREME_IO"));
        return -EINVAL;
    }
    trm_ring *ring = calloc(1, sizeof *ring);
    if (!ring) {
        trm_say(message, message_capacity, "The process is out of memory.");
        return -ENOMEM;
    }
    int error = io == TRM_IO_THREADS ? -ENOSYS : trm_uring_create(ring, options, message, message_capacity);
    if (error == 0 && io == TRM_IO_AUTOMATIC && (error = trm_uring_try(message, message_capacity)) < 0) {
        trm_uring_destroy(ring);
        memset(ring, 0, sizeof *ring);
    }
    if (error < 0 && io != TRM_IO_URING) {
        int refused = trm_threads_create(ring, options);
        if (refused == 0) {
            ring->features = TRM_RING_THREADS;
            error = 0;
        } else if (io == TRM_IO_THREADS) {
            trm_say(message, message_capacity, "epoll cannot be had for the replica's I/O: %s.", strerror(-refused));
            error = refused;
        }
    }
    if (error < 0) free(ring);
    else *out = ring;
    return error;
}

void trm_ring_release_sockets(trm_ring *ring) {
    if (ring->threads) trm_threads_release_sockets(ring->threads);
    else trm_uring_release_sockets(ring);
}

void trm_ring_destroy(trm_ring *ring) {
    if (!ring) return;
    if (ring->threads) trm_threads_destroy(ring->threads);
    else trm_uring_destroy(ring);
    while (ring->buffers) {
        trm_buffers *next = ring->buffers->next;
        munmap(ring->buffers->ring, ring->buffers->mapped_bytes);
        free(ring->buffers);
        ring->buffers = next;
    }
    free(ring);
}

uint32_t trm_ring_features(const trm_ring *ring) { return ring->features; }
trm_ring_counters trm_ring_statistics(const trm_ring *ring) { return ring->counters; }
