// Reads, writes and flushes of files without io_uring. Each runs on a worker's thread. Workers and the ring's thread use no lock, so none of
// them waits for one that lost its processor.
#define _GNU_SOURCE
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "faults_private.h"
#include "threads_private.h"

static uint32_t state_of(const trm_worker *worker) { return __atomic_load_n(&worker->state, __ATOMIC_SEQ_CST); }
static void tell(trm_threads *threads, trm_worker *worker, uint32_t state) {
    __atomic_store_n(&worker->state, state, __ATOMIC_SEQ_CST);
    if (!__atomic_load_n(&worker->sleeps, __ATOMIC_SEQ_CST)) return;
    threads->ring->counters.enter_calls++;
    trm_word_wake(&worker->state);
}

// MARK: a worker's thread

/// Cuts an operation to `bytes`, for a fault.
static void shorten(trm_job *job, uint64_t bytes) {
    for (unsigned i = 0; i < job->pieces; i++) {
        if (job->vector[i].iov_len > bytes) job->vector[i].iov_len = bytes;
        bytes -= job->vector[i].iov_len;
    }
}

static int32_t carry_out(trm_job *job) {
    if (TRM_ARMED && job->pieces > 0) {
        uint64_t bytes = 0;
        for (unsigned i = 0; i < job->pieces; i++) bytes += job->vector[i].iov_len;
        uint64_t less = trm_faults_bytes(job->site, bytes);
        if (less < bytes) shorten(job, less);
    }
    int64_t done;
    switch (job->site) {
        case TRM_SITE_ring_write:
            done = TRM_CALL(ring_write, pwritev2(job->descriptor, job->vector, (int)job->pieces, (off_t)job->offset, job->flags));
            break;
        case TRM_SITE_ring_read:
            done = TRM_CALL(ring_read, preadv(job->descriptor, job->vector, (int)job->pieces, (off_t)job->offset));
            break;
        default:
            done = TRM_CALL(ring_fsync, job->flags ? fdatasync(job->descriptor) : fsync(job->descriptor));
    }
    if (TRM_ARMED) done = trm_faults_after(job->site, done);
    return done < 0 ? -errno : (int32_t)done;
}

static void work(void *argument) {
    trm_worker *worker = argument;
    trm_threads *threads = worker->threads;
    for (;;) {
        uint32_t state = state_of(worker);
        if (state == TRM_WORKER_LEAVES) return;
        if (state != TRM_WORKER_BUSY) {
            __atomic_store_n(&worker->sleeps, 1, __ATOMIC_SEQ_CST);
            trm_word_wait(&worker->state, state, -1);
            __atomic_store_n(&worker->sleeps, 0, __ATOMIC_SEQ_CST);
            continue;
        }
        worker->result = carry_out(worker->job);
        uint32_t expected = TRM_WORKER_BUSY;
        if (!__atomic_compare_exchange_n(&worker->state, &expected, TRM_WORKER_DONE, false, __ATOMIC_SEQ_CST,
                                         __ATOMIC_SEQ_CST)) {
            trm_threads_free(threads);  // the ring has ended
            return;
        }
        if (__atomic_load_n(&threads->sleeps, __ATOMIC_SEQ_CST)) trm_event_signal(threads->event);
    }
}

// MARK: the ring's thread

int trm_threads_begin(trm_threads *threads, uint32_t site, unsigned file, const struct iovec *pieces, unsigned count,
                      uint64_t offset, int flags, uint64_t token) {
    trm_job *job = threads->free_jobs;
    if (!job) {
        job = calloc(1, sizeof *job);
        if (!job) return -EBUSY;
        job->made_before = threads->newest_job;
        threads->newest_job = threads->free_jobs = job;
    }
    if (count > job->room) {
        struct iovec *vector = realloc(job->vector, count * sizeof *vector);
        if (!vector) return -EBUSY;
        job->vector = vector;
        job->room = count;
    }
    threads->free_jobs = job->next;
    if (count > 0) memcpy(job->vector, pieces, count * sizeof *pieces);
    const trm_slot *slot = trm_threads_slot(threads, file);
    job->site = site;
    job->descriptor = slot ? slot->descriptor : -1;
    job->pieces = count;
    job->flags = flags;
    job->offset = offset;
    job->token = token;
    job->next = NULL;
    if (threads->last_job) threads->last_job->next = job;
    else threads->first_job = job;
    threads->last_job = job;
    threads->unsubmitted++;
    return 0;
}

/// An operation is over, and its place free.
static void finish(trm_threads *threads, trm_job *job, int32_t result) {
    trm_threads_complete(threads, job->token, result, -1, false);
    job->next = threads->free_jobs;
    threads->free_jobs = job;
}

/// A worker without work, or a new one; null where all that there may be are busy.
static trm_worker *free_worker(trm_threads *threads) {
    for (unsigned i = 0; i < threads->worker_count; i++)
        if (state_of(&threads->workers[i]) == TRM_WORKER_FREE) return &threads->workers[i];
    if (threads->worker_count == TRM_WORKERS) return NULL;
    trm_worker *worker = &threads->workers[threads->worker_count];
    worker->threads = threads;
    // Not pinned: the ring's thread may have a processor of its own.
    if (trm_thread_start(&worker->thread, work, worker, -1, "trireme-file") < 0) return NULL;
    threads->worker_count++;
    return worker;
}

void trm_threads_hand_out(trm_threads *threads) {
    while (threads->first_job) {
        trm_worker *worker = free_worker(threads);
        if (!worker && threads->worker_count > 0) return;
        trm_job *job = threads->first_job;
        if (!worker) {
            // No thread could be started: the ring's thread does the work.
            if (trm_threads_room(threads) == 0) return;
            finish(threads, job, carry_out(job));
        }
        threads->first_job = job->next;
        if (!job->next) threads->last_job = NULL;
        if (worker) {
            worker->job = job;
            tell(threads, worker, TRM_WORKER_BUSY);
        }
    }
}

bool trm_threads_has_result(const trm_threads *threads) {
    for (unsigned i = 0; i < threads->worker_count; i++)
        if (state_of(&threads->workers[i]) == TRM_WORKER_DONE) return true;
    return false;
}

bool trm_threads_harvest(trm_threads *threads) {
    bool found = false;
    for (unsigned i = 0; i < threads->worker_count && trm_threads_room(threads) > 0; i++) {
        trm_worker *worker = &threads->workers[i];
        if (state_of(worker) != TRM_WORKER_DONE) continue;
        finish(threads, worker->job, worker->result);
        __atomic_store_n(&worker->state, TRM_WORKER_FREE, __ATOMIC_SEQ_CST);
        found = true;
    }
    return found;
}

void trm_threads_end_workers(trm_threads *threads) {
    for (unsigned i = 0; i < threads->worker_count; i++) {
        trm_worker *worker = &threads->workers[i];
        uint32_t expected = TRM_WORKER_BUSY;
        __atomic_add_fetch(&threads->references, 1, __ATOMIC_SEQ_CST);
        if (__atomic_compare_exchange_n(&worker->state, &expected, TRM_WORKER_LEFT_ALONE, false, __ATOMIC_SEQ_CST,
                                        __ATOMIC_SEQ_CST)) {
            // The disk may stand still for long. The last busy worker frees what they share.
            trm_thread_detach(worker->thread);
            continue;
        }
        __atomic_sub_fetch(&threads->references, 1, __ATOMIC_SEQ_CST);
        tell(threads, worker, TRM_WORKER_LEAVES);
        trm_thread_join(worker->thread);
    }
}
