// What the tests of trireme.h share. Tests/EndToEnd/c-library.sh builds them against the installed library.
#pragma once
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <trireme.h>
#include <unistd.h>

// Only the main thread uses it.
extern trireme_error error;

_Noreturn void fail(const char *file, int line, const char *what);
#define CHECK(condition) ((condition) ? (void)0 : fail(__FILE__, __LINE__, #condition))
#define OK(call) CHECK((call) == TRIREME_OK)
// The call returns this code, and its sentence has these words.
#define FAILS(call, expected, words) \
    (error.code = 0, error.message[0] = 0, CHECK((call) == (expected) && error.code == (expected) && strstr(error.message, words)))
#define WRONG(call, words) FAILS(call, TRIREME_INVALID_ARGUMENT, words)
// The whole program has a time limit.
#define EVENTUALLY(condition) while (!(condition)) usleep(2000)

// ---- machine.c ----

enum {
    ADD = 1,   // Replies with the partition's total, and emits it.
    ECHO,      // Of any length.
    CONTEXT,   // Replies with a `context`.
    SET_TIMER, // Fires `value` microseconds later, and emits FIRED.
    SILENT,
    BACKWARDS, // Replies with its value, after all later commands of its batch.
    PACKED,    // The same, through trireme_reply_packed.
    MISBEHAVE, // Replies with the number of wrong calls that were not refused.
    MOVE,      // Of all partitions: moves `value` from partition 0 to `key`, and replies with the number of partitions.
    TOTAL,     // A query.
    SUM,       // A query of all partitions.
    IS_PAST,   // A query: whether the time has reached `value`.
    FORBIDDEN, // A query that is refused.
};
enum { FIRED = 1000000007, CLOSED = 2000000000, EXPIRED = 3000000000 };
typedef struct { uint64_t kind, key, value; } operation;
typedef struct { uint64_t slot, index, session, version, time_us, partition; } context;

// The `user` of one replica.
typedef struct {
    atomic_int created, destroyed, snapshots, pieces, snapshot_ends, restores, lines, failures;
    bool refuses_restore;
    atomic_bool stalls_snapshots;
    atomic_bool miscounts; // ADD adds one too many.
    int refused_partition; // Not 0: `create` fails for it.
    char failure[1016];
} observer;

trireme_machine whole_machine(void);
trireme_machine machine_in_pieces(void);
trireme_machine partitioned_machine(void);

// ---- cluster.c ----

typedef struct {
    char json[4096], directory[512];
    trireme_machine machine;
    trireme_replica *replicas[5];
    observer observers[5];
} cluster;

extern const char *work_directory;
extern unsigned next_port;

// `settings` is empty, or begins with a comma.
void describe(cluster *c, int members, trireme_machine machine, const char *settings);
trireme_options options_of(cluster *c, int id, uint32_t flags);
void start(cluster *c, int id, uint32_t flags);
void found(cluster *c, int members, trireme_machine machine, const char *settings);
void end_replica(cluster *c, int id);
void end_cluster(cluster *c);
trireme_status status_of(trireme_replica *replica);
trireme_client *attach(trireme_replica *replica);

trireme_command command_of(const operation *op, uint64_t tag);
trireme_completion next(trireme_client *client);
uint64_t word(trireme_completion completion);
// These wait for the one completion. Its data lasts until the next poll.
trireme_completion ask(trireme_client *client, trireme_command command);
trireme_completion ask_query(trireme_client *client, operation op, uint32_t strength, const trireme_position *position);
uint64_t execute(trireme_client *client, uint64_t kind, uint64_t key, uint64_t value);
uint64_t total(trireme_client *client, uint64_t key);
void subscribe(trireme_client *client, uint32_t feed, uint32_t from, const trireme_position *after, uint64_t tag);
uint64_t outstanding(trireme_client *client);

// ---- client_tests.c: for attached and remote clients, of a counter at 0 ----

void check_commands(trireme_client *client);
void check_feeds(trireme_client *client, trireme_client *writer);
void check_event_loop(trireme_client *client);
void check_wrong_requests(trireme_client *client);
// Each tag below `count` comes back once with a reply, and the totals are all different. Half way it calls `midway`.
void check_load(trireme_client *client, uint64_t count, void (*midway)(void *), void *argument);

void test_values(void), test_wrong_options(void), test_attached_client(void), test_sessions_and_timers(void);
void test_partitions(void), test_snapshots(void), test_holds(void), test_closing(void), test_members(void), test_agent(void);
void test_remote_client(void), test_failover(void), test_shards(void), test_one_shard(void), test_ended_shard(void);
void test_operations(void), test_remote_hold(void), test_admin_descriptors(void), test_files(void);
void test_backup(void), test_recover(void), test_resync(void), test_schema(void), test_admin(void), test_host_admin(void);
