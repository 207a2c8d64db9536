// Snapshots on request, changes of status, keys, remote holds, and what a child process inherits.
#include <fcntl.h>

#include "tests.h"

static int inherited_descriptors(void) {
    int count = 0;
    for (int descriptor = 0; descriptor < 4096; descriptor++) count += fcntl(descriptor, F_GETFD) == 0;
    return count;
}

void test_operations(void) {
    cluster c;
    found(&c, 2, whole_machine(), ", \"pinThreads\": false");
    trireme_replica *replica = c.replicas[0];
    trireme_client *client = attach(replica);
    trireme_position first = ask(client, command_of(&(operation){ADD, 0, 1}, 1)).position, oldest, newest;
    trireme_position second = ask(client, command_of(&(operation){ADD, 0, 1}, 1)).position;
    CHECK(trireme_position_compare(&first, &second) < 0 && trireme_position_compare(&second, &first) > 0 && !trireme_position_compare(&first, &first));
    EVENTUALLY(trireme_get_feed_bounds(replica, TRIREME_EVENTS, &oldest, &newest, &error) == TRIREME_OK && newest.slot >= second.slot);
    CHECK(trireme_position_compare(&oldest, &first) < 0 && !trireme_is_in_callback());

    uint64_t slot = 0;
    OK(trireme_snapshot(replica, -1, &slot, &error));
    CHECK(slot >= second.slot && c.observers[0].snapshots > 0);
    execute(client, ADD, 0, 1);
    FAILS(trireme_reload_keys(replica, &error), TRIREME_INVALID_CONFIGURATION, "keyFile");
    OK(trireme_readmit(replica, &error));
    trireme_client_free(client);

    trireme_status status;
    EVENTUALLY((status = status_of(replica)).sequencer >= 0);
    for (int32_t former = status.sequencer; status.sequencer != 1 - former;) {
        OK(trireme_hand_over(c.replicas[former], (uint32_t)(1 - former), &error));
        OK(trireme_await_status(replica, &status, 1000, &error));
    }
    status.members = 7;
    OK(trireme_await_status(replica, &status, -1, &error));
    CHECK(status.members == 2);
    OK(trireme_stop(replica, 1000, &error));
    for (int i = 0; i < 2; i++) OK(trireme_await_status(replica, &status, -1, &error));
    CHECK(status.has_ended);
    end_cluster(&c);
}

static trireme_connect_options listening(trireme_replica *replica) {
    static char address[32];
    uint16_t port;
    OK(trireme_listen(replica, "127.0.0.1:0", NULL, &port, &error));
    snprintf(address, sizeof address, "127.0.0.1:%u", (unsigned)port);
    return (trireme_connect_options){.size = sizeof(trireme_connect_options), .addresses = address};
}

void test_remote_hold(void) {
    cluster c;
    found(&c, 1, whole_machine(), "");
    trireme_connect_options options = listening(c.replicas[0]);
    trireme_remote_hold *hold;
    WRONG(trireme_open_remote_hold(&options, "", TRIREME_EVENTS, 1 << 20, &hold, &error), "1 to 64 bytes");
    WRONG(trireme_open_remote_hold(&options, "caf\xe9", TRIREME_EVENTS, 1 << 20, &hold, &error), "UTF-8");
    OK(trireme_open_remote_hold(&options, "billing", TRIREME_EVENTS, 1 << 20, &hold, &error));
    OK(trireme_keep_remote_hold(hold, NULL, -1, &error));

    trireme_client *client = attach(c.replicas[0]);
    trireme_position position = ask(client, command_of(&(operation){ADD, 0, 1}, 1)).position;
    trireme_client_free(client);
    char text[TRIREME_POSITION_TEXT];
    OK(trireme_position_format(&position, text, sizeof text, &error));
    OK(trireme_keep_remote_hold(hold, text, -1, &error));
    WRONG(trireme_keep_remote_hold(hold, "yesterday", -1, &error), "yesterday");
    trireme_hold listed = {.size = sizeof listed};
    size_t count;
    OK(trireme_get_holds(c.replicas[0], &listed, 1, &count, -1, &error));
    CHECK(count == 1 && !strcmp(listed.name, "billing") && !trireme_position_compare(&listed.position, &position));
    OK(trireme_release_remote_hold(hold, -1, &error));
    OK(trireme_get_holds(c.replicas[0], NULL, 0, &count, -1, &error));
    CHECK(count == 0);
    end_cluster(&c);
    CHECK(trireme_keep_remote_hold(hold, text, 20, &error) != TRIREME_OK);
    trireme_remote_hold_free(hold);
}

void test_admin_descriptors(void) {
    int before = inherited_descriptors();
    cluster c;
    found(&c, 1, whole_machine(), "");
    OK(trireme_serve_admin(c.replicas[0], "127.0.0.1:0", NULL, &error));
    trireme_connect_options options = listening(c.replicas[0]);
    trireme_client *client;
    OK(trireme_connect(&options, -1, &client, &error));
    execute(client, ADD, 0, 1);
    CHECK(inherited_descriptors() == before);
    trireme_client_free(client);
    end_cluster(&c);
}
