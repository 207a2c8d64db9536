// Values, and wrong arguments that need no running cluster.
#include "tests.h"

static void check_null_handles(void) {
    const char *replica = "replica is NULL", *client = "client is NULL";
    size_t count;
    trireme_client *made;
    WRONG(trireme_stop(NULL, 0, &error), replica);
    WRONG(trireme_listen(NULL, "127.0.0.1:0", NULL, NULL, &error), replica);
    WRONG(trireme_reload_access(NULL, &error), replica);
    WRONG(trireme_stop_listening(NULL, &error), replica);
    WRONG(trireme_get_status(NULL, NULL, &error), replica);
    WRONG(trireme_get_members(NULL, NULL, 0, &count, &error), replica);
    WRONG(trireme_get_configuration(NULL, NULL, 0, &count, &error), replica);
    WRONG(trireme_change_members(NULL, NULL, 0, NULL, &error), replica);
    WRONG(trireme_is_ok_to_stop(NULL, 0, NULL, &error), replica);
    WRONG(trireme_set_hold(NULL, NULL, 0, &error), replica);
    WRONG(trireme_release_hold(NULL, "a", 0, &error), replica);
    WRONG(trireme_get_holds(NULL, NULL, 0, &count, 0, &error), replica);
    WRONG(trireme_attach(NULL, NULL, &made, &error), replica);
    WRONG(trireme_attach(NULL, NULL, NULL, &error), client);
    WRONG(trireme_connect(NULL, 0, &made, &error), "options is NULL");
    WRONG(trireme_wait_connected(NULL, 0, &error), client);
    WRONG(trireme_close(NULL, 0, &error), client);
    WRONG(trireme_submit(NULL, NULL, 0, NULL, &error), client);
    WRONG(trireme_submit_packed(NULL, NULL, 0, NULL, &error), client);
    WRONG(trireme_read(NULL, NULL, 0, NULL, &error), client);
    WRONG(trireme_subscribe(NULL, NULL, &error), client);
    WRONG(trireme_abandon_read(NULL, 0, &error), client);
    WRONG(trireme_unsubscribe(NULL, 0, &error), client);
    WRONG(trireme_open_session(NULL, 0, 0, &error), client);
    WRONG(trireme_keep_alive(NULL, NULL, 0, 0, &error), client);
    WRONG(trireme_close_session(NULL, NULL, 0, &error), client);
    WRONG(trireme_session_of(NULL, NULL, &error), "reply is NULL");
    WRONG(trireme_poll(NULL, NULL, 1, 0, &count, &error), client);
    WRONG(trireme_descriptor(NULL, &(int){0}, &error), client);
    WRONG(trireme_wake(NULL, &error), client);
    WRONG(trireme_get_client_status(NULL, NULL, &error), client);
    trireme_replica_free(NULL);
    trireme_client_free(NULL);
}

void test_values(void) {
    unsigned major, minor;
    CHECK(sscanf(trireme_version(), "%u.%u.", &major, &minor) == 2);
    CHECK(!strcmp(trireme_code_name(TRIREME_OK), "ok") && !strcmp(trireme_code_name(TRIREME_OVERLOADED), "overloaded"));
    CHECK(!strcmp(trireme_code_name(TRIREME_NOT_PERMITTED), "notPermitted") && !strcmp(trireme_code_name(TRIREME_CONFLICT), "conflict"));
    CHECK(!strcmp(trireme_code_name(-1), "unknown") && !strcmp(trireme_code_name(1000), "unknown"));

    trireme_position position = {{UINT64_MAX, 2}, UINT64_MAX, UINT32_MAX - 1, UINT32_MAX}, parsed;
    char text[TRIREME_POSITION_TEXT];
    OK(trireme_position_format(&position, text, sizeof text, &error));
    OK(trireme_position_parse(text, &parsed, &error));
    CHECK(!memcmp(&position, &parsed, sizeof parsed));
    WRONG(trireme_position_format(&position, text, strlen(text), &error), "larger buffer");
    WRONG(trireme_position_format(&position, NULL, sizeof text, &error), "is NULL");
    WRONG(trireme_position_format(NULL, text, sizeof text, &error), "position is NULL");
    *strrchr(text, ':') = 0;
    OK(trireme_position_parse(text, &parsed, &error));
    CHECK(!memcmp(&position, &parsed, sizeof parsed));
    WRONG(trireme_position_parse("1:2", &parsed, &error), "is no position");
    WRONG(trireme_position_parse(NULL, &parsed, &error), "text is NULL");
    WRONG(trireme_position_parse(text, NULL, &error), "position is NULL");

    // An error is cut to the size that its owner says.
    trireme_error small = {.size = 12, .message = "........"}, unset = {0};
    CHECK(trireme_wake(NULL, &small) == TRIREME_INVALID_ARGUMENT && small.code == TRIREME_INVALID_ARGUMENT);
    CHECK(!memcmp(small.message, "cli\0....", 8));
    CHECK(trireme_wake(NULL, &unset) == TRIREME_INVALID_ARGUMENT && !unset.code && !unset.message[0]);
    CHECK(trireme_wake(NULL, NULL) == TRIREME_INVALID_ARGUMENT);
    check_null_handles();
}

void test_wrong_options(void) {
    cluster c;
    describe(&c, 1, whole_machine(), "");
    trireme_options options;
    trireme_replica *replica;
#define OPEN_WITH(change) (options = options_of(&c, 0, TRIREME_FORMAT), c.machine = whole_machine(), change, trireme_open(&options, &replica, &error))
    WRONG(trireme_open(NULL, &replica, &error), "options is NULL");
    CHECK(replica == NULL);
    WRONG(trireme_open(NULL, NULL, &error), "replica is NULL");
    WRONG(OPEN_WITH(options.size = 8), "sizeof(trireme_options)");
    WRONG(OPEN_WITH(options.flags = 4), "flags");
    WRONG(OPEN_WITH(options.directory = NULL), "directory is NULL");
    WRONG(OPEN_WITH(options.directory = ""), "directory is empty");
    WRONG(OPEN_WITH(options.cluster_json = NULL), "both NULL");
    WRONG(OPEN_WITH(options.cluster_file = "a"), "both given");
    WRONG(OPEN_WITH(options.machine = NULL), "only a witness");
    WRONG(OPEN_WITH(c.machine.size = 48), "sizeof(trireme_machine)");
    WRONG(OPEN_WITH(c.machine.create = NULL), "create is NULL");
    WRONG(OPEN_WITH(c.machine.apply = NULL), "apply is NULL");
    WRONG(OPEN_WITH(c.machine.snapshot = NULL), "snapshot is NULL");
    WRONG(OPEN_WITH(c.machine.restore = NULL), "restore is NULL");
    WRONG(OPEN_WITH(c.machine.digest = NULL), "digest is NULL");
    WRONG(OPEN_WITH(c.machine.fire = NULL), "fire is NULL");
    FAILS(OPEN_WITH(options.cluster_json = "{}"), TRIREME_INVALID_CONFIGURATION, "members is missing");
    FAILS(OPEN_WITH(options.event_bytes = UINT64_MAX), TRIREME_INVALID_CONFIGURATION, "eventBytes");
    FAILS(OPEN_WITH(options.command_bytes = UINT64_MAX), TRIREME_INVALID_CONFIGURATION, "commandBytes");
    FAILS(OPEN_WITH(options.hold_bytes = UINT64_MAX), TRIREME_INVALID_CONFIGURATION, "holdBytes");
    FAILS(OPEN_WITH(options.maximum_sessions = UINT64_MAX), TRIREME_INVALID_CONFIGURATION, "maximum");
    FAILS(OPEN_WITH(options.session_reply_bytes = UINT64_MAX), TRIREME_INVALID_CONFIGURATION, "replyBytes");
    FAILS(OPEN_WITH(options.session_kept_mebibytes = UINT64_MAX), TRIREME_INVALID_CONFIGURATION, "keptMebibytes");
    FAILS(OPEN_WITH(options.id = UINT32_MAX), TRIREME_INVALID_CONFIGURATION, "4294967295");
    FAILS(OPEN_WITH(options.flags = 0), TRIREME_DATA_DIRECTORY, "TRIREME_FORMAT");
    CHECK(c.observers[0].created > 0 && c.observers[0].created == c.observers[0].destroyed);

    // A machine from an older header has no `query`, whatever follows it in memory.
    OK(OPEN_WITH(c.machine.size = offsetof(trireme_machine, query)));
    c.replicas[0] = replica;
    // `create` might empty the running replica's files.
    int created = c.observers[0].created;
    FAILS(OPEN_WITH(options.flags = 0), TRIREME_LOCKED, "stop that one first");
    CHECK(c.observers[0].created == created);
    EVENTUALLY(status_of(c.replicas[0]).is_ready);
    trireme_client *client = attach(c.replicas[0]);
    CHECK(execute(client, ADD, 0, 2) == 2);
    CHECK(ask_query(client, (operation){TOTAL, 0, 0}, TRIREME_LOCAL, NULL).code == TRIREME_INVALID_ARGUMENT);
    trireme_client_free(client);
    FAILS(trireme_attach(c.replicas[0], &(trireme_attach_options){16, UINT32_MAX, 0, 0}, &client, &error), TRIREME_INVALID_ARGUMENT, "outstanding");
    FAILS(trireme_attach(c.replicas[0], &(trireme_attach_options){16, 0, UINT32_MAX, 0}, &client, &error), TRIREME_UNATTAINABLE_DURABILITY, "copies");
    FAILS(trireme_attach(c.replicas[0], &(trireme_attach_options){16, 0, 0, 7}, &client, &error), TRIREME_INVALID_ARGUMENT, "reserved");
    end_cluster(&c);

    describe(&c, 1, whole_machine(), ", \"partitions\": 4");
    WRONG(OPEN_WITH((void)0), "route is NULL");
    c.observers[0].refused_partition = 2;
    FAILS(OPEN_WITH(c.machine = partitioned_machine()), TRIREME_STATE_MACHINE, "partition 2");
    CHECK(c.observers[0].created == 2 && c.observers[0].destroyed == 2);
}
