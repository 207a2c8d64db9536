// Datagrams and events without io_uring. epoll reports new data once, so a socket is then read until it is empty.
#define _GNU_SOURCE
#include <errno.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/epoll.h>

#include "faults_private.h"
#include "threads_private.h"

/// Has epoll report these events of a file.
static int watch(trm_threads *threads, unsigned file, uint32_t events) {
    trm_slot *slot = &threads->slots[file];
    if ((slot->events & events) == events && slot->is_watched) return 0;
    slot->events |= events;
    struct epoll_event event = {.events = slot->events | EPOLLET, .data = {.u32 = file}};
    const int operation = slot->is_watched ? EPOLL_CTL_MOD : EPOLL_CTL_ADD;
    if (TRM_CALL(epoll_control, epoll_ctl(threads->epoll, operation, slot->descriptor, &event)) < 0) return -errno;
    threads->ring->counters.enter_calls++;
    if (!slot->is_watched) threads->watched++;
    slot->is_watched = true;
    return 0;
}

/// The watched file, or null: the submission was then completed with an error, or `*result` is -EBUSY.
static trm_slot *arm(trm_threads *threads, unsigned file, uint32_t events, uint64_t token, int *result) {
    *result = trm_threads_room(threads) == 0 ? -EBUSY : 0;
    if (*result < 0) return NULL;
    trm_slot *slot = trm_threads_slot(threads, file);
    const int error = slot ? watch(threads, file, events) : -EBADF;
    if (error == 0) return slot;
    trm_threads_complete(threads, token, error, -1, false);
    return NULL;
}

int trm_threads_poll(trm_threads *threads, unsigned file, uint32_t events, bool repeats, uint64_t token) {
    int result;
    trm_slot *slot = arm(threads, file, events, token, &result);
    if (!slot) return result;
    // epoll reports new data once, and may have done so already.
    struct pollfd look = {.fd = slot->descriptor, .events = (short)events};
    threads->ring->counters.enter_calls += !repeats;
    if (!repeats && poll(&look, 1, 0) != 0) {
        trm_threads_complete(threads, token, look.revents, -1, false);
        return 0;
    }
    slot->polls = true;
    slot->polls_again = repeats;
    slot->poll_token = token;
    return 0;
}

// MARK: sending

int trm_threads_send(trm_threads *threads, unsigned file, const struct msghdr *header, uint32_t flags, uint64_t token) {
    if (threads->datagram_count == threads->entries) {
        threads->ring->counters.full_submits++;
        if (trm_threads_flush(threads) == 0) return -EBUSY;
    }
    const unsigned place = threads->datagram_count++;
    threads->messages[place].msg_hdr = *header;
    threads->datagrams[place] = (trm_datagram){.token = token, .file = file, .flags = flags};
    return 0;
}

/// Datagrams from `first` on that one system call may send.
static unsigned run_length(const trm_threads *threads, unsigned first, unsigned most) {
    const trm_datagram *one = &threads->datagrams[first];
    unsigned count = 1;
    while (count < most && threads->datagrams[first + count].file == one->file &&
           threads->datagrams[first + count].flags == one->flags)
        count++;
    return count;
}

unsigned trm_threads_flush(trm_threads *threads) {
    unsigned next = 0, kept = 0, done = 0;
    while (next < threads->datagram_count) {
        const trm_datagram *one = &threads->datagrams[next];
        trm_slot *slot = trm_threads_slot(threads, one->file);
        const unsigned room = trm_threads_room(threads);
        const unsigned left = threads->datagram_count - next;
        int count = 1, error = 0;
        const bool may_wait = !(one->flags & MSG_DONTWAIT);
        if (room == 0 || (slot && slot->is_full)) {
            error = EAGAIN;
        } else if (!slot) {
            error = EBADF;
        } else {
            threads->ring->counters.enter_calls++;
            count = TRM_CALL(ring_send, sendmmsg(slot->descriptor, threads->messages + next,
                                                 run_length(threads, next, left < room ? left : room),
                                                 (int)one->flags | MSG_DONTWAIT));
            if (count < 0) {
                error = errno;
                count = 1;
                slot->is_full = error == EAGAIN && may_wait && watch(threads, one->file, EPOLLOUT) == 0;
            }
        }
        if (error == EAGAIN && (may_wait || room == 0)) {
            // Later datagrams of the same socket wait, too; those of other sockets are sent.
            threads->messages[kept] = threads->messages[next];
            threads->datagrams[kept++] = threads->datagrams[next++];
            continue;
        }
        for (int i = 0; i < count; i++, next++, done++)
            trm_threads_complete(threads, threads->datagrams[next].token,
                                 error ? -error : (int32_t)threads->messages[next].msg_len, -1, false);
    }
    threads->datagram_count = kept;
    return done;
}

// MARK: receiving

int trm_threads_receive(trm_threads *threads, unsigned file, uint16_t group, uint32_t shape, uint64_t token) {
    int result;
    trm_slot *slot = arm(threads, file, EPOLLIN, token, &result);
    if (!slot) return result;
    if (threads->receivers <= file) threads->receivers = file + 1;
    slot->receives = true;
    slot->receive_token = token;
    slot->group = group;
    slot->shape = shape;
    slot->is_ready = true;  // epoll may have reported earlier datagrams already
    return 0;
}

static trm_buffers *buffers_of(const trm_threads *threads, uint16_t group) {
    trm_buffers *buffers = threads->ring->buffers;
    while (buffers && buffers->group != group) buffers = buffers->next;
    return buffers;
}

static void end_receive(trm_threads *threads, trm_slot *slot, int error) {
    slot->receives = false;
    trm_threads_complete(threads, slot->receive_token, error, -1, false);
}

/// One system call: as many datagrams as have come and find buffers. Each is laid out as io_uring does it.
static void receive(trm_threads *threads, trm_slot *slot) {
    trm_buffers *buffers = buffers_of(threads, slot->group);
    const uint16_t given = buffers ? (uint16_t)(io_uring_smp_load_acquire(&buffers->ring->tail) - buffers->taken) : 0;
    if (given == 0) return end_receive(threads, slot, -ENOBUFS);
    const size_t prefix = trm_receive_prefix_bytes(slot->shape);
    const size_t name_bytes = trm_receive_name_bytes(slot->shape);
    const unsigned room = trm_threads_room(threads);
    unsigned most = given < TRM_DATAGRAMS ? given : TRM_DATAGRAMS;
    if (most > room) most = room;
    struct mmsghdr messages[TRM_DATAGRAMS];
    struct iovec pieces[TRM_DATAGRAMS];
    for (unsigned i = 0; i < most; i++) {
        const struct io_uring_buf *buffer = &buffers->ring->bufs[(uint16_t)(buffers->taken + i) & buffers->mask];
        unsigned char *base = (unsigned char *)(uintptr_t)buffer->addr;
        const size_t before = sizeof(struct io_uring_recvmsg_out) + name_bytes;
        pieces[i] = (struct iovec){base + prefix, buffer->len - prefix};
        messages[i].msg_hdr = (struct msghdr){.msg_name = name_bytes ? base + sizeof(struct io_uring_recvmsg_out) : NULL,
                                              .msg_namelen = (socklen_t)name_bytes,
                                              .msg_iov = &pieces[i],
                                              .msg_iovlen = 1,
                                              .msg_control = prefix > before ? base + before : NULL,
                                              .msg_controllen = prefix - before};
    }
    threads->ring->counters.enter_calls++;
    int count = TRM_CALL(ring_receive, recvmmsg(slot->descriptor, messages, most, MSG_DONTWAIT, NULL));
    if (count < 0 && errno != EAGAIN && errno != EINTR) return end_receive(threads, slot, -errno);
    if (count < (int)most) slot->is_ready = count < 0 && errno == EINTR;
    for (int i = 0; i < count; i++) {
        const struct io_uring_buf *buffer = &buffers->ring->bufs[buffers->taken++ & buffers->mask];
        struct io_uring_recvmsg_out *out = (void *)(uintptr_t)buffer->addr;
        // cppcheck-suppress uninitvar
        *out = (struct io_uring_recvmsg_out){.namelen = messages[i].msg_hdr.msg_namelen,
                                             .controllen = (uint32_t)messages[i].msg_hdr.msg_controllen,
                                             .payloadlen = messages[i].msg_len,
                                             .flags = (uint32_t)messages[i].msg_hdr.msg_flags};
        trm_threads_complete(threads, slot->receive_token, (int32_t)(prefix + messages[i].msg_len), buffer->bid, true);
    }
}

bool trm_threads_has_ready(const trm_threads *threads) {
    for (unsigned i = 0; i < threads->receivers; i++)
        if (threads->slots[i].receives && threads->slots[i].is_ready) return true;
    return false;
}

void trm_threads_collect(trm_threads *threads) {
    for (unsigned i = 0; i < threads->receivers; i++) {
        trm_slot *slot = &threads->slots[i];
        // Like io_uring, this loop receives until the buffers run out. The replica then knows that it is late.
        while (slot->receives && slot->is_ready && trm_threads_room(threads) > 0) receive(threads, slot);
    }
}
