// Some kernels and filters give a ring, and refuse a part of it. A trial finds that out while the ring can still fall back to threads.
#define _GNU_SOURCE
#include <errno.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "message.h"
#include "uring_private.h"

#define PAGE_BYTES 4096

/// No buffer is given, so a receive that works ends with ENOBUFS. Returns 0 or -errno.
static int try_receive(struct io_uring *uring) {
    int pair[2];
    // Without sockets the trial tells nothing about io_uring.
    if (socketpair(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0, pair) < 0) return 0;
    send(pair[1], "", 1, MSG_DONTWAIT);
    struct msghdr header = {0};
    struct io_uring_sqe *entry = io_uring_get_sqe(uring);
    io_uring_prep_recvmsg_multishot(entry, pair[0], &header, 0);
    entry->flags = IOSQE_BUFFER_SELECT;
    entry->buf_group = 0;
    int result = io_uring_submit(uring);
    struct io_uring_cqe *completion;
    if (result >= 0 && io_uring_peek_cqe(uring, &completion) == 0) result = completion->res;
    close(pair[0]);
    close(pair[1]);
    return result >= 0 || result == -ENOBUFS ? 0 : result;
}

int trm_uring_try(char *message, size_t message_capacity) {
    void *page = mmap(NULL, PAGE_BYTES, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);  // not a site: see below
    struct io_uring uring;
    // The real ring meets the same refusal, and explains it.
    if (page == MAP_FAILED) return 0;
    if (io_uring_queue_init(1, &uring, 0) < 0) return munmap(page, PAGE_BYTES), 0;
    int none = -1;
    const char *part = "registered files";
    int error = io_uring_register_files(&uring, &none, 1);  // not a site: tests use a seccomp filter
    if (error >= 0) error = io_uring_register_files_update(&uring, 0, &none, 1);  // not a site: see above
    if (error >= 0) {
        struct io_uring_buf_reg buffers = {.ring_addr = (uintptr_t)page, .ring_entries = 1};
        part = "a ring of receive buffers";
        error = io_uring_register_buf_ring(&uring, &buffers, 0);  // not a site: see above
    }
    if (error >= 0) {
        part = "a multishot receive";
        error = try_receive(&uring);
    }
    io_uring_queue_exit(&uring);
    munmap(page, PAGE_BYTES);
    if (error >= 0) return 0;
    trm_say(message, message_capacity, "The kernel has io_uring, and refuses %s (%s): try another kernel, or check the seccomp filter.",
            part, strerror(-error));
    return error;
}
