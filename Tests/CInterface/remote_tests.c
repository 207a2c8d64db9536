// Remote clients of replicas that listen in this process.
#include "tests.h"

static void listen_at(trireme_replica *replica, char address[32]) {
    uint16_t port = 0;
    OK(trireme_listen(replica, "127.0.0.1:0", NULL, &port, &error));
    CHECK(port != 0);
    snprintf(address, 32, "127.0.0.1:%u", (unsigned)port);
}

static trireme_client *connect_to(const char *addresses, int32_t timeout_ms) {
    trireme_connect_options options = {.size = sizeof options, .addresses = addresses, .outstanding = 256, .timeout_ms = 600000, .session_idle_ms = 600000};
    trireme_client *client;
    OK(trireme_connect(&options, timeout_ms, &client, &error));
    return client;
}

static void check_wrong_connections(trireme_replica *replica, const char *address) {
    trireme_client *client;
#define CONNECT(...) trireme_connect(&(trireme_connect_options){.size = sizeof(trireme_connect_options), __VA_ARGS__}, 0, &client, &error)
    WRONG(CONNECT(.addresses = NULL), "addresses is NULL");
    WRONG(CONNECT(.addresses = address, .flags = 32), "flags");
    CHECK(CONNECT(.addresses = "") && CONNECT(.addresses = "127.0.0.1:99999") && strstr(error.message, "99999"));
    CHECK(CONNECT(.addresses = address, .outstanding = UINT32_MAX) && strstr(error.message, "outstanding"));
    CHECK(CONNECT(.addresses = address, .tls_authority = "absent.pem") && strstr(error.message, "absent.pem") && !client);
    WRONG(trireme_listen(replica, NULL, NULL, NULL, &error), "address is NULL");
    WRONG(trireme_listen(replica, "127.0.0.1:0", NULL, NULL, &error), "listens already");
}

static void check_sending_at_poll(void) {
    cluster c;
    found(&c, 1, whole_machine(), "");
    char address[32];
    listen_at(c.replicas[0], address);
    trireme_connect_options options = {.size = sizeof options, .addresses = address, .flags = TRIREME_SEND_AT_POLL};
    trireme_client *patient, *other = connect_to(address, -1);
    OK(trireme_connect(&options, -1, &patient, &error));
    CHECK(execute(patient, ADD, 0, 1) == 1);
    operation add = {ADD, 0, 10};
    trireme_command command = command_of(&add, 1);
    OK(trireme_submit(patient, &command, 1, NULL, &error));
    CHECK(execute(other, ADD, 0, 1) == 2 && word(next(patient)) == 12);
    trireme_client_free(patient);
    trireme_client_free(other);
    end_cluster(&c);
}

void test_remote_client(void) {
    check_sending_at_poll();
    cluster c;
    found(&c, 1, whole_machine(), "");
    trireme_replica *replica = c.replicas[0];
    char address[32];
    WRONG(trireme_reload_access(replica, &error), "trireme_listen");
    listen_at(replica, address);
    OK(trireme_reload_access(replica, &error));
    check_wrong_connections(replica, address);

    trireme_client *client = connect_to(address, -1), *writer = connect_to(address, 0);
    check_wrong_requests(client);
    WRONG(trireme_open_session(client, 0, 1, &error), "remote client");
    WRONG(trireme_submit(client, &(trireme_command){.size = sizeof(trireme_command), .session.number = 1}, 1, NULL, &error), "remote client");
    check_commands(client);
    check_feeds(client, writer);
    check_event_loop(client);

    // Closing waits for the command, and ends the session.
    trireme_client_status status = {.size = sizeof status};
    OK(trireme_get_client_status(writer, &status, &error));
    trireme_position now = ask_query(client, (operation){TOTAL, 0, 0}, TRIREME_LINEARIZABLE, NULL).position;
    subscribe(client, TRIREME_EVENTS, TRIREME_FROM_AFTER, &now, 2);
    trireme_command command = command_of(&(operation){BACKWARDS, 0, 3}, 1);
    OK(trireme_submit(writer, &command, 1, NULL, &error));
    OK(trireme_close(writer, -1, &error));
    CHECK(outstanding(writer) == 1 && word(next(writer)) == 3 && outstanding(writer) == 0);
    CHECK(word(next(client)) == CLOSED + status.session.number);
    FAILS(trireme_submit(writer, &command, 1, NULL, &error), TRIREME_STOPPED, "closed");
    trireme_client_free(writer);

    // Without a listener, closing gives each tag back.
    for (int i = 0; i < 2; i++) OK(trireme_stop_listening(replica, &error));
    OK(trireme_submit(client, &command, 1, NULL, &error));
    OK(trireme_close(client, 20, &error));
    trireme_completion one = next(client), two = next(client);
    CHECK(one.tag + two.tag == 3 && (one.tag == 1 ? one : two).kind != TRIREME_REPLY && outstanding(client) == 0);
    trireme_client_free(client);

    client = connect_to(address, 0);
    FAILS(trireme_wait_connected(client, 20, &error), TRIREME_UNAVAILABLE, "");
    OK(trireme_listen(replica, address, NULL, NULL, &error));
    OK(trireme_wait_connected(client, -1, &error));
    CHECK(total(client, 0) > 0);
    trireme_client_free(client);
    end_cluster(&c);
}

static void end_first_replica(void *c) { end_replica(c, 0); }

void test_failover(void) {
    cluster c;
    found(&c, 3, whole_machine(), "");
    char addresses[3][32], all[100];
    for (int id = 0; id < 3; id++) listen_at(c.replicas[id], addresses[id]);
    snprintf(all, sizeof all, "%s, %s,%s", addresses[0], addresses[1], addresses[2]);
    trireme_client *client = connect_to(all, -1);
    check_load(client, 6000, end_first_replica, &c);

    trireme_client *reader = connect_to(all, -1);
    subscribe(reader, TRIREME_EVENTS, TRIREME_FROM_FIRST, NULL, 1);
    for (uint64_t expected = 1; expected <= 6000; expected++) CHECK(word(next(reader)) == expected);
    trireme_client_free(reader);
    trireme_client_free(client);
    end_cluster(&c);
}
