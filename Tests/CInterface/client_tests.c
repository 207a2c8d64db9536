// What attached and remote clients do alike.
#include <pthread.h>
#include <sys/epoll.h>

#include "tests.h"

// Replies in order, backwards, packed and missing, all in the same batches. A reply's bytes last until the next poll.
static void check_replies_by_index(trireme_client *client) {
    enum { COUNT = 600 };
    static const uint64_t kinds[] = {PACKED, PACKED, ECHO, BACKWARDS, SILENT, PACKED, PACKED, BACKWARDS, ECHO};
    operation ops[COUNT];
    for (uint64_t i = 0; i < COUNT; i++) ops[i] = (operation){kinds[i % 9], 0, i};
    trireme_completion done[64] = {{.size = sizeof *done}};
    for (size_t sent = 0, seen = 0, taken, count; seen < COUNT;) {
        trireme_command first = command_of(ops + sent, sent);
        int result = trireme_submit_packed(client, &first, COUNT - sent, &taken, &error);
        CHECK(result == (sent + taken == COUNT ? TRIREME_OK : TRIREME_OVERLOADED));
        sent += taken;
        OK(trireme_poll(client, done, 64, -1, &count, &error));
        for (size_t i = 0; i < count; i++, seen++) {
            CHECK(done[i].size == sizeof *done && done[i].kind == TRIREME_REPLY && done[i].tag == seen && done[i].data);
            if (ops[seen].kind == SILENT) CHECK(done[i].length == 0);
            else if (ops[seen].kind == ECHO) CHECK(done[i].length == sizeof *ops && !memcmp(done[i].data, ops + seen, sizeof *ops));
            else CHECK(word(done[i]) == seen);
        }
    }
}

static void check_lengths(trireme_client *client) {
    static const size_t lengths[] = {8, 9, 1001, 200000};
    static unsigned char bytes[200000];
    for (size_t i = 8; i < sizeof bytes; i++) bytes[i] = (unsigned char)(i * 7);
    bytes[0] = ECHO;
    for (size_t i = 0; i < 4; i++) {
        trireme_completion done = ask(client, (trireme_command){.size = sizeof(trireme_command), .data = bytes, .length = lengths[i]});
        CHECK(done.kind == TRIREME_REPLY && done.length == lengths[i] && !memcmp(done.data, bytes, done.length));
    }
    trireme_completion empty = ask(client, (trireme_command){.size = sizeof(trireme_command)});
    CHECK(empty.kind == TRIREME_REPLY && empty.length == 0);
}

// Callers with an older and with a newer header.
static void check_other_sizes(trireme_client *client) {
    operation op = {BACKWARDS, 0, 9};
    struct { uint32_t size, flags; const void *data; size_t length; uint64_t tag; } older[2] = {
        {sizeof *older, 0, &op, sizeof op, 1}, {sizeof *older, 0, &op, sizeof op, 2}};
    struct { trireme_command known; uint64_t added; } newer[2] = {{command_of(&op, 3), 0}, {command_of(&op, 4), 1}};
    newer[0].known.size = sizeof *newer;
    size_t taken, count = 0;
    OK(trireme_submit(client, (const trireme_command *)older, 2, &taken, &error));
    WRONG(trireme_submit(client, &newer->known, 2, &taken, &error), "install a newer library");
    CHECK(taken == 1);

    enum { OLDER_SIZE = offsetof(trireme_completion, time_us) };
    trireme_completion shorter = {.size = OLDER_SIZE, .time_us = 42};
    while (!count) OK(trireme_poll(client, &shorter, 1, -1, &count, &error));
    CHECK(shorter.size == OLDER_SIZE && shorter.tag == 1 && word(shorter) == 9 && shorter.time_us == 42);
    for (uint64_t tag = 2; tag < 4;) {
        struct { trireme_completion known; uint64_t added; } longer[2] = {{{.size = sizeof *longer}, 5}, {{0}, 5}};
        OK(trireme_poll(client, &longer->known, 2, -1, &count, &error));
        for (size_t i = 0; i < count; i++) CHECK(longer[i].known.tag == tag++ && longer[i].known.size == sizeof *longer && !longer[i].added);
    }
}

static void check_positions_and_deadlines(trireme_client *client) {
    context seen;
    trireme_completion done = ask(client, command_of(&(operation){CONTEXT, 0, 0}, 1));
    CHECK(done.length == sizeof seen);
    memcpy(&seen, done.data, sizeof seen);
    CHECK(seen.slot == done.position.slot && seen.index == done.position.index && seen.version == 2);
    trireme_client_status status = {.size = sizeof status};
    OK(trireme_get_client_status(client, &status, &error));
    CHECK(status.session.number == seen.session && status.session.cluster.low == done.position.cluster.low);

    operation add = {ADD, 0, 5};
    trireme_command command = command_of(&add, 2);
    command.flags = TRIREME_DEADLINE_IS_TIME;
    command.deadline_us = seen.time_us - 1;
    done = ask(client, command);
    CHECK(done.kind == TRIREME_REFUSED && done.code == TRIREME_EXPIRED);
    command.flags = 0;
    command.deadline_us = UINT64_MAX;
    done = ask(client, command);
    CHECK(word(done) == 5);
    for (uint32_t strength = 0; strength < 3; strength++) CHECK(word(ask_query(client, (operation){TOTAL, 0, 0}, strength, &done.position)) == 5);
    CHECK(execute(client, ADD, 0, (uint64_t)-5) == 0);
}

void check_commands(trireme_client *client) {
    OK(trireme_wait_connected(client, -1, &error));
    CHECK(execute(client, MISBEHAVE, 0, 0) == 0);
    check_replies_by_index(client);
    check_lengths(client);
    check_other_sizes(client);
    check_positions_and_deadlines(client);
    CHECK(outstanding(client) == 0);
}

// Returns how many entries came before the outcome.
static int unsubscribe(trireme_client *client, uint64_t tag) {
    OK(trireme_unsubscribe(client, tag, &error));
    int entries = 0;
    trireme_completion done;
    while ((done = next(client)).kind == TRIREME_ENTRY) entries++;
    CHECK(done.tag == tag && done.kind == TRIREME_REPLY && done.length == 0 && outstanding(client) == 0);
    OK(trireme_unsubscribe(client, tag, &error));
    return entries;
}

// The first event of the cluster is 5, from check_commands.
void check_feeds(trireme_client *client, trireme_client *writer) {
    uint64_t before = total(client, 0);
    trireme_position read_at = ask_query(client, (operation){TOTAL, 0, 0}, TRIREME_LINEARIZABLE, NULL).position;
    trireme_position written_at = ask(writer, command_of(&(operation){ADD, 0, 1}, 1)).position;
    execute(writer, ADD, 0, 1);

    subscribe(client, TRIREME_EVENTS, TRIREME_FROM_AFTER, &read_at, 8);
    trireme_completion entry = next(client);
    CHECK(entry.kind == TRIREME_ENTRY && entry.tag == 8 && word(entry) == before + 1 && entry.version == 2 && entry.time_us > 0);
    CHECK(entry.position.slot == written_at.slot && entry.position.index == written_at.index && outstanding(client) == 1);
    WRONG(trireme_subscribe(client, &(trireme_subscription){.size = sizeof(trireme_subscription), .tag = 8}, &error), "tag");
    unsubscribe(client, 8);

    const trireme_position *positions[] = {&entry.position, &written_at};
    for (int i = 0; i < 2; i++) {
        subscribe(client, TRIREME_EVENTS, TRIREME_FROM_AFTER, positions[i], 8);
        CHECK(word(next(client)) == before + 2);
        CHECK(unsubscribe(client, 8) == 0);
    }
    for (uint32_t from = TRIREME_FROM_FIRST; from <= TRIREME_FROM_OLDEST_KEPT; from++) {
        subscribe(client, TRIREME_EVENTS, from, NULL, 9);
        CHECK(word(next(client)) == 5);
        unsubscribe(client, 9);
    }

    // A remote subscription begins a moment later, so the writer goes on until an event comes.
    CHECK(total(client, 0) == before + 2);
    subscribe(client, TRIREME_EVENTS, TRIREME_FROM_NEWEST, NULL, 10);
    for (size_t count = 0; !count;) {
        execute(writer, ADD, 0, 1);
        OK(trireme_poll(client, &entry, 1, 20, &count, &error));
    }
    CHECK(word(entry) > before + 2);
    unsubscribe(client, 10);

    subscribe(client, TRIREME_COMMANDS, TRIREME_FROM_FIRST, NULL, 11);
    entry = next(client);
    CHECK(entry.tag == 11 && entry.kind == TRIREME_REFUSED && entry.code == TRIREME_INVALID_CONFIGURATION && outstanding(client) == 0);
}

static void *wake_later(void *client) {
    usleep(20000);
    OK(trireme_wake(client, NULL));
    return NULL;
}

void check_event_loop(trireme_client *client) {
    int descriptor, loop = epoll_create1(0);
    OK(trireme_descriptor(client, &descriptor, &error));
    struct epoll_event event = {.events = EPOLLIN};
    CHECK(epoll_ctl(loop, EPOLL_CTL_ADD, descriptor, &event) == 0);
    trireme_completion done[3] = {{.size = sizeof *done}};
    operation ops[10] = {{0}};
    size_t count;
    for (uint64_t seen = 0; seen < 200;) {
        trireme_command first = command_of(ops, seen + outstanding(client));
        int result = first.tag == seen ? trireme_submit_packed(client, &first, 200 - seen < 10 ? 200 - seen : 10, NULL, &error) : 0;
        CHECK(result == TRIREME_OK || result == TRIREME_OVERLOADED);
        CHECK(epoll_wait(loop, &event, 1, -1) == 1);
        do {
            OK(trireme_poll(client, done, 3, 0, &count, &error));
            for (size_t i = 0; i < count; i++) CHECK(done[i].tag == seen++);
        } while (count == 3);
    }
    // An idle client must not keep the loop busy.
    while (epoll_wait(loop, &event, 1, 0) == 1) OK(trireme_poll(client, done, 3, 0, &count, &error));
    OK(trireme_poll(client, done, 3, 5, &count, &error));
    CHECK(count == 0);

    OK(trireme_wake(client, &error));
    CHECK(epoll_wait(loop, &event, 1, 0) == 1);
    OK(trireme_poll(client, done, 3, -1, &count, &error));
    pthread_t waker;
    CHECK(pthread_create(&waker, NULL, wake_later, client) == 0);
    OK(trireme_poll(client, done, 3, -1, &count, &error));
    CHECK(count == 0 && pthread_join(waker, NULL) == 0);
    close(loop);
}

void check_wrong_requests(trireme_client *client) {
    operation op = {SILENT, 0, 0};
    const trireme_command good = command_of(&op, 1);
    trireme_command command = good;
    size_t taken = 9, count;
    WRONG(trireme_submit(client, NULL, 1, &taken, &error), "commands is NULL");
    CHECK(taken == 0);
    OK(trireme_submit(client, NULL, 0, &taken, &error));
    WRONG(trireme_submit(client, &good, SIZE_MAX, NULL, &error), "18446744073709551615");
    WRONG(trireme_submit_packed(client, &good, SIZE_MAX / 2, NULL, &error), "at most");
    WRONG(trireme_submit_packed(client, NULL, 1, NULL, &error), "first is NULL");
#define WITH(field, value) (command = good, command.field = (value), &command)
    WRONG(trireme_submit(client, WITH(size, 0), 1, NULL, &error), "sizeof(trireme_command)");
    WRONG(trireme_submit(client, WITH(size, 24), 1, NULL, &error), "sizeof(trireme_command)");
    WRONG(trireme_submit(client, WITH(size, 36), 1, NULL, &error), "sizeof(trireme_command)");
    WRONG(trireme_submit(client, WITH(size, UINT32_MAX - 7), 1, NULL, &error), "sizeof(trireme_command)");
    WRONG(trireme_submit(client, WITH(data, NULL), 1, NULL, &error), "is NULL");
    WRONG(trireme_submit(client, WITH(length, SIZE_MAX), 1, NULL, &error), "at most");
    WRONG(trireme_submit(client, WITH(flags, 4), 1, NULL, &error), "flags");
    WRONG(trireme_submit_packed(client, WITH(length, 0), 1, NULL, &error), "length");
    WRONG(trireme_submit_packed(client, WITH(length, SIZE_MAX / 2), 4, NULL, &error), "at most");
    FAILS(trireme_submit(client, WITH(length, 1 << 29), 1, NULL, &error), TRIREME_COMMAND_TOO_LARGE, "536870912");
    FAILS(trireme_submit_packed(client, WITH(length, 1 << 29), INT32_MAX, NULL, &error), TRIREME_COMMAND_TOO_LARGE, "536870912");

    WRONG(trireme_read(client, NULL, 1, NULL, &error), "queries is NULL");
    WRONG(trireme_read(client, &(trireme_query){.size = sizeof(trireme_query), .strength = 3}, 1, NULL, &error), "strength is 3");
    WRONG(trireme_read(client, &(trireme_query){.size = sizeof(trireme_query), .length = 1}, 1, NULL, &error), "is NULL");
    WRONG(trireme_subscribe(client, NULL, &error), "subscription is NULL");
    WRONG(trireme_subscribe(client, &(trireme_subscription){.size = sizeof(trireme_subscription), .feed = 2}, &error), "feed is 2");
    WRONG(trireme_subscribe(client, &(trireme_subscription){.size = sizeof(trireme_subscription), .from = 4}, &error), "from is 4");

    trireme_completion done = {.size = sizeof done};
    WRONG(trireme_poll(client, NULL, 1, 0, &count, &error), "completions is NULL");
    WRONG(trireme_poll(client, &done, 0, 0, &count, &error), "capacity is 0");
    WRONG(trireme_poll(client, &done, SIZE_MAX, 0, &count, &error), "at most");
    WRONG(trireme_poll(client, &done, 1, 0, NULL, &error), "count is NULL");
    WRONG(trireme_poll(client, &(trireme_completion){0}, 1, 0, &count, &error), "sizeof(trireme_completion)");
    WRONG(trireme_descriptor(client, NULL, &error), "descriptor is NULL");
    WRONG(trireme_get_client_status(client, NULL, &error), "status is NULL");
    CHECK(outstanding(client) == 0);
}

void check_load(trireme_client *client, uint64_t count, void (*midway)(void *), void *argument) {
    uint64_t before = total(client, 0);
    bool *has_tag = calloc(count, 1), *has_total = calloc(count, 1);
    CHECK(has_tag && has_total);
    operation add = {ADD, 0, 1};
    trireme_command commands[100];
    trireme_completion done[70] = {{.size = sizeof *done}};
    for (uint64_t sent = 0, seen = 0; seen < count;) {
        size_t ready = 0, taken, arrived;
        for (; ready < 100 && sent + ready < count; ready++) commands[ready] = command_of(&add, sent + ready);
        int result = trireme_submit(client, commands, ready, &taken, &error);
        CHECK(result == (taken == ready ? TRIREME_OK : TRIREME_OVERLOADED));
        if (midway && sent < count / 2 && sent + taken >= count / 2) midway(argument);
        sent += taken;
        OK(trireme_poll(client, done, 70, result || sent == count ? -1 : 0, &arrived, &error));
        for (size_t i = 0; i < arrived; i++, seen++) {
            uint64_t place = word(done[i]) - before - 1;
            CHECK(done[i].tag < sent && !has_tag[done[i].tag] && place < count && !has_total[place]);
            has_tag[done[i].tag] = has_total[place] = true;
        }
    }
    CHECK(total(client, 0) == before + count && outstanding(client) == 0);
    free(has_tag);
    free(has_total);
}
