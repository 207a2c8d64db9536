// A cluster is lost, wholly or in part, and its state comes back.
#include <pthread.h>
#include <sys/wait.h>

#include "tests.h"

typedef struct {
    trireme_replica *replica;
    atomic_ullong acknowledged;
    atomic_bool is_over;
} load;

// Adds 1 again and again, with 32 commands in flight.
static void *run_load(void *argument) {
    load *self = argument;
    trireme_client *client;
    CHECK(trireme_attach(self->replica, &(trireme_attach_options){.size = sizeof(trireme_attach_options), .outstanding = 32}, &client, NULL) == 0);
    trireme_completion done[32] = {{.size = sizeof *done}};
    const operation one = {ADD, 0, 1};
    for (size_t count; !self->is_over;) {
        trireme_command command = command_of(&one, 0);
        while (trireme_submit(client, &command, 1, NULL, NULL) == TRIREME_OK) {}
        CHECK(trireme_poll(client, done, 32, 100, &count, NULL) == 0);
        if (count) self->acknowledged = word(done[count - 1]);
    }
    trireme_client_free(client);
    return NULL;
}

static void rename_cluster(cluster *c, trireme_cluster id) {
    char digits[33];
    sprintf(digits, "%016llx%016llx", (unsigned long long)id.high, (unsigned long long)id.low);
    memcpy(c->json + strlen("{\"clusterID\": \""), digits, 32);
}

// Founds a new cluster with a backup, and returns its total.
static uint64_t total_after_restore(const trireme_backup_file *file, trireme_cluster id) {
    cluster c;
    describe(&c, 3, machine_in_pieces(), "");
    trireme_options options = options_of(&c, 0, 0);
    FAILS(trireme_restore(&options, file, &error), TRIREME_WRONG_CLUSTER, "does not belong to");
    rename_cluster(&c, id);
    for (int member = 0; member < 3; member++) {
        options = options_of(&c, member, 0);
        OK(trireme_restore(&options, file, &error));
    }
    FAILS(trireme_restore(&options, file, &error), TRIREME_DATA_DIRECTORY, "");
    for (int member = 0; member < 3; member++) start(&c, member, 0);
    EVENTUALLY(status_of(c.replicas[2]).is_ready);
    trireme_client *client = attach(c.replicas[2]);
    uint64_t restored = execute(client, ADD, 0, 0);
    trireme_client_free(client);
    end_cluster(&c);
    return restored;
}

static void destroy_cluster(cluster *c) {
    char command[600];
    end_cluster(c);
    snprintf(command, sizeof command, "rm -r '%s'", c->directory);
    CHECK(system(command) == 0);
}

void test_backup(void) {
    cluster c;
    found(&c, 3, machine_in_pieces(), "");
    load busy = {.replica = c.replicas[0]};
    pthread_t thread;
    CHECK(pthread_create(&thread, NULL, run_load, &busy) == 0);
    EVENTUALLY(busy.acknowledged > 2000);

    char path[600];
    snprintf(path, sizeof path, "%s.backup", c.directory);
    trireme_backup_file file = {.size = sizeof file, .path = path};
    trireme_backup_summary written = {.size = sizeof written}, checked = {.size = sizeof checked};
    WRONG(trireme_backup(c.replicas[1], &file, -1, &(trireme_backup_summary){0}, &error), "sizeof(trireme_backup_summary)");
    WRONG(trireme_backup(c.replicas[1], &(trireme_backup_file){.size = sizeof file}, -1, NULL, &error), "path is NULL");
    c.observers[2].stalls_snapshots = true;
    FAILS(trireme_backup(c.replicas[2], &file, 100, NULL, &error), TRIREME_STOPPED, "");
    c.observers[2].stalls_snapshots = false;
    CHECK(access(path, F_OK) != 0);

    uint64_t before = busy.acknowledged;
    OK(trireme_backup(c.replicas[1], &file, -1, &written, &error));
    uint64_t after = busy.acknowledged;
    EVENTUALLY(busy.acknowledged > after + 100);
    CHECK(trireme_backup(c.replicas[1], &file, -1, NULL, &error) != TRIREME_OK && strstr(error.message, path));
    busy.is_over = true;
    CHECK(pthread_join(thread, NULL) == 0);
    CHECK(written.cluster.low == status_of(c.replicas[0]).cluster.low && written.slot > 0 && written.time_us > 0);
    destroy_cluster(&c);

    OK(trireme_verify_backup(&file, &checked, &error));
    CHECK(checked.slot == written.slot && checked.new_cluster.high != written.new_cluster.high);
    uint64_t restored = total_after_restore(&file, written.new_cluster);
    // Commands in flight were executed before they were acknowledged.
    CHECK(restored >= before && restored <= after + 64);
    CHECK(truncate(path, 100) == 0);
    CHECK(trireme_verify_backup(&file, NULL, &error) != TRIREME_OK);
}

static trireme_survival survival;
static int declines(void *user, const trireme_survival *found) { return (void)user, survival = *found, 0; }
static int accepts(void *user, const trireme_survival *found) { return (void)found, user != NULL; }

void test_recover(void) {
    cluster c;
    found(&c, 3, machine_in_pieces(), "");
    trireme_client *client = attach(c.replicas[1]);
    execute(client, ADD, 0, 7);
    uint64_t poison = ask(client, command_of(&(operation){ADD, 0, 100}, 1)).position.slot;
    trireme_client_free(client);
    // A child's exit may free its parent's replica.
    int status;
    pid_t child = fork();
    if (child == 0) trireme_replica_free(c.replicas[1]), _exit(0);
    CHECK(waitpid(child, &status, 0) == child && status == 0);

    char path[600];
    snprintf(path, sizeof path, "%s.backup", c.directory);
    trireme_options options = options_of(&c, 1, 0);
    trireme_recovery recovery = {.size = sizeof recovery, .path = path, .accepts_loss = declines};
    trireme_backup_summary summary = {.size = sizeof summary};
    int created = c.observers[1].created;
    FAILS(trireme_recover(&options, &recovery, NULL, &error), TRIREME_LOCKED, "");
    CHECK(c.observers[1].created == created);
    end_cluster(&c);
    FAILS(trireme_recover(&options, &recovery, NULL, &error), TRIREME_STOPPED, "no file was written");
    CHECK(survival.member == 1 && survival.slot >= poison && !survival.is_damaged && access(path, F_OK) != 0);

    recovery.accepts_loss = accepts;
    for (int leaves_out = 0; leaves_out < 2; leaves_out++) {
        recovery.before_slot = leaves_out ? poison : 0;
        options = options_of(&c, 1, 0);
        OK(trireme_recover(&options, &recovery, &summary, &error));
        CHECK(c.observers[1].created == c.observers[1].destroyed);
        trireme_backup_file file = {.size = sizeof file, .path = path};
        CHECK(total_after_restore(&file, summary.new_cluster) == (leaves_out ? 7 : 107) && unlink(path) == 0);
    }
}

void test_resync(void) {
    cluster c;
    // By default the replica would repair itself, perhaps before this test sees the difference.
    found(&c, 3, whole_machine(), ", \"onDivergence\": \"alarm\"");
    trireme_client *right = attach(c.replicas[0]), *wrong = attach(c.replicas[2]);
    WRONG(trireme_resync(c.replicas[2], -1, -1, &error), "nothing was changed");
    c.observers[2].miscounts = true;
    CHECK(execute(wrong, ADD, 0, 5) == 6);
    c.observers[2].miscounts = false;
    EVENTUALLY(execute(right, ADD, 0, 0) == 5 && status_of(c.replicas[2]).has_diverged);
    trireme_backup_file file = {.size = sizeof file, .path = "outvoted"};
    EVENTUALLY(trireme_backup(c.replicas[2], &file, -1, NULL, &error) == TRIREME_UNAVAILABLE || (unlink(file.path), false));
    CHECK(strstr(error.message, "may be wrong"));
    WRONG(trireme_resync(c.replicas[2], 9, -1, &error), "not one of the other members");
    OK(trireme_resync(c.replicas[2], -1, -1, &error));
    EVENTUALLY(status_of(c.replicas[2]).is_ready);
    CHECK(execute(wrong, ADD, 0, 1) == 6);

    trireme_completion refusal = ask_query(right, (operation){FORBIDDEN, 0, 0}, TRIREME_LINEARIZABLE, NULL);
    CHECK(refusal.kind == TRIREME_REFUSED && refusal.code == TRIREME_INVALID_ARGUMENT && total(right, 0) == 6);
    trireme_client_free(right);
    trireme_client_free(wrong);
    end_cluster(&c);
}
