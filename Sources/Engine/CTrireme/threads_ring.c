// A ring without io_uring: creation and end, registered files, and the wait for events.
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include "faults_private.h"
#include "threads_private.h"

enum { EVENTS = 16 };
#define OWN_EVENT UINT32_MAX

static unsigned power_of_two(unsigned least) {
    unsigned size = 16;
    while (size < least) size *= 2;
    return size;
}

int trm_threads_create(trm_ring *ring, const trm_ring_options *options) {
    trm_threads *threads = aligned_alloc(64, sizeof *threads);
    if (!threads) return -ENOMEM;
    *threads = (trm_threads){.ring = ring, .epoll = -1, .event = -1, .entries = options->entries, .references = 1};
    const unsigned completions = power_of_two(options->cq_entries ? options->cq_entries : 4 * options->entries);
    threads->mask = completions - 1;
    threads->completions = calloc(completions, sizeof *threads->completions);
    threads->messages = calloc(options->entries, sizeof *threads->messages);
    threads->datagrams = calloc(options->entries, sizeof *threads->datagrams);
    int error = threads->completions && threads->messages && threads->datagrams ? 0 : -ENOMEM;
    if (error == 0) {
        threads->epoll = TRM_CALL(epoll_create, epoll_create1(EPOLL_CLOEXEC));
        if (threads->epoll < 0) error = -errno;
    }
    if (error == 0) error = threads->event = trm_event_create();
    if (error >= 0) {
        // Edge-triggered, so each signal is reported without a read in between.
        struct epoll_event event = {.events = EPOLLIN | EPOLLET, .data = {.u32 = OWN_EVENT}};
        error = TRM_CALL(epoll_control, epoll_ctl(threads->epoll, EPOLL_CTL_ADD, threads->event, &event)) < 0 ? -errno : 0;
    }
    if (error < 0) {
        trm_threads_free(threads);
        return error;
    }
    ring->threads = threads;
    return 0;
}

void trm_threads_free(trm_threads *threads) {
    if (__atomic_sub_fetch(&threads->references, 1, __ATOMIC_SEQ_CST) > 0) return;
    for (unsigned i = 0; i < threads->slot_count; i++)
        if (threads->slots[i].descriptor >= 0) close(threads->slots[i].descriptor);
    if (threads->epoll >= 0) close(threads->epoll);
    if (threads->event >= 0) close(threads->event);
    while (threads->newest_job) {
        trm_job *before = threads->newest_job->made_before;
        free(threads->newest_job->vector);
        free(threads->newest_job);
        threads->newest_job = before;
    }
    free(threads->datagrams);
    free(threads->messages);
    free(threads->completions);
    free(threads->slots);
    free(threads);
}

void trm_threads_destroy(trm_threads *threads) {
    trm_threads_release_sockets(threads);
    trm_threads_end_workers(threads);
    trm_threads_free(threads);
}

// MARK: files

int trm_threads_register(trm_threads *threads, const int *descriptors, unsigned count) {
    if (threads->slots) return -EBUSY;
    trm_slot *slots = calloc(count, sizeof *slots);
    if (!slots) return -ENOMEM;
    for (unsigned i = 0; i < count; i++) slots[i].descriptor = -1;
    threads->slots = slots;
    threads->slot_count = count;
    for (unsigned i = 0; i < count; i++) {
        int error = trm_threads_update(threads, i, descriptors[i]);
        if (error == 0) continue;
        while (i-- > 0) trm_threads_update(threads, i, -1);
        threads->slots = NULL;
        threads->slot_count = 0;
        free(slots);
        return error;
    }
    return 0;
}

int trm_threads_update(trm_threads *threads, unsigned index, int descriptor) {
    const int result = trm_threads_borrow(threads, index, descriptor);
    if (result == 0 && descriptor >= 0) trm_close_on_fork(threads->slots[index].descriptor);
    return result;
}

int trm_threads_borrow(trm_threads *threads, unsigned index, int descriptor) {
    if (index >= threads->slot_count) return -EINVAL;
    int own = descriptor < 0 ? -1 : TRM_CALL(file_duplicate, fcntl(descriptor, F_DUPFD_CLOEXEC, 0));
    if (descriptor >= 0 && own < 0) return -errno;
    trm_slot *slot = &threads->slots[index];
    if (slot->is_watched) {
        // Closing is not enough: epoll watches a file until its last descriptor is closed.
        epoll_ctl(threads->epoll, EPOLL_CTL_DEL, slot->descriptor, NULL);
        threads->watched--;
    }
    if (slot->descriptor >= 0) close(slot->descriptor);
    *slot = (trm_slot){.descriptor = own};
    return 0;
}

void trm_threads_release_sockets(trm_threads *threads) {
    struct stat status;
    for (unsigned i = 0; i < threads->slot_count; i++)
        if (threads->slots[i].descriptor >= 0 &&
            fstat(threads->slots[i].descriptor, &status) == 0 &&  // not a site: it was registered
            S_ISSOCK(status.st_mode))
            trm_threads_update(threads, i, -1);
}

// MARK: waiting

unsigned trm_threads_pending(const trm_threads *threads) { return threads->datagram_count + threads->unsubmitted; }

/// Waits for so long; negative: without limit. Returns the number of events, or -1 and errno.
static int wait_for_events(trm_threads *threads, struct epoll_event *events, int most, int64_t nanoseconds) {
    if (!threads->is_coarse) {
        struct timespec time = {.tv_sec = nanoseconds / 1000000000, .tv_nsec = nanoseconds % 1000000000};
        int count = TRM_CALL(epoll_wait, (int)syscall(SYS_epoll_pwait2, threads->epoll, events, most,
                                                      nanoseconds < 0 ? NULL : &time, NULL, 0));
        if (count >= 0 || (errno != ENOSYS && errno != EPERM)) return count;
        threads->is_coarse = true;  // before Linux 5.11
    }
    int64_t milliseconds = nanoseconds < 0 ? -1 : (nanoseconds + 999999) / 1000000;
    return epoll_wait(threads->epoll, events, most, milliseconds > INT32_MAX ? INT32_MAX : (int)milliseconds);
}

/// Notes which files are ready, and completes polls. An event is reported once, so no more are taken than there is room for.
static int take_events(trm_threads *threads, int64_t nanoseconds) {
    const unsigned room = trm_threads_room(threads);
    if (room == 0) return 0;
    struct epoll_event events[EVENTS];
    threads->ring->counters.enter_calls++;
    int count = wait_for_events(threads, events, room < EVENTS ? (int)room : EVENTS, nanoseconds);
    if (count < 0) return -errno;
    for (int i = 0; i < count; i++) {
        if (events[i].data.u32 == OWN_EVENT) continue;
        trm_slot *slot = &threads->slots[events[i].data.u32];
        if (events[i].events & EPOLLOUT) slot->is_full = false;
        if (events[i].events & ~(uint32_t)EPOLLOUT) slot->is_ready = true;
        if (!slot->polls) continue;
        slot->polls = slot->polls_again;
        trm_threads_complete(threads, slot->poll_token, (int32_t)events[i].events, -1, slot->polls);
    }
    return count;
}

int trm_threads_enter(trm_threads *threads, unsigned wait_for, int64_t timeout_nanoseconds) {
    trm_ring_counters *counters = &threads->ring->counters;
    const unsigned taken = threads->unsubmitted + trm_threads_flush(threads);
    threads->unsubmitted = 0;
    counters->submitted += taken;
    trm_threads_harvest(threads);
    trm_threads_hand_out(threads);
    const uint64_t end = timeout_nanoseconds > 0 ? trm_monotonic_nanoseconds() + (uint64_t)timeout_nanoseconds : 0;
    int64_t left = timeout_nanoseconds;
    for (;;) {
        int found = 0;
        if (wait_for > trm_threads_ready(threads) && left != 0 && !trm_threads_has_ready(threads)) {
            __atomic_store_n(&threads->sleeps, 1, __ATOMIC_SEQ_CST);
            // A worker that was done before this store has not signalled the event.
            const bool has_result = trm_threads_has_result(threads);
            if (!has_result) counters->waits++;
            found = take_events(threads, has_result ? 0 : left);
            __atomic_store_n(&threads->sleeps, 0, __ATOMIC_SEQ_CST);
        } else if (threads->watched > 0) {
            found = take_events(threads, 0);
        }
        trm_threads_collect(threads);
        if (trm_threads_harvest(threads)) trm_threads_hand_out(threads);
        if (threads->datagram_count > 0) counters->submitted += trm_threads_flush(threads);
        if (found < 0) return found == -EINTR ? (int)taken : found;
        if (trm_threads_ready(threads) >= wait_for || left == 0) return (int)taken;
        if (left < 0) continue;
        const uint64_t now = trm_monotonic_nanoseconds();
        if (now >= end) return (int)taken;
        left = (int64_t)(end - now);
    }
}

unsigned trm_threads_take(trm_threads *threads, trm_completion *out, unsigned capacity) {
    unsigned count = trm_threads_ready(threads);
    if (count > capacity) count = capacity;
    for (unsigned i = 0; i < count; i++) out[i] = threads->completions[threads->head++ & threads->mask];
    threads->ring->counters.completed += count;
    return count;
}
