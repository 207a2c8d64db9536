// Changes of members.
#include "tests.h"

// Its size is 0 if there is no such member.
static trireme_member member_of(trireme_replica *replica, uint32_t id) {
    trireme_member members[5] = {{.size = sizeof *members}};
    size_t count;
    OK(trireme_get_members(replica, members, 5, &count, &error));
    for (size_t i = 0; i < count; i++) {
        if (members[i].id == id) return members[i];
    }
    return (trireme_member){0};
}

// A cluster that has just changed may not be ready for the next change.
static int32_t change(trireme_replica *replica, trireme_change request) {
    int32_t member = -2;
    int result;
    request.size = sizeof request;
    request.force = 1;
    do result = trireme_change_members(replica, &request, -1, &member, &error);
    while (result == TRIREME_UNAVAILABLE || result == TRIREME_OUTCOME_UNKNOWN);
    OK(result);
    return member;
}

static void take_configuration(cluster *c) {
    size_t length;
    WRONG(trireme_get_configuration(c->replicas[0], NULL, 0, &length, &error), "larger buffer");
    CHECK(length < sizeof c->json);
    OK(trireme_get_configuration(c->replicas[0], c->json, length + 1, NULL, &error));
    CHECK(strlen(c->json) == length);
}

static void check_wrong_changes(trireme_replica *replica) {
#define CHANGE(timeout, ...) trireme_change_members(replica, &(trireme_change){.size = sizeof(trireme_change), __VA_ARGS__}, timeout, NULL, &error)
    WRONG(trireme_change_members(replica, NULL, -1, NULL, &error), "change is NULL");
    WRONG(CHANGE(-1, .kind = 0), "kind is 0");
    WRONG(CHANGE(-1, .kind = TRIREME_ADD_MEMBER), "address is NULL");
    WRONG(CHANGE(-1, .kind = TRIREME_MOVE_MEMBER), "address is NULL");
    WRONG(CHANGE(-1, .kind = TRIREME_SET_QUORUMS), "quorums is NULL");
    WRONG(CHANGE(-1, .kind = TRIREME_SET_ROLE, .role = 3), "role is 3");
    WRONG(CHANGE(-1, .kind = TRIREME_REMOVE_MEMBER, .member = INT32_MIN), "0 to 14");
    FAILS(CHANGE(-1, .kind = TRIREME_SET_QUORUMS, .quorums = "[1]"), TRIREME_INVALID_CONFIGURATION, "three sizes");
    FAILS(CHANGE(0, .kind = TRIREME_REMOVE_MEMBER, .member = 1), TRIREME_UNAVAILABLE, "timeout_ms");
    WRONG(trireme_is_ok_to_stop(replica, UINT32_MAX, &(uint32_t){0}, &error), "not a member");
    WRONG(trireme_is_ok_to_stop(replica, 0, NULL, &error), "is_ok is NULL");
    WRONG(trireme_get_members(replica, NULL, 1, &(size_t){0}, &error), "members is NULL");
    WRONG(trireme_get_members(replica, NULL, 0, NULL, &error), "count is NULL");
}

void test_members(void) {
    cluster c;
    found(&c, 2, whole_machine(), "");
    trireme_replica *first = c.replicas[0];
    trireme_client *client = attach(first);
    CHECK(execute(client, ADD, 0, 7) == 7);
    check_wrong_changes(first);
    uint32_t is_ok = 2;
    OK(trireme_is_ok_to_stop(first, 1, &is_ok, &error));
    CHECK(is_ok == 0);

    CHECK(change(first, (trireme_change){.kind = TRIREME_ADD_MEMBER, .member = -1, .address = "127.0.0.1", .role = TRIREME_WITNESS}) == 2);
    take_configuration(&c);
    trireme_options witness = options_of(&c, 2, TRIREME_JOIN);
    witness.machine = NULL;
    OK(trireme_open(&witness, &c.replicas[2], &error));
    EVENTUALLY(member_of(first, 2).role == TRIREME_WITNESS && member_of(first, 2).is_voting);
    EVENTUALLY(trireme_is_ok_to_stop(first, 1, &is_ok, &error) == TRIREME_OK && is_ok);

    CHECK(change(first, (trireme_change){.kind = TRIREME_ADD_MEMBER, .member = 4, .address = "127.0.0.1", .role = TRIREME_LEARNER}) == 4);
    take_configuration(&c);
    start(&c, 4, TRIREME_JOIN);
    EVENTUALLY(status_of(c.replicas[4]).is_ready);
    trireme_client *at_learner = attach(c.replicas[4]);
    CHECK(total(at_learner, 0) == 7 && member_of(first, 4).role == TRIREME_LEARNER);
    trireme_client_free(at_learner);
    change(first, (trireme_change){.kind = TRIREME_SET_ROLE, .member = 4, .role = TRIREME_VOTER});
    CHECK(member_of(first, 4).role == TRIREME_VOTER);

    change(first, (trireme_change){.kind = TRIREME_SET_QUORUMS, .quorums = "[3, 3, 4]"});
    take_configuration(&c);
    const char *quorums = strstr(c.json, "\"quorums\"");
    CHECK(quorums && strpbrk(strpbrk(quorums, "234") + 1, "234")[0] == '3');

    change(first, (trireme_change){.kind = TRIREME_REMOVE_MEMBER, .member = 1, .quorums = "[2, 2, 3]"});
    CHECK(member_of(first, 1).size == 0);
    EVENTUALLY(c.observers[1].failures == 1);
    CHECK(strstr(c.observers[1].failure, "removed") && strstr(status_of(c.replicas[1]).reason, "removed"));

    change(first, (trireme_change){.kind = TRIREME_MOVE_MEMBER, .member = 2, .address = "127.0.0.1"});
    change(first, (trireme_change){.kind = TRIREME_REPLACE_MEMBER, .member = 4});
    EVENTUALLY(c.observers[4].failures == 1);
    CHECK(strstr(c.observers[4].failure, "replaced") && c.observers[2].failures == 0);
    CHECK(total(client, 0) == 7);
    trireme_client_free(client);
    end_cluster(&c);
}
