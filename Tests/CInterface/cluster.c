// Replicas in this process, on loopback, and requests that wait for their outcome.
#include <sys/random.h>
#include <sys/stat.h>

#include "tests.h"

const char *work_directory;
unsigned next_port;

static void log_line(void *user, uint32_t level, const char *line) {
    CHECK(level <= TRIREME_LOG_ERROR && line[0]);
    ((observer *)user)->lines++;
    if (level >= TRIREME_LOG_WARNING) printf("    %s\n", line);
}
static void failed(void *user, const trireme_error *why) {
    observer *self = user;
    snprintf(self->failure, sizeof self->failure, "%s", why->message);
    self->failures++;
}

// A busy machine must not make a replica refuse commands.
void describe(cluster *c, int members, trireme_machine machine, const char *settings) {
    memset(c, 0, sizeof *c);
    c->machine = machine;
    unsigned long long id[2];
    CHECK(getrandom(id, sizeof id, 0) == sizeof id);
    int length = sprintf(c->json,
                         "{\"clusterID\": \"%016llx%016llx\", \"interface\": \"lo\", \"group\": {\"address\": \"239.77.62.1\", \"port\": %u},"
                         "\"encryption\": \"off\", \"allowSingleCopy\": true, \"refuseAfterMilliseconds\": 60000,"
                         "\"timeouts\": {\"suspicionMinMilliseconds\": 300}, \"log\": {\"segmentMebibytes\": 1, \"segments\": 16}%s, \"members\": [",
                         id[0], id[1], next_port, settings);
    for (int i = 0; i < members; i++) length += sprintf(c->json + length, "%s{\"id\": %d, \"address\": \"127.0.0.1\"}", i ? "," : "", i);
    strcpy(c->json + length, "]}");
    snprintf(c->directory, sizeof c->directory, "%s/%016llx", work_directory, id[0]);
    CHECK(mkdir(c->directory, 0700) == 0);
    next_port += 20;
}

trireme_options options_of(cluster *c, int id, uint32_t flags) {
    static char directory[600];
    snprintf(directory, sizeof directory, "%s/%d", c->directory, id);
    return (trireme_options){.size = sizeof(trireme_options), .id = id, .cluster_json = c->json, .directory = directory,
                             .machine = &c->machine, .user = &c->observers[id], .flags = flags, .log = log_line, .failed = failed};
}

void start(cluster *c, int id, uint32_t flags) {
    trireme_options options = options_of(c, id, flags);
    OK(trireme_open(&options, &c->replicas[id], &error));
}

// The state machine's version 2 comes into force only after the cluster version that has sessions and holds.
void found(cluster *c, int members, trireme_machine machine, const char *settings) {
    describe(c, members, machine, settings);
    for (int id = 0; id < members; id++) start(c, id, TRIREME_FORMAT);
    for (int id = 0; id < members; id++) {
        trireme_status status;
        EVENTUALLY((status = status_of(c->replicas[id])).is_ready && status.version == 2 && status.cluster_version >= 12);
    }
}

void end_replica(cluster *c, int id) {
    trireme_replica_free(c->replicas[id]);
    c->replicas[id] = NULL;
    CHECK(c->observers[id].created == c->observers[id].destroyed);
}
void end_cluster(cluster *c) {
    for (int id = 0; id < 5; id++) end_replica(c, id);
}

trireme_status status_of(trireme_replica *replica) {
    trireme_status status = {.size = sizeof status};
    OK(trireme_get_status(replica, &status, &error));
    return status;
}

trireme_client *attach(trireme_replica *replica) {
    trireme_client *client;
    OK(trireme_attach(replica, NULL, &client, &error));
    return client;
}

trireme_command command_of(const operation *op, uint64_t tag) {
    return (trireme_command){.size = sizeof(trireme_command), .data = op, .length = sizeof *op, .tag = tag};
}

trireme_completion next(trireme_client *client) {
    trireme_completion completion = {.size = sizeof completion};
    size_t count = 0;
    while (!count) OK(trireme_poll(client, &completion, 1, -1, &count, &error));
    CHECK(count == 1 && completion.size == sizeof completion && completion.data);
    if (completion.code) {
        CHECK(completion.length > 0 && strlen(completion.data) == completion.length);
        error.code = completion.code;
        snprintf(error.message, sizeof error.message, "%s", (const char *)completion.data);
    }
    return completion;
}

uint64_t word(trireme_completion completion) {
    uint64_t value;
    CHECK(completion.code == TRIREME_OK && completion.length == sizeof value);
    memcpy(&value, completion.data, sizeof value);
    return value;
}

trireme_completion ask(trireme_client *client, trireme_command command) {
    int result;
    EVENTUALLY((result = trireme_submit(client, &command, 1, NULL, &error)) != TRIREME_OVERLOADED);
    OK(result);
    trireme_completion completion = next(client);
    CHECK(completion.tag == command.tag);
    return completion;
}

trireme_completion ask_query(trireme_client *client, operation op, uint32_t strength, const trireme_position *position) {
    trireme_query query = {.size = sizeof query, .strength = strength, .data = &op, .length = sizeof op, .tag = 77};
    if (position) query.position = *position;
    OK(trireme_read(client, &query, 1, NULL, &error));
    trireme_completion completion = next(client);
    CHECK(completion.tag == query.tag);
    return completion;
}

uint64_t execute(trireme_client *client, uint64_t kind, uint64_t key, uint64_t value) {
    return word(ask(client, command_of(&(operation){kind, key, value}, 5)));
}
uint64_t total(trireme_client *client, uint64_t key) { return word(ask_query(client, (operation){TOTAL, key, 0}, TRIREME_LINEARIZABLE, NULL)); }

void subscribe(trireme_client *client, uint32_t feed, uint32_t from, const trireme_position *after, uint64_t tag) {
    trireme_subscription subscription = {.size = sizeof subscription, .feed = feed, .from = from, .tag = tag};
    if (after) subscription.position = *after;
    OK(trireme_subscribe(client, &subscription, &error));
}

uint64_t outstanding(trireme_client *client) {
    trireme_client_status status = {.size = sizeof status};
    OK(trireme_get_client_status(client, &status, &error));
    return status.outstanding;
}
