// The ring's waiting: by time and by completion, wake-ups, and queues that are full.
#define _GNU_SOURCE
#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "faults_private.h"
#include "files.h"
#include "harness_ring.h"
#include "host.h"
#include "uring_private.h"

static const int64_t second = 1000000000;

static void signal_thrice(void *argument) {
    for (int i = 0; i < 3; i++) {
        usleep(20000);
        trm_event_signal(*(int *)argument);
    }
}

static void waits_and_returns(trm_ring_options options) {
    trm_ring *ring = harness_ring(options);
    int event = trm_event_create();
    REQUIRE(ring != NULL && event >= 0);
    trm_completion done;
    uint64_t start = trm_monotonic_nanoseconds();
    CHECK_EQUAL(trm_ring_submit_and_wait(ring, 1, 20000000), 0);  // nothing comes
    uint64_t waited = trm_monotonic_nanoseconds() - start;
    CHECK(waited >= 20000000 && waited < 2000000000);
    CHECK_EQUAL(trm_ring_completions(ring, &done, 1), 0);

    CHECK_EQUAL(trm_ring_register_files(ring, &event, 1), 0);
    CHECK_EQUAL(trm_ring_register_files(ring, &event, 1), -EBUSY);
    CHECK_EQUAL(trm_ring_poll_multishot(ring, 0, POLLIN, 9), 0);
    trm_thread thread;
    REQUIRE(trm_thread_start(&thread, signal_thrice, &event, -1, "signals") == 0);
    for (int i = 0; i < 3; i++) {
        CHECK(trm_ring_submit_and_wait(ring, 1, -1) >= 0);  // without limit
        REQUIRE(trm_ring_completions(ring, &done, 1) == 1);
        CHECK_EQUAL(done.token, 9);
        CHECK(done.more && done.buffer == -1 && (done.result & POLLIN));
        CHECK_EQUAL(trm_event_drain(event), 1);
    }
    CHECK_EQUAL(trm_ring_pending(ring), 0);
    trm_thread_join(thread);
    trm_ring_counters counters = trm_ring_statistics(ring);
    CHECK_EQUAL(counters.waits, 4);
    CHECK_EQUAL(counters.completed, 3);
    trm_ring_destroy(ring);
    close(event);
}

TEST(ring, waiting_ends_by_time_and_by_completion) {
    waits_and_returns(trm_ring_default_options(8));
    waits_and_returns((trm_ring_options){.entries = 8, .single_issuer = true});
    waits_and_returns((trm_ring_options){.entries = 8});
}

TEST(uring, an_idle_turn_makes_no_system_call) {
    if (harness_lacks_uring()) return;
    trm_ring_options options = trm_ring_default_options(8);
    options.io = TRM_IO_URING;
    trm_ring *ring = harness_ring(options);
    int event = trm_event_create();
    REQUIRE(ring != NULL && event >= 0);
    CHECK_EQUAL(trm_ring_register_files(ring, &event, 1), 0);
    for (int i = 0; i < 10; i++) {
        CHECK_EQUAL(trm_ring_submit_and_wait(ring, 0, 0), 0);
        CHECK_EQUAL(trm_ring_submit(ring), 0);
    }
    CHECK_EQUAL(trm_ring_statistics(ring).enter_calls, 0);
    CHECK_EQUAL(trm_ring_statistics(ring).spared_calls, 10);
    // Yet polling alone sees what happens later.
    CHECK_EQUAL(trm_ring_poll_multishot(ring, 0, POLLIN, 5), 0);
    CHECK_EQUAL(trm_ring_submit_and_wait(ring, 0, 0), 1);
    trm_event_signal(event);
    trm_completion done = {0};
    uint64_t end = trm_monotonic_nanoseconds() + 2 * (uint64_t)second;
    while (trm_ring_completions(ring, &done, 1) == 0 && trm_monotonic_nanoseconds() < end)
        CHECK(trm_ring_submit_and_wait(ring, 0, 0) >= 0);
    CHECK_EQUAL(done.token, 5);
    CHECK(trm_ring_statistics(ring).enter_calls <= 3);
    trm_ring_destroy(ring);
    close(event);
}

/// Submits operations that end at once, since no file is at that index.
static void flush_nothing(trm_ring *ring, uint64_t count) {
    for (uint64_t i = 0; i < count; i++) CHECK_EQUAL(trm_ring_fsync(ring, 0, true, i), 0);
}
static void check_all_come(trm_ring *ring, unsigned count) {
    trm_completion done[64];
    REQUIRE(harness_collect(ring, done, count));
    uint64_t tokens = 0;
    for (unsigned i = 0; i < count; i++) tokens |= 1ull << done[i].token;
    CHECK_EQUAL(tokens, (1ull << count) - 1);
}

TEST(ring, a_full_submission_ring_submits_by_itself) {
    trm_ring *ring = harness_ring(trm_ring_default_options(4));
    REQUIRE(ring != NULL);
    flush_nothing(ring, 10);
    if (!(trm_ring_features(ring) & TRM_RING_THREADS)) CHECK_EQUAL(trm_ring_statistics(ring).full_submits, 2);
    check_all_come(ring, 10);
    trm_ring_destroy(ring);
}

TEST(ring, what_an_entry_names_may_change_until_the_kernel_takes_it) {
    trm_ring *ring = harness_ring(trm_ring_default_options(4));
    REQUIRE(ring != NULL);
    bool waits = !(trm_ring_features(ring) & TRM_RING_THREADS);  // a thread may read it at once
    flush_nothing(ring, 1);
    uint32_t first = trm_ring_mark(ring);
    flush_nothing(ring, 1);
    CHECK_EQUAL(trm_ring_is_open(ring, first), waits);
    CHECK_EQUAL(trm_ring_is_open(ring, trm_ring_mark(ring)), waits);
    CHECK(trm_ring_submit(ring) >= 0);
    CHECK(!trm_ring_is_open(ring, first) && !trm_ring_is_open(ring, trm_ring_mark(ring)));
    flush_nothing(ring, 1);
    CHECK(!trm_ring_is_open(ring, first));
    trm_ring_destroy(ring);
}

TEST(uring, when_the_kernel_takes_nothing_it_is_busy) {
    if (harness_lacks_uring()) return;
    trm_ring_options options = trm_ring_default_options(4);
    options.io = TRM_IO_URING;
    trm_ring *ring = harness_ring(options);
    REQUIRE(ring != NULL);
    flush_nothing(ring, 4);
    int descriptor = ring->enter_descriptor;
    ring->enter_descriptor = 1000000;  // entering fails now
    CHECK_EQUAL(trm_ring_fsync(ring, 0, true, 4), -EBUSY);
    CHECK(trm_ring_submit(ring) < 0);
    CHECK_EQUAL(trm_ring_pending(ring), 4);
    ring->enter_descriptor = descriptor;
    check_all_come(ring, 4);  // nothing was lost
    trm_ring_destroy(ring);
}

TEST(ring, an_overrun_completion_ring_loses_nothing) {
    trm_ring *ring = harness_ring((trm_ring_options){.entries = 8, .cq_entries = 8});
    REQUIRE(ring != NULL);
    flush_nothing(ring, 60);
    trm_ring_submit(ring);
    usleep(20000);
    check_all_come(ring, 60);
    if (!(trm_ring_features(ring) & TRM_RING_THREADS)) CHECK(trm_ring_statistics(ring).overflows > 0);
    trm_ring_destroy(ring);
}

TEST(ring, datagrams_that_find_no_room_are_sent_when_there_is_some) {
    trm_ring *ring = harness_ring(trm_ring_default_options(64));
    int pair[2];
    REQUIRE(ring != NULL && socketpair(AF_UNIX, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, pair) == 0);
    REQUIRE(setsockopt(pair[0], SOL_SOCKET, SO_SNDBUF, &(int){1}, sizeof(int)) == 0);  // room for some datagrams only
    REQUIRE(trm_ring_register_files(ring, pair, 1) == 0);
    enum { COUNT = 60 };
    uint8_t bytes[COUNT];
    struct iovec pieces[COUNT];
    struct msghdr headers[COUNT];
    for (uint8_t i = 0; i < COUNT; i++) {
        bytes[i] = i;
        pieces[i] = (struct iovec){&bytes[i], 1};
        headers[i] = (struct msghdr){.msg_iov = &pieces[i], .msg_iovlen = 1};
        CHECK_EQUAL(trm_ring_sendmsg(ring, 0, &headers[i], 0, i), 0);
    }
    unsigned received = 0, sent = 0;
    bool has_come[COUNT] = {false};
    for (int turns = 0; turns < 1000 && (received < COUNT || sent < COUNT); turns++) {
        trm_completion done[COUNT];
        CHECK(trm_ring_submit_and_wait(ring, 1, second / 1000) >= 0);
        unsigned count = trm_ring_completions(ring, done, COUNT);
        for (unsigned i = 0; i < count; i++) CHECK_EQUAL(done[i].result, 1);
        sent += count;
        uint8_t byte;
        for (int i = 0; i < 3 && recv(pair[1], &byte, 1, 0) == 1; i++, received++) {
            CHECK(byte < COUNT && !has_come[byte]);
            if (byte < COUNT) has_come[byte] = true;
        }
    }
    CHECK_EQUAL(received, COUNT);
    CHECK_EQUAL(sent, COUNT);
    trm_ring_destroy(ring);
    close(pair[0]);
    close(pair[1]);
}

TEST(ring, a_disk_that_stands_still_holds_up_no_end) {
    char message[512] = "";
    static trm_faults *faults;  // never freed: the worker that writes uses them after this test
    faults = trm_faults_create();
    trm_faults_adopt(faults);
    trm_ring *ring = harness_ring(trm_ring_default_options(8));
    trm_direct_file file;
    REQUIRE(ring && trm_direct_open(harness_path("still"), true, &file, message, sizeof message) == 0);
    REQUIRE(trm_ring_register_files(ring, &file.descriptor, 1) == 0);
    trm_faults_arm(faults, &(trm_fault){.site = TRM_SITE_ring_write, .kind = TRM_FAULT_DELAY, .value = 500000000});
    static _Alignas(4096) char page[4096];
    struct iovec piece = {page, sizeof page};
    CHECK_EQUAL(trm_ring_write(ring, 0, &piece, 1, 0, false, 1), 0);
    CHECK(trm_ring_submit(ring) >= 0);
    close(file.descriptor);
    usleep(10000);
    uint64_t start = trm_monotonic_nanoseconds();
    trm_ring_destroy(ring);
    CHECK(trm_monotonic_nanoseconds() - start < 300000000);
    trm_faults_adopt(NULL);
}

TEST(ring, an_unknown_choice_in_the_environment_is_refused) {
    const char *before = getenv("TRIREME_IO");
    char *kept = before ? strdup(before) : NULL, message[256] = "";
    trm_ring *ring = NULL;
    trm_ring_options options = trm_ring_default_options(8);
    setenv("TRIREME_IO", "thread", 1);
    CHECK_EQUAL(trm_ring_create(&ring, &options, message, sizeof message), -EINVAL);
    CHECK_SENTENCE(message, "is \"thread\"; it must be automatic, uring or threads");
    if (kept) setenv("TRIREME_IO", kept, 1);
    else unsetenv("TRIREME_IO");
    free(kept);
}

/// More is waited for than one call of epoll reports, while the completion queue is nearly full.
TEST(ring, several_completions_are_waited_for) {
    trm_ring *ring = harness_ring((trm_ring_options){.entries = 16, .cq_entries = 16});
    int event = trm_event_create();
    REQUIRE(ring != NULL && event >= 0);
    CHECK_EQUAL(trm_ring_register_files(ring, (int[]){-1, event}, 2), 0);
    flush_nothing(ring, 1);
    CHECK(trm_ring_submit_and_wait(ring, 1, second) >= 0);
    CHECK_EQUAL(trm_ring_poll_multishot(ring, 1, POLLIN, 9), 0);
    trm_event_signal(event);
    CHECK(trm_ring_submit_and_wait(ring, 2, 5 * second) >= 0);
    trm_completion done[2];
    CHECK_EQUAL(trm_ring_completions(ring, done, 2), 2);
    trm_ring_destroy(ring);
    close(event);
}
