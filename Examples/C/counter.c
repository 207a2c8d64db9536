/* A replicated counter: one process for each replica. README.md says how to build and start it.
 *
 * A command is an amount of 8 bytes, and its reply is the new total. A read gives the total. Each command emits an event:
 * the new total, and then the amount. All numbers are little-endian. A command of another length gets an empty reply. */
#define _POSIX_C_SOURCE 200809L
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <trireme.h>
#include <unistd.h>

typedef struct { uint64_t total; } counter;

static void *create(void *user, uint32_t partition) {
    (void)user, (void)partition;
    return calloc(1, sizeof(counter));
}

static void apply(void *state, const trireme_batch *batch, trireme_effects *effects) {
    counter *self = state;
    for (uint32_t i = 0; i < batch->count; i++) {
        uint64_t amount;
        if (batch->commands[i].length != sizeof amount) continue;
        memcpy(&amount, batch->commands[i].data, sizeof amount);
        self->total += amount;
        uint64_t event[2] = {self->total, amount};
        trireme_reply(effects, i, &self->total, sizeof self->total, NULL);
        trireme_emit(effects, i, event, sizeof event, NULL);
    }
}

static void query(const void *state, const trireme_batch *queries, trireme_effects *effects) {
    const counter *self = state;
    for (uint32_t i = 0; i < queries->count; i++) trireme_reply(effects, i, &self->total, sizeof self->total, NULL);
}

static int snapshot(void *state, uint32_t version, trireme_writer *writer) {
    (void)version;
    return trireme_write(writer, state, sizeof(counter), NULL);
}

static int restore(void *state, uint32_t version, const void *data, size_t length) {
    (void)version;
    if (length != sizeof(counter)) return 1;
    memcpy(state, data, length);
    return 0;
}

static uint64_t digest(const void *state) { return ((const counter *)state)->total; }

/* The library has logged why. This wakes the main thread. */
static void failed(void *user, const trireme_error *why) {
    (void)user, (void)why;
    kill(getpid(), SIGUSR1);
}

int main(int argc, char **argv) {
    const char *start = argc == 6 ? argv[5] : "";
    uint32_t flags = !strcmp(start, "--format") ? TRIREME_FORMAT : !strcmp(start, "--join") ? TRIREME_JOIN : 0;
    unsigned id;
    char rest;
    if (argc != (flags ? 6 : 5) || sscanf(argv[2], "%u%c", &id, &rest) != 1) {
        fprintf(stderr, "usage: %s CLUSTER_FILE ID DIRECTORY HOST:PORT [--format | --join]\n", argv[0]);
        return 2;
    }

    /* The replica's threads inherit this mask, so only sigwait gets the signals. */
    sigset_t signals;
    sigemptyset(&signals);
    sigaddset(&signals, SIGINT);
    sigaddset(&signals, SIGTERM);
    sigaddset(&signals, SIGUSR1);
    sigprocmask(SIG_BLOCK, &signals, NULL);

    trireme_machine machine = {.size = sizeof machine, .create = create, .destroy = free, .apply = apply, .query = query,
                               .snapshot = snapshot, .restore = restore, .digest = digest};
    trireme_options options = {.size = sizeof options, .cluster_file = argv[1], .id = id, .directory = argv[3],
                               .flags = flags, .machine = &machine, .failed = failed};
    trireme_error error = {.size = sizeof error};
    trireme_replica *replica = NULL;
    uint16_t port;
    if (trireme_open(&options, &replica, &error) || trireme_listen(replica, argv[4], NULL, &port, &error)) {
        fprintf(stderr, "counter: %s\n", error.message);
        trireme_replica_free(replica);
        return 1;
    }
    printf("replica %u listens on port %u\n", id, (unsigned)port);
    fflush(stdout);

    int signal_number;
    sigwait(&signals, &signal_number);
    trireme_stop(replica, 2000, NULL);
    trireme_replica_free(replica);
    return signal_number == SIGUSR1;
}
