// Embedded replicas and their attached clients.
#include "tests.h"

void test_attached_client(void) {
    cluster c;
    found(&c, 3, whole_machine(), "");
    trireme_client *client, *writer = attach(c.replicas[1]);
    OK(trireme_attach(c.replicas[0], &(trireme_attach_options){.size = sizeof(trireme_attach_options), .outstanding = 256}, &client, &error));
    check_wrong_requests(client);
    check_commands(client);
    check_feeds(client, writer);
    check_event_loop(client);
    check_load(client, 20000, NULL, NULL);

    // More entries than a subscription queues.
    uint64_t last = total(client, 0);
    subscribe(client, TRIREME_EVENTS, TRIREME_FROM_FIRST, NULL, 1);
    CHECK(word(next(client)) == 5 && word(next(client)) == 0);
    usleep(300000);
    for (uint64_t expected = 1; expected <= last; expected++) CHECK(word(next(client)) == expected);

    trireme_status status = status_of(c.replicas[0]);
    CHECK(status.members == 3 && !status.has_ended && !status.has_diverged && status.executed_slot > 0 && status.time_us > 0);
    trireme_status shorter = {.size = offsetof(trireme_status, decided_slot), .decided_slot = 42};
    OK(trireme_get_status(c.replicas[0], &shorter, &error));
    CHECK(shorter.members == 3 && shorter.decided_slot == 42 && c.observers[0].lines > 0);
    WRONG(trireme_get_status(c.replicas[0], &(trireme_status){0}, &error), "sizeof(trireme_status)");
    trireme_client_free(client);
    trireme_client_free(writer);
    end_cluster(&c);
}

static trireme_session open_session(trireme_client *client, uint32_t idle_ms) {
    trireme_session session;
    int result;
    EVENTUALLY((result = trireme_open_session(client, idle_ms, 3, &error)) != TRIREME_OVERLOADED);
    OK(result);
    trireme_completion reply = next(client);
    OK(trireme_session_of(&reply, &session, &error));
    CHECK(reply.tag == 3 && session.number != 0);
    return session;
}

void test_sessions_and_timers(void) {
    cluster c;
    found(&c, 3, whole_machine(), "");
    trireme_client *client = attach(c.replicas[0]), *other = attach(c.replicas[1]), *events = attach(c.replicas[2]);
    subscribe(events, TRIREME_EVENTS, TRIREME_FROM_FIRST, NULL, 1);
    trireme_session session = open_session(client, 600000);

    operation adds[3] = {{ADD, 0, 1}, {ADD, 0, 1}, {ADD, 0, 1}};
    trireme_command command = command_of(adds, 10);
    command.session = session;
    OK(trireme_submit_packed(client, &command, 3, NULL, &error));
    for (uint64_t i = 1; i <= 3; i++) CHECK(word(next(client)) == i);
    // A retry at another replica gets the first copy's reply.
    command.number = 1;
    CHECK(word(ask(other, command)) == 2 && total(other, 0) == 3);
    for (uint64_t i = 1; i <= 3; i++) {
        trireme_completion event = next(events);
        CHECK(word(event) == i && event.session == session.number);
    }
    trireme_command who = command_of(&(operation){CONTEXT, 0, 0}, 1);
    who.session = session;
    who.number = 3;
    context seen;
    memcpy(&seen, ask(client, who).data, sizeof seen);
    CHECK(seen.session == session.number);

    OK(trireme_keep_alive(client, &session, 2, 4, &error));
    CHECK(next(client).kind == TRIREME_REPLY && ask(other, command).code == TRIREME_NUMBER_RETIRED);
    command.number = UINT64_MAX;
    WRONG(trireme_submit(client, &command, 1, NULL, &error), "oldest_unanswered");
    command.number = 4;
    command.session.cluster.low ^= 1;
    FAILS(trireme_submit(client, &command, 1, NULL, &error), TRIREME_WRONG_CLUSTER, "open a new session");
    WRONG(trireme_open_session(client, 1, 0, &error), "10 ms");
    WRONG(trireme_keep_alive(client, NULL, 0, 0, &error), "session is NULL");
    WRONG(trireme_close_session(client, NULL, 0, &error), "session is NULL");
    WRONG(trireme_session_of(&(trireme_completion){.size = sizeof(trireme_completion)}, &session, &error), "trireme_open_session");

    OK(trireme_close_session(client, &session, 4, &error));
    CHECK(next(client).kind == TRIREME_REPLY && word(next(events)) == CLOSED + session.number);
    command.session = session;
    CHECK(ask(client, command).code == TRIREME_SESSION_ENDED);
    session = open_session(client, 10);
    CHECK(word(next(events)) == EXPIRED + session.number);

    uint64_t due = execute(client, SET_TIMER, 0, 20000);
    trireme_completion fired = next(events);
    CHECK(word(fired) == FIRED && fired.time_us >= due && fired.session == 0);
    // The cluster is idle, so only the answer's expiry brings the read a later time.
    EVENTUALLY(word(ask_query(client, (operation){IS_PAST, 0, fired.time_us + 200000}, TRIREME_LINEARIZABLE, NULL)));
    trireme_client_free(client);
    trireme_client_free(other);
    trireme_client_free(events);
    end_cluster(&c);
}

static void check_partitions(const char *settings) {
    cluster c;
    found(&c, 1, partitioned_machine(), settings);
    CHECK(c.observers[0].created == 3);
    trireme_client *client = attach(c.replicas[0]);
    enum { COUNT = 300 };
    operation ops[COUNT];
    for (uint64_t i = 0; i < COUNT; i++) ops[i] = (operation){i % 2 ? CONTEXT : ADD, i / 2, 1};
    trireme_command first = command_of(ops, 0);
    first.session = open_session(client, 600000);
    OK(trireme_submit_packed(client, &first, COUNT, NULL, &error));
    for (uint64_t i = 0; i < COUNT; i++) {
        trireme_completion done = next(client);
        CHECK(done.tag == i && done.kind == TRIREME_REPLY);
        if (ops[i].kind == ADD) {
            CHECK(word(done) == i / 6 + 1);
            continue;
        }
        context seen;
        memcpy(&seen, done.data, sizeof seen);
        CHECK(seen.partition == ops[i].key % 3 && seen.index == done.position.index && seen.session == first.session.number);
    }
    CHECK(execute(client, MOVE, 2, 20) == 3);
    CHECK(total(client, 0) == 30 && total(client, 1) == 50 && total(client, 5) == 70);
    CHECK(word(ask_query(client, (operation){SUM, 0, 0}, TRIREME_LINEARIZABLE, NULL)) == 150);
    trireme_client_free(client);
    end_cluster(&c);
}

void test_partitions(void) {
    check_partitions(", \"partitions\": 3, \"execution\": \"fused\"");
    check_partitions(", \"partitions\": 3, \"execution\": \"split\"");
}

static void check_restart(trireme_machine machine) {
    cluster c;
    found(&c, 1, machine, "");
    observer *seen = &c.observers[0];
    trireme_client *client = attach(c.replicas[0]);
    CHECK(execute(client, ADD, 0, 40) == 40);
    // A filling log brings snapshots. The second one begins only when the first is durable.
    static unsigned char filler[50000] = {SILENT};
    while (seen->snapshot_ends < 2) CHECK(!ask(client, (trireme_command){.size = sizeof(trireme_command), .data = filler, .length = sizeof filler}).code);
    CHECK(execute(client, ADD, 0, 2) == 42 && seen->restores == 0 && (seen->pieces > 0) == (machine.snapshot_piece != NULL));
    trireme_client_free(client);
    OK(trireme_stop(c.replicas[0], 10000, &error));
    CHECK(status_of(c.replicas[0]).has_ended && seen->failures == 0);
    end_replica(&c, 0);

    seen->refuses_restore = true;
    trireme_options options = options_of(&c, 0, 0);
    FAILS(trireme_open(&options, &c.replicas[0], &error), TRIREME_STATE_MACHINE, "has returned 7");
    seen->refuses_restore = false;
    seen->restores = 0;
    start(&c, 0, 0);
    client = attach(c.replicas[0]);
    CHECK(total(client, 0) == 42 && seen->restores == 1);
    trireme_client_free(client);
    end_cluster(&c);
}

static void check_end_within_snapshot(void) {
    cluster c;
    found(&c, 1, machine_in_pieces(), "");
    observer *seen = &c.observers[0];
    seen->stalls_snapshots = true;
    trireme_client *client = attach(c.replicas[0]);
    static unsigned char filler[50000] = {SILENT};
    trireme_command command = {.size = sizeof command, .data = filler, .length = sizeof filler};
    trireme_completion done[16] = {{.size = sizeof *done}};
    // A stalled snapshot may hold commands up, so nothing waits for their replies.
    for (size_t count; seen->snapshots == seen->snapshot_ends;) {
        trireme_submit(client, &command, 1, NULL, NULL);
        OK(trireme_poll(client, done, 16, 10, &count, &error));
    }
    trireme_client_free(client);
    end_cluster(&c);
    CHECK(seen->snapshots == seen->snapshot_ends);
}

void test_snapshots(void) {
    check_end_within_snapshot();
    check_restart(whole_machine());
    check_restart(machine_in_pieces());
}

void test_holds(void) {
    cluster c;
    found(&c, 1, whole_machine(), "");
    trireme_replica *replica = c.replicas[0];
    trireme_client *client = attach(replica);
    execute(client, ADD, 0, 1);
    trireme_hold hold = {.size = sizeof hold, .feed = TRIREME_COMMANDS, .bound_bytes = 1 << 20, .name = "audit"}, listed = {.size = sizeof listed};
    OK(trireme_set_hold(replica, &hold, -1, &error));
    operation add = {ADD, 0, 6};
    hold.position = ask(client, command_of(&add, 1)).position;

    // The first command came before the hold.
    subscribe(client, TRIREME_COMMANDS, TRIREME_FROM_FIRST, NULL, 2);
    trireme_completion done = next(client);
    CHECK(done.code == TRIREME_TRIMMED && done.position.slot > 0);
    subscribe(client, TRIREME_COMMANDS, TRIREME_FROM_AFTER, &done.position, 2);
    done = next(client);
    CHECK(done.kind == TRIREME_ENTRY && done.length == sizeof add && !memcmp(done.data, &add, sizeof add));

    size_t count;
    OK(trireme_set_hold(replica, &hold, -1, &error));
    OK(trireme_get_holds(replica, &listed, 1, &count, -1, &error));
    CHECK(count == 1 && !memcmp(&hold, &listed, sizeof hold));
    for (int i = 0; i < 2; i++) OK(trireme_release_hold(replica, "audit", -1, &error));
    OK(trireme_get_holds(replica, NULL, 0, &count, -1, &error));
    CHECK(count == 0);
    hold.bound_bytes = UINT64_MAX;
    WRONG(trireme_set_hold(replica, &hold, -1, &error), "bound_bytes");
    memset(hold.name, 'a', sizeof hold.name);
    WRONG(trireme_set_hold(replica, &hold, -1, &error), "72 bytes");
    WRONG(trireme_release_hold(replica, NULL, -1, &error), "name is NULL");
    trireme_client_free(client);
    end_cluster(&c);
}

// Submits the tags 0 to 49, and subscribes with the tag 50.
static void begin_requests(trireme_client *client) {
    operation ops[50] = {{0}};
    trireme_command first = command_of(ops, 0);
    OK(trireme_submit_packed(client, &first, 50, NULL, &error));
    subscribe(client, TRIREME_EVENTS, TRIREME_FROM_FIRST, NULL, 50);
}
static void check_outcomes(trireme_client *client, uint32_t kind, int32_t code_of_subscription) {
    bool has_tag[51] = {false};
    CHECK(outstanding(client) == 51);
    for (int i = 0; i <= 50; i++) {
        trireme_completion done = next(client);
        CHECK(done.tag <= 50 && !has_tag[done.tag] && (done.tag == 50 ? done.code == code_of_subscription : done.kind == kind));
        has_tag[done.tag] = true;
    }
    FAILS(trireme_submit(client, &(trireme_command){.size = sizeof(trireme_command)}, 1, NULL, &error), TRIREME_STOPPED, "");
    OK(trireme_close(client, -1, &error));
    size_t count;
    for (int i = 0; i < 2; i++) OK(trireme_poll(client, &(trireme_completion){.size = sizeof(trireme_completion)}, 1, -1, &count, &error));
    CHECK(count == 0 && outstanding(client) == 0);
    trireme_client_free(client);
}

void test_closing(void) {
    cluster c;
    found(&c, 3, whole_machine(), "");
    trireme_client *patient = attach(c.replicas[0]), *hasty, *orphan;
    begin_requests(patient);
    OK(trireme_close(patient, -1, &error));
    check_outcomes(patient, TRIREME_REPLY, TRIREME_OK);

    // Replies that wait for a third copy never come while a member is down.
    trireme_attach_options all_copies = {.size = sizeof all_copies, .extra_copies = 1};
    OK(trireme_attach(c.replicas[0], &all_copies, &hasty, &error));
    OK(trireme_attach(c.replicas[0], &all_copies, &orphan, &error));
    end_replica(&c, 2);
    begin_requests(hasty);
    OK(trireme_close(hasty, 20, &error));
    check_outcomes(hasty, TRIREME_UNKNOWN, TRIREME_OK);
    begin_requests(orphan);
    end_cluster(&c);
    check_outcomes(orphan, TRIREME_UNKNOWN, TRIREME_STOPPED);
}
