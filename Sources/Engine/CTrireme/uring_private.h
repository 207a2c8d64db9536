// What the parts of the ring share. liburing is included here and nowhere in a public header.
#ifndef TRM_URING_PRIVATE_H
#define TRM_URING_PRIVATE_H

#include "packages_private.h"

#include <liburing.h>

#include "uring.h"

// A registered buffer may be 1 GiB long at most, so a longer region is registered in pieces.
#define TRM_REGION_PIECE_BYTES (1ull << 30)

// IORING_OP_WRITEV_FIXED, since Linux 6.15: liburing 2.3 does not know it.
#define TRM_OP_WRITEV_FIXED 61
// IORING_REGISTER_NAPI and IORING_UNREGISTER_NAPI, since Linux 6.9.
#define TRM_REGISTER_NAPI 27
#define TRM_UNREGISTER_NAPI 28
// IORING_FEAT_NO_IOWAIT and IORING_ENTER_NO_IOWAIT, since Linux 6.15.
#define TRM_FEAT_NO_IOWAIT (1u << 17)
#define TRM_ENTER_NO_IOWAIT (1u << 7)

struct trm_buffers {
    struct io_uring_buf_ring *ring;
    size_t mapped_bytes;
    uint32_t mask;
    uint32_t unpublished;
    uint16_t group;
    uint16_t taken;                  // without io_uring: index of the next buffer to fill
    struct trm_buffers *next;
};

struct trm_ring {
    struct trm_threads *threads;     // null: what follows is io_uring's
    struct io_uring uring;
    uint32_t features;               // TRM_RING_ flags
    int enter_descriptor;            // the ring's descriptor, or its registered index
    unsigned enter_flags;            // what each call of io_uring_enter adds
    bool has_files;
    uint64_t sockets[4];             // a bit for each registered file that is one, of the first 256
    uintptr_t region_base;
    uint64_t region_bytes;           // 0: none registered
    trm_buffers *buffers;
    trm_ring_counters counters;
};

int trm_uring_create(trm_ring *ring, const trm_ring_options *options, char *message, size_t message_capacity);
/// Uses each part of io_uring that a replica needs once, on a ring of its own. Returns 0, or -errno and one sentence.
int trm_uring_try(char *message, size_t message_capacity);
void trm_uring_destroy(trm_ring *ring);
void trm_uring_release_sockets(trm_ring *ring);

/// An entry to fill in, zeroed but for these fields; null when there is none even after a submit.
struct io_uring_sqe *trm_ring_entry(trm_ring *ring, int opcode, unsigned file, uint64_t token);

/// Submits and, with `flags` IORING_ENTER_GETEVENTS, waits. Returns what was taken, or -errno.
int trm_ring_enter(trm_ring *ring, unsigned wait_for, unsigned flags, void *argument, size_t bytes);

/// Notes whether the file that was registered at `index` is a socket.
void trm_ring_note_file(trm_ring *ring, unsigned index, int descriptor);

/// The registered buffer in which all these bytes lie, or -1.
int trm_ring_region_piece(const trm_ring *ring, const void *base, size_t bytes);

/// The value of kernel.io_uring_disabled; -1 where it cannot be read.
int trm_uring_disabled_sysctl(void);

#endif
