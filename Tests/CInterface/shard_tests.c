// Hosts with shards in this process, and routing clients. Shard 0 is on hosts 0 to 2, shard 1 on hosts 1 to 3, and shard 2 on host 3 alone.
#include <sys/epoll.h>

#include "tests.h"

enum { HOSTS = 4, SHARDS = 3, ROUND = 96 };
static trireme_host *hosts[HOSTS];
static unsigned client_port;
static atomic_uint created_shards;
// One key of each shard. Redis Cluster has them in the slots 3300, 7365 and 15495.
static const trireme_bytes keys[SHARDS] = {{"b", 1}, {"x{c}y", 5}, {"a", 1}};

static void *create_in_shard(void *user, uint32_t shard, uint32_t partition) {
    created_shards |= 1u << shard;
    return whole_machine().create(user, partition);
}

static void describe_hosts(cluster *c) {
    trireme_machine machine = whole_machine();
    machine.create = NULL;
    machine.create_in_shard = create_in_shard;
    client_port = next_port;
    created_shards = 0;
    describe(c, 0, machine,
             ", \"durability\": \"memory\", \"shards\": [{\"id\": 0, \"members\": [0, 1, 2], \"ranges\": [0, 4999]},"
             "{\"id\": 1, \"members\": [1, 2, 3], \"ranges\": [5000, 9999]}, {\"id\": 2, \"members\": [3], \"ranges\": [10000, 16383]}]");
    next_port += 32 * SHARDS;
    char *end = c->json + strlen(c->json) - strlen("]}");
    for (int id = 0; id < HOSTS; id++)
        end += sprintf(end, "%s{\"id\": %d, \"address\": \"127.0.0.1\", \"clientPort\": %u}", id ? "," : "", id, client_port + 4 * id);
    strcpy(end, "]}");
}

static void end_host(cluster *c, int id) {
    trireme_host_free(hosts[id]);
    hosts[id] = NULL;
    CHECK(c->observers[id].created == c->observers[id].destroyed);
}

static int connect_at(unsigned port, uint32_t flags, int32_t timeout_ms, trireme_client **client) {
    char address[32];
    snprintf(address, sizeof address, "127.0.0.1:%u", port);
    trireme_connect_options options = {.size = sizeof options, .addresses = address, .flags = flags, .outstanding = 64,
                                       .timeout_ms = 600000, .session_idle_ms = 600000};
    return trireme_connect(&options, timeout_ms, client, &error);
}

static uint64_t total_of(trireme_client *client, int shard) {
    trireme_query query = {.size = sizeof query, .data = &(operation){TOTAL, 0, 0}, .length = sizeof(operation)};
    size_t count;
    int result;
    while ((result = trireme_read_by_key(client, &query, &keys[shard], 1, NULL, &error)) == TRIREME_OVERLOADED) {
        OK(trireme_poll(client, &(trireme_completion){.size = sizeof(trireme_completion)}, 1, -1, &count, &error));
        CHECK(count == 0);
    }
    OK(result);
    return word(next(client));
}

static int shard_of_tag(uint64_t tag) { return tag / 2 % SHARDS; }

// Adds 1 so many times, in rows of two for each shard, from an event loop. Each tag comes back once, and each shard's totals count up.
static void add(trireme_client *client, uint64_t count, cluster *losing_host_1) {
    uint64_t before[SHARDS];
    for (int shard = 0; shard < SHARDS; shard++) before[shard] = total_of(client, shard);
    bool *has_tag = calloc(count, 1), *has_total = calloc(count, 1);
    int descriptor, loop = epoll_create1(0);
    OK(trireme_descriptor(client, &descriptor, &error));
    struct epoll_event event = {.events = EPOLLIN | EPOLLET};
    CHECK(has_tag && has_total && count % (2 * SHARDS) == 0 && epoll_ctl(loop, EPOLL_CTL_ADD, descriptor, &event) == 0);
    operation one = {ADD, 0, 1};
    trireme_command commands[ROUND];
    trireme_bytes their_keys[ROUND];
    trireme_completion done[20] = {{.size = sizeof *done}};
    for (uint64_t sent = 0, seen = 0; seen < count;) {
        size_t ready = 0, taken, arrived;
        for (; ready < ROUND && sent + ready < count; ready++) {
            commands[ready] = command_of(&one, sent + ready);
            their_keys[ready] = keys[shard_of_tag(sent + ready)];
        }
        int result = trireme_submit_by_key(client, commands, their_keys, ready, &taken, &error);
        CHECK(result == (taken == ready ? TRIREME_OK : TRIREME_OVERLOADED));
        if (losing_host_1 && sent < count / 2 && sent + taken >= count / 2) end_host(losing_host_1, 1);
        sent += taken;
        CHECK(epoll_wait(loop, &event, 1, -1) == 1);
        do {
            OK(trireme_poll(client, done, 20, 0, &arrived, &error));
            for (size_t i = 0; i < arrived; i++, seen++) {
                int shard = shard_of_tag(done[i].tag);
                uint64_t place = (word(done[i]) - before[shard] - 1) * SHARDS + shard;
                CHECK(done[i].tag < sent && !has_tag[done[i].tag] && place < count && !has_total[place]);
                has_tag[done[i].tag] = has_total[place] = true;
            }
        } while (arrived == 20);
    }
    for (int shard = 0; shard < SHARDS; shard++) CHECK(total_of(client, shard) == before[shard] + count / SHARDS);
    CHECK(outstanding(client) == 0);
    free(has_tag);
    free(has_total);
    close(loop);
}

typedef struct { uint64_t time_us, shard, total; } event;

static event next_event(trireme_client *client) {
    trireme_shard shards[SHARDS] = {{.size = sizeof *shards}};
    size_t count;
    OK(trireme_get_shards(client, shards, SHARDS, &count, &error));
    trireme_completion entry = next(client);
    CHECK(count == SHARDS && entry.kind == TRIREME_ENTRY && entry.tag == 1);
    size_t place = 0;
    while (place < count && memcmp(&shards[place].session.cluster, &entry.position.cluster, sizeof(trireme_cluster))) place++;
    CHECK(place < count);
    return (event){entry.time_us, shards[place].id, word(entry)};
}

static int merge(trireme_client *client, uint32_t from, const char *cursor, const uint32_t *shards, size_t count) {
    trireme_subscription subscription = {.size = sizeof subscription, .from = from, .tag = 1, .cursor = cursor, .shards = shards, .shard_count = count};
    return trireme_subscribe(client, &subscription, &error);
}
static void end_merge(trireme_client *client) {
    OK(trireme_unsubscribe(client, 1, &error));
    trireme_completion last = next(client);
    CHECK(last.kind == TRIREME_REPLY && last.tag == 1 && outstanding(client) == 0);
}

// The remote client sees all events in order. The host's client goes on after its cursor, and sees a part of the shards in the same order.
static void check_merges(trireme_client *remote, trireme_client *attached, size_t count) {
    event *events = calloc(count, sizeof *events);
    uint64_t totals[SHARDS] = {0};
    char cursor[SHARDS * TRIREME_POSITION_TEXT] = "";
    size_t length = 0;
    CHECK(events);
    OK(merge(remote, TRIREME_FROM_FIRST, NULL, NULL, 0));
    WRONG(merge(remote, TRIREME_FROM_FIRST, NULL, NULL, 0), "already");
    for (size_t i = 0; i < count; i++) {
        if (i == count / 2) OK(trireme_get_cursor(remote, 1, cursor, sizeof cursor, &length, &error));
        event e = events[i] = next_event(remote), last = events[i ? i - 1 : 0];
        CHECK(e.total == ++totals[e.shard] && (last.time_us < e.time_us || (last.time_us == e.time_us && last.shard <= e.shard)));
    }
    end_merge(remote);
    CHECK(length == strlen(cursor));
    WRONG(trireme_get_cursor(remote, 1, cursor, 3, NULL, &error), "larger buffer");

    OK(merge(attached, TRIREME_FROM_AFTER, cursor, (uint32_t[]){2, 0}, 2));
    for (size_t i = count / 2; i < count; i++) {
        if (events[i].shard == 1) continue;
        event e = next_event(attached);
        CHECK(!memcmp(&e, &events[i], sizeof e));
    }
    end_merge(attached);
    free(events);
}

// Shards 0 and 1 are idle, and one of them is attached. They delay no event of shard 2, and the cursor has their places.
static void check_idle_shards(trireme_client *follower, trireme_client *writer) {
    OK(merge(follower, TRIREME_FROM_NEWEST, NULL, NULL, 0));
    trireme_completion entry = {.size = sizeof entry};
    operation one = {ADD, 0, 1};
    trireme_command command = command_of(&one, 0);
    for (size_t count = 0; !count;) {
        OK(trireme_submit_by_key(writer, &command, &keys[2], 1, NULL, &error));
        word(next(writer));
        OK(trireme_poll(follower, &entry, 1, 50, &count, &error));
    }
    uint64_t seen = word(entry);
    char cursor[SHARDS * TRIREME_POSITION_TEXT];
    end_merge(follower);
    OK(trireme_get_cursor(follower, 1, cursor, sizeof cursor, NULL, &error));
    OK(trireme_submit_by_key(writer, &command, &keys[2], 1, NULL, &error));
    uint64_t last = word(next(writer));
    OK(merge(follower, TRIREME_FROM_AFTER, cursor, NULL, 0));
    while (seen < last) {
        event e = next_event(follower);
        CHECK(e.shard == 2 && e.total == ++seen);
    }
    end_merge(follower);
}

static void check_wrong_routing(trireme_client *client) {
    operation nothing = {SILENT, 0, 0};
    trireme_command commands[2] = {command_of(&nothing, 1), command_of(&nothing, 2)};
    size_t taken;
    uint32_t shard;
    for (uint32_t i = 0; i < SHARDS; i++) CHECK(trireme_shard_of(client, keys[i].data, keys[i].length, &shard, &error) == TRIREME_OK && shard == i);
    WRONG(trireme_submit(client, commands, 1, NULL, &error), "each request needs a key");
    WRONG(trireme_submit_by_key(client, commands, NULL, 1, NULL, &error), "keys is NULL");
    WRONG(trireme_submit_by_key(client, commands, (trireme_bytes[]){keys[0], {NULL, 1}}, 2, &taken, &error), "a key is NULL");
    CHECK(taken == 1 && next(client).tag == 1);
    trireme_query query = {.size = sizeof query, .data = &(operation){TOTAL, 0, 0}, .length = sizeof(operation)};
    uint64_t total = total_of(client, 1);
    OK(trireme_read_share(client, &query, 1, 1, NULL, &error));
    CHECK(word(next(client)) == total);
    WRONG(trireme_read_share(client, &query, 7, 1, NULL, &error), "there is no shard 7");
    WRONG(trireme_shard_of(client, "a", SIZE_MAX, &shard, &error), "at most");
    WRONG(merge(client, TRIREME_FROM_FIRST, "[0=", NULL, 0), "is no cursor");
    WRONG(merge(client, TRIREME_FROM_FIRST, NULL, (uint32_t[]){0, 7}, 2), "there is no shard 7");
    WRONG(merge(client, TRIREME_FROM_FIRST, NULL, NULL, 1), "shards is NULL");
    WRONG(merge(client, TRIREME_FROM_FIRST, NULL, &shard, SIZE_MAX), "shard_count");
    WRONG(trireme_get_cursor(client, 5, NULL, 0, NULL, &error), "no subscription");

    // A shard that cannot serve its part ends the whole subscription.
    OK(merge(client, TRIREME_FROM_AFTER, "[1=00000000000000000000000000000001:5:0:0]", NULL, 0));
    trireme_completion end = next(client);
    CHECK(end.kind == TRIREME_REFUSED && end.code == TRIREME_WRONG_CLUSTER && strstr(end.data, "shard 1: ") && outstanding(client) == 0);
}

void test_shards(void) {
    cluster c;
    describe_hosts(&c);
    trireme_options options = options_of(&c, 0, TRIREME_FORMAT);
    trireme_replica *replica;
    FAILS(trireme_open(&options, &replica, &error), TRIREME_INVALID_CONFIGURATION, "trireme_open_host");
    options.machine = NULL;
    WRONG(trireme_open_host(&options, &hosts[0], &error), "machine is NULL");
    for (int id = 0; id < HOSTS; id++) {
        options = options_of(&c, id, TRIREME_FORMAT);
        OK(trireme_open_host(&options, &hosts[id], &error));
        CHECK(created_shards == (id == 0 ? 1u : id < 3 ? 3u : 7u));
    }
    WRONG(trireme_host_replica(hosts[0], 1, &replica, &error), "on other hosts");
    OK(trireme_host_replica(hosts[0], 0, &replica, &error));
    trireme_replica_free(replica);
    EVENTUALLY(status_of(replica).is_ready);
    OK(trireme_reload_host_access(hosts[0], &error));

    // The remote client begins at host 1, which is the first member of shard 1, and later ends.
    trireme_client *remote, *attached;
    FAILS(connect_at(client_port + 1, 0, -1, &remote), TRIREME_INVALID_CONFIGURATION, "TRIREME_BY_KEY");
    OK(connect_at(client_port + 4, TRIREME_BY_KEY, 0, &remote));
    OK(trireme_attach_host(hosts[0], NULL, &attached, &error));
    add(remote, 1200, &c);
    add(attached, 300, NULL);
    trireme_shard shards[SHARDS] = {{.size = sizeof *shards}};
    size_t count;
    OK(trireme_get_shards(remote, shards, SHARDS, &count, &error));
    for (int shard = 0; shard < SHARDS; shard++) CHECK(shards[shard].session.number != 0);
    check_wrong_routing(remote);
    check_merges(remote, attached, 1500);
    check_idle_shards(attached, remote);

    // Shard 2 is down. It holds up no other, and closing gives its tag back.
    OK(trireme_stop_host(hosts[3], 1000, &error));
    trireme_command command = command_of(&(operation){SILENT, 0, 0}, 9);
    OK(trireme_submit_by_key(remote, &command, &keys[2], 1, NULL, &error));
    CHECK(total_of(remote, 0) == 500);
    OK(trireme_close(remote, 20, &error));
    trireme_completion last = next(remote);
    CHECK(last.tag == 9 && last.kind != TRIREME_REPLY && outstanding(remote) == 0);
    trireme_client_free(remote);
    for (int id = 0; id < HOSTS; id++) end_host(&c, id);
    trireme_client_free(attached);
}

// A routing client also serves a cluster without shards, and needs no keys there.
void test_one_shard(void) {
    cluster c;
    found(&c, 1, whole_machine(), "");
    uint16_t port;
    OK(trireme_listen(c.replicas[0], "127.0.0.1:0", NULL, &port, &error));
    trireme_client *client, *plain = attach(c.replicas[0]);
    OK(connect_at(port, TRIREME_BY_KEY, -1, &client));
    check_load(client, 1000, NULL, NULL);
    check_event_loop(client);
    CHECK(total_of(client, 2) == 1000);
    WRONG(trireme_submit_by_key(plain, NULL, NULL, 0, NULL, &error), "does not route by key");
    WRONG(merge(plain, TRIREME_FROM_FIRST, "[]", NULL, 0), "does not route by key");
    trireme_client_free(plain);
    trireme_client_free(client);
    end_cluster(&c);
}

// A host's client goes on at other hosts when the host's own replica has ended.
void test_ended_shard(void) {
    cluster c;
    describe_hosts(&c);
    for (int id = 0; id < HOSTS; id++) {
        trireme_options options = options_of(&c, id, TRIREME_FORMAT);
        OK(trireme_open_host(&options, &hosts[id], &error));
    }
    trireme_client *client;
    trireme_replica *replica;
    OK(trireme_attach_host(hosts[0], NULL, &client, &error));
    add(client, 6, NULL);
    OK(trireme_host_replica(hosts[0], 0, &replica, &error));
    OK(trireme_stop(replica, 1000, &error));
    add(client, 6, NULL);
    trireme_client_free(client);
    for (int id = 0; id < HOSTS; id++) end_host(&c, id);
}
