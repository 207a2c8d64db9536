// A ring without io_uring: epoll for sockets and events, a few threads for files. It keeps all promises of uring.h. It needs more system
// calls than io_uring, and two wake-ups for each operation on a file.
#ifndef TRM_THREADS_PRIVATE_H
#define TRM_THREADS_PRIVATE_H

#include <sys/socket.h>
#include <sys/uio.h>

#include "host.h"
#include "uring_private.h"

// Most operations on files at the same time. A replica has two log writes, and reads and writes of its snapshot.
#define TRM_WORKERS 8
// Datagrams of one system call.
#define TRM_DATAGRAMS 16

/// A registered file: a duplicate, which stays open when the caller closes its own descriptor, as in io_uring.
typedef struct trm_slot {
    int descriptor;  // -1: none
    bool is_watched; // epoll knows it
    bool is_ready;   // it may hold datagrams
    bool is_full;    // its send buffer has no room
    bool polls, polls_again, receives;
    uint16_t group;
    uint32_t shape;
    uint32_t events;
    uint64_t poll_token, receive_token;
} trm_slot;

/// One operation on a file.
typedef struct trm_job {
    uint32_t site;
    int descriptor;
    unsigned pieces;
    int flags;
    uint64_t offset;
    uint64_t token;
    struct iovec *vector;
    unsigned room;
    struct trm_job *next;         // among those that are free or wait
    struct trm_job *made_before;  // among all
} trm_job;

enum { TRM_WORKER_FREE, TRM_WORKER_BUSY, TRM_WORKER_DONE, TRM_WORKER_LEAVES, TRM_WORKER_LEFT_ALONE };

/// A thread for files. It shares one word with the ring's thread: `state`.
typedef struct trm_worker {
    _Alignas(64) uint32_t state;
    uint32_t sleeps;
    trm_job *job;
    int32_t result;
    struct trm_threads *threads;
    trm_thread thread;
} trm_worker;

typedef struct trm_datagram {
    uint64_t token;
    unsigned file;
    uint32_t flags;
} trm_datagram;

typedef struct trm_threads {
    trm_ring *ring;
    int epoll;
    bool is_coarse;        // epoll waits for whole milliseconds only
    int event;             // wakes the ring's thread
    unsigned watched;      // files that epoll knows
    unsigned entries;

    trm_slot *slots;
    unsigned slot_count;
    unsigned receivers;    // files that receive have lower indices

    // Datagrams that wait to be sent, oldest first.
    struct mmsghdr *messages;
    trm_datagram *datagrams;
    unsigned datagram_count;

    // Operations on files: all that were allocated, those that are free, and those that wait for a worker, oldest first.
    trm_job *newest_job;
    trm_job *free_jobs;
    trm_job *first_job, *last_job;
    unsigned unsubmitted;
    trm_worker workers[TRM_WORKERS];
    unsigned worker_count;
    uint32_t references;   // one of the ring, and one of each worker that was still busy when the ring ended

    trm_completion *completions;
    uint32_t mask, head, tail;

    _Alignas(64) uint32_t sleeps;  // the ring's thread sleeps until `event` is signalled
} trm_threads;

int trm_threads_create(trm_ring *ring, const trm_ring_options *options);
void trm_threads_destroy(trm_threads *threads);
int trm_threads_register(trm_threads *threads, const int *descriptors, unsigned count);
int trm_threads_update(trm_threads *threads, unsigned index, int descriptor);
int trm_threads_borrow(trm_threads *threads, unsigned index, int descriptor);
void trm_threads_release_sockets(trm_threads *threads);
unsigned trm_threads_pending(const trm_threads *threads);
int trm_threads_enter(trm_threads *threads, unsigned wait_for, int64_t timeout_nanoseconds);
unsigned trm_threads_take(trm_threads *threads, trm_completion *out, unsigned capacity);

// Files: threads_files.c
int trm_threads_begin(trm_threads *threads, uint32_t site, unsigned file, const struct iovec *pieces, unsigned count,
                      uint64_t offset, int flags, uint64_t token);
/// Gives waiting operations to free workers.
void trm_threads_hand_out(trm_threads *threads);
/// Takes results from workers. Returns whether there was one.
bool trm_threads_harvest(trm_threads *threads);
/// Whether a worker is done whose result nobody has taken.
bool trm_threads_has_result(const trm_threads *threads);
void trm_threads_end_workers(trm_threads *threads);
void trm_threads_free(trm_threads *threads);

// Sockets and events: threads_sockets.c
int trm_threads_send(trm_threads *threads, unsigned file, const struct msghdr *header, uint32_t flags, uint64_t token);
int trm_threads_receive(trm_threads *threads, unsigned file, uint16_t group, uint32_t shape, uint64_t token);
int trm_threads_poll(trm_threads *threads, unsigned file, uint32_t events, bool repeats, uint64_t token);
/// Hands waiting datagrams to the kernel. Returns how many it took or refused.
unsigned trm_threads_flush(trm_threads *threads);
/// Takes in what lies in sockets that are ready.
void trm_threads_collect(trm_threads *threads);
bool trm_threads_has_ready(const trm_threads *threads);

static inline unsigned trm_threads_ready(const trm_threads *threads) { return threads->tail - threads->head; }
static inline unsigned trm_threads_room(const trm_threads *threads) {
    return threads->mask + 1 - trm_threads_ready(threads);
}
static inline void trm_threads_complete(trm_threads *threads, uint64_t token, int32_t result, int32_t buffer, bool more) {
    threads->completions[threads->tail++ & threads->mask] =
        (trm_completion){.token = token, .result = result, .buffer = buffer, .more = more};
}
static inline trm_slot *trm_threads_slot(trm_threads *threads, unsigned file) {
    return file < threads->slot_count && threads->slots[file].descriptor >= 0 ? &threads->slots[file] : NULL;
}

#endif
