// A state on disk, and a callback that ends its replica.
#include <fcntl.h>

#include "tests.h"

// Its total is in a file of each snapshot, and not in the payload.
typedef struct {
    uint64_t total, frozen;
    bool is_open;
} counter;

static char data_directory[700];
static atomic_bool is_broken;

static void *create(void *user, uint32_t partition) {
    (void)user, (void)partition;
    // The start has claimed its directory, although the one above it was absent.
    CHECK(access(data_directory, F_OK) == 0);
    return calloc(1, sizeof(counter));
}
static void apply(void *state, const trireme_batch *batch, trireme_effects *effects) {
    counter *self = state;
    for (uint32_t i = 0; i < batch->count; i++) {
        if (is_broken) OK(trireme_fail(0, "the disk is gone"));
        self->total++;
        OK(trireme_reply(effects, i, &self->total, sizeof self->total, NULL));
    }
}
static uint64_t digest(const void *state) {
    CHECK(((const counter *)state)->is_open);
    return ((const counter *)state)->total;
}
static int snapshot(void *state, uint32_t version, trireme_writer *writer) {
    (void)version, (void)writer;
    ((counter *)state)->frozen = ((counter *)state)->total;
    return 0;
}
static int restore(void *state, uint32_t version, const void *data, size_t length) {
    (void)version, (void)data;
    return !((counter *)state)->is_open || length != 0;
}

static int open_total(const char *folder, int flags) {
    char path[1000];
    snprintf(path, sizeof path, "%s/total", folder);
    return open(path, flags, 0600);
}
static int open_files(void *state, const char *work, const char *saved) {
    counter *self = state;
    *self = (counter){.is_open = access(work, W_OK) == 0};
    if (!saved) return 0;
    int file = open_total(saved, O_RDONLY);
    return (read(file, &self->total, 8) != 8) | close(file);
}
static int save_files(void *state, const char *folder) {
    int file = open_total(folder, O_WRONLY | O_CREAT | O_EXCL);
    return (write(file, &((counter *)state)->frozen, 8) != 8) | close(file);
}

static trireme_client *open_and_attach(cluster *c, uint32_t flags) {
    trireme_options options = options_of(c, 0, flags);
    options.directory = data_directory;
    OK(trireme_open(&options, &c->replicas[0], &error));
    trireme_status status;
    EVENTUALLY((status = status_of(c->replicas[0])).is_ready && status.cluster_version >= 20);
    return attach(c->replicas[0]);
}

void test_files(void) {
    CHECK(trireme_fail(0, "no replica has called") == TRIREME_INVALID_ARGUMENT);
    cluster c;
    describe(&c, 1, (trireme_machine){.size = sizeof(trireme_machine), .create = create, .destroy = free, .apply = apply, .snapshot = snapshot,
                                      .restore = restore, .digest = digest, .open_files = open_files}, "");
    snprintf(data_directory, sizeof data_directory, "%s/absent/0", c.directory);
    trireme_options options = options_of(&c, 0, TRIREME_FORMAT);
    WRONG(trireme_open(&options, &c.replicas[0], &error), "save_files is NULL");
    c.machine.save_files = save_files;

    trireme_client *client = open_and_attach(&c, TRIREME_FORMAT);
    CHECK(execute(client, ADD, 0, 0) == 1);
    char path[600], pool[600];
    snprintf(path, sizeof path, "%s/backup", c.directory);
    snprintf(pool, sizeof pool, "%s/pool", c.directory);
    trireme_backup_file file = {.size = sizeof file, .path = path, .pool = pool};
    OK(trireme_backup(c.replicas[0], &file, 60000, NULL, &error));
    OK(trireme_verify_backup(&file, NULL, &error));
    file.pool = NULL;
    FAILS(trireme_verify_backup(&file, NULL, &error), TRIREME_INVALID_CONFIGURATION, "keeps its files in a pool");

    is_broken = true;
    CHECK(ask(client, command_of(&(operation){ADD, 0, 0}, 1)).kind == TRIREME_UNKNOWN);
    EVENTUALLY(c.observers[0].failures == 1);
    CHECK(strstr(c.observers[0].failure, "the state machine has failed: the disk is gone"));
    trireme_client_free(client);
    end_replica(&c, 0);

    is_broken = false;
    client = open_and_attach(&c, 0);
    CHECK(execute(client, ADD, 0, 0) == 3);
    trireme_client_free(client);
    end_cluster(&c);
}
