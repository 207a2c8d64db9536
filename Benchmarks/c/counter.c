// A counter in C beside the same one in Swift (Tools/TriremeCAPIBench), C++ and Rust, in interleaved runs.
// Each run is a process with three replicas in memory, and a client with commands of 64 bytes. Swift has the client in C.
// The client has a thread of its own, unless it is an agent.
//   counter DIRECTORY ROUNDS SECONDS     DIRECTORY has the programs counter-cpp and counter-rust
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <time.h>
#include <trireme.h>
#include <unistd.h>

int trireme_open_swift_counter(const trireme_options *options, trireme_replica **replica, trireme_error *error);

enum { SWIFT, BY_INDEX, PACKED, C_AGENT, CPP, RUST, CPP_AGENT, RUST_AGENT, VARIANTS };
enum { MEMBERS = 3, AT_ONCE = 512, MOST_ROUNDS = 1000 };
static const char *const names[VARIANTS] = {"Swift", "C, trireme_reply", "C, trireme_reply_packed", "C, agent", "C++", "Rust",
                                            "C++, agent", "Rust, agent"};
static trireme_error error = {.size = sizeof error};

static void check(int result) {
    if (result == TRIREME_OK) return;
    fprintf(stderr, "bench-c: %s\n", error.message);
    exit(2);
}

// ---- The counter ----

static uint64_t amount(trireme_bytes command) {
    uint64_t value = 0;
    if (command.length >= sizeof value) memcpy(&value, command.data, sizeof value);
    return value;
}

static void apply_by_index(void *state, const trireme_batch *batch, trireme_effects *effects) {
    uint64_t total = *(uint64_t *)state;
    const trireme_batch own = *batch;
    for (uint32_t i = 0; i < own.count; i++) {
        total += amount(own.commands[i]);
        uint64_t reply = total;
        if (own.wants_replies) trireme_reply(effects, i, &reply, sizeof reply, NULL);
    }
    *(uint64_t *)state = total;
}

static void apply_packed(void *state, const trireme_batch *batch, trireme_effects *effects) {
    uint64_t total = *(uint64_t *)state, replies[256];
    for (uint32_t first = 0; first < batch->count; first += 256) {
        uint32_t count = batch->count - first < 256 ? batch->count - first : 256;
        for (uint32_t i = 0; i < count; i++) replies[i] = total += amount(batch->commands[first + i]);
        trireme_reply_packed(effects, first, count, replies, sizeof *replies, NULL);
    }
    *(uint64_t *)state = total;
}

static void *create(void *user, uint32_t partition) { return (void)user, (void)partition, calloc(1, sizeof(uint64_t)); }
static uint64_t digest(const void *state) { return *(const uint64_t *)state; }
static int snapshot(void *state, uint32_t version, trireme_writer *writer) { return (void)version, trireme_write(writer, state, 8, NULL); }
static int restore(void *state, uint32_t version, const void *data, size_t length) {
    (void)version;
    if (length == 8) memcpy(state, data, 8);
    return length != 8;
}
static void log_line(void *user, uint32_t level, const char *line) {
    (void)user;
    if (level == TRIREME_LOG_ERROR) fprintf(stderr, "bench-c: %s\n", line);
}

// ---- The measurement ----

static double seconds_of(clockid_t clock) {
    struct timespec now;
    clock_gettime(clock, &now);
    return (double)now.tv_sec + (double)now.tv_nsec / 1e9;
}

// Returns how many replies came. Each command adds 1, so each reply has to be above the last one.
static uint64_t load(trireme_client *client, double seconds) {
    static uint64_t commands[AT_ONCE][8];
    static trireme_completion done[AT_ONCE] = {{.size = sizeof *done}};
    for (int i = 0; i < AT_ONCE; i++) commands[i][0] = 1;
    const trireme_command first = {.size = sizeof first, .data = commands, .length = sizeof *commands};
    uint64_t replies = 0, last = 0;
    for (double end = seconds_of(CLOCK_MONOTONIC) + seconds; seconds_of(CLOCK_MONOTONIC) < end;) {
        int result = trireme_submit_packed(client, &first, AT_ONCE, NULL, &error);
        if (result != TRIREME_OVERLOADED) check(result);
        size_t count;
        check(trireme_poll(client, done, AT_ONCE, result ? 100 : 0, &count, &error));
        for (size_t i = 0; i < count; i++) {
            uint64_t total = done[i].code ? 0 : amount((trireme_bytes){done[i].data, done[i].length});
            if (total <= last) {
                fprintf(stderr, "bench-c: %s\n", done[i].code ? (const char *)done[i].data : "a reply is not above the one before it");
                exit(2);
            }
            last = total;
        }
        replies += count;
    }
    return replies;
}

// The same load on the replica's thread. It submits about a batch whenever one can leave.
static void work(void *replies, trireme_client *client, trireme_turn *turn) {
    static const uint64_t commands[2 * AT_ONCE][8] = {[0 ... 2 * AT_ONCE - 1] = {1}};
    static trireme_completion done[AT_ONCE] = {{.size = sizeof *done}};
    const trireme_command first = {.size = sizeof first, .data = commands, .length = sizeof *commands};
    for (size_t count; trireme_poll(client, done, AT_ONCE, 0, &count, NULL) == TRIREME_OK && count;)
        for (size_t i = 0; i < count; i++) *(uint64_t *)replies += done[i].code == TRIREME_OK;
    turn->wants_room = 1;
    if (turn->has_room) trireme_submit_packed(client, &first, 2 * AT_ONCE, NULL, NULL);
}

static uint64_t load_by_agent(trireme_replica *replica, double seconds) {
    uint64_t replies = 0;
    trireme_agent *agent;
    check(trireme_start_agent(replica, &(trireme_agent_options){.size = sizeof(trireme_agent_options), .work = work, .user = &replies, .outstanding = 1 << 20},
                              &agent, &error));
    usleep((useconds_t)(seconds * 1e6));
    trireme_agent_free(agent);
    return replies;
}

typedef struct { double rate, cpu_ns; } figures;

static figures run_in_c(int variant, const char *json, const char *prefix, double seconds) {
    char directory[4200];
    trireme_machine machine = {.size = sizeof machine, .create = create, .destroy = free, .snapshot = snapshot, .restore = restore,
                               .digest = digest, .apply = variant == PACKED ? apply_packed : apply_by_index};
    trireme_replica *replicas[MEMBERS];
    for (uint32_t id = 0; id < MEMBERS; id++) {
        snprintf(directory, sizeof directory, "%s%u", prefix, id);
        trireme_options options = {.size = sizeof options, .id = id, .cluster_json = json, .directory = directory,
                                   .machine = &machine, .flags = TRIREME_FORMAT, .log = log_line};
        check((variant == SWIFT ? trireme_open_swift_counter : trireme_open)(&options, &replicas[id], &error));
    }
    trireme_status status = {.size = sizeof status};
    for (int tries = 0; tries < 1000 && !status.is_ready; tries++, usleep(10000)) check(trireme_get_status(replicas[0], &status, &error));
    trireme_client *client;
    check(trireme_attach(replicas[0], NULL, &client, &error));

    load(client, seconds / 3);
    double wall = seconds_of(CLOCK_MONOTONIC), cpu = seconds_of(CLOCK_PROCESS_CPUTIME_ID);
    double count = (double)(variant == C_AGENT ? load_by_agent(replicas[0], seconds) : load(client, seconds));
    figures result = {count / (seconds_of(CLOCK_MONOTONIC) - wall), (seconds_of(CLOCK_PROCESS_CPUTIME_ID) - cpu) * 1e9 / count};
    trireme_client_free(client);
    for (int id = 0; id < MEMBERS; id++) trireme_replica_free(replicas[id]);
    return result;
}

// This process has no thread, and starts each run as a child.
static figures measure(int variant, const char *parent, double seconds) {
    static unsigned run;
    char json[512], prefix[4096], program[4096], duration[32];
    snprintf(json, sizeof json,
             "{\"clusterID\": \"%016x%016x\", \"interface\": \"lo\", \"group\": {\"address\": \"239.77.5.9\", \"port\": 24590},"
             "\"durability\": \"memory\", \"encryption\": \"off\", \"members\": [{\"id\": 0, \"address\": \"127.0.0.1\"},"
             "{\"id\": 1, \"address\": \"127.0.0.1\"}, {\"id\": 2, \"address\": \"127.0.0.1\"}]}", (unsigned)getpid(), ++run);
    snprintf(prefix, sizeof prefix, "%s/%u-", parent, run);
    snprintf(program, sizeof program, "%s/counter-%s", parent, variant == CPP || variant == CPP_AGENT ? "cpp" : "rust");
    snprintf(duration, sizeof duration, "%f", seconds);
    int ends[2], status;
    if (pipe(ends)) exit(2);
    pid_t child = fork();
    if (child == 0) {
        dup2(ends[1], STDOUT_FILENO);
        if (variant >= CPP) exit(execl(program, program, json, prefix, duration, variant >= CPP_AGENT ? "agent" : "thread", (char *)NULL));
        figures own = run_in_c(variant, json, prefix, seconds);
        exit(printf("%f %f\n", own.rate, own.cpu_ns) < 0);
    }
    close(ends[1]);
    char line[128] = "";
    figures result;
    if (waitpid(child, &status, 0) < 0 || status || read(ends[0], line, sizeof line - 1) < 0 || sscanf(line, "%lf %lf", &result.rate, &result.cpu_ns) != 2) {
        fprintf(stderr, "bench-c: the run of %s has failed\n", names[variant]);
        exit(2);
    }
    close(ends[0]);
    return result;
}

static int ascending(const void *a, const void *b) { return (*(const double *)a > *(const double *)b) - (*(const double *)a < *(const double *)b); }
// Sorts the values.
static double median(double *values, int count) {
    qsort(values, (size_t)count, sizeof *values, ascending);
    return (values[(count - 1) / 2] + values[count / 2]) / 2;
}

int main(int argc, char **argv) {
    int rounds = argc == 4 ? atoi(argv[2]) : 0;
    double seconds = argc == 4 ? atof(argv[3]) : 0;
    if (rounds < 1 || rounds > MOST_ROUNDS || !(seconds >= 0.1 && seconds <= 3600)) {
        fprintf(stderr, "bench-c: the rounds must be 1 to %d, and the seconds 0.1 to 3600\n", MOST_ROUNDS);
        return 2;
    }
    static double rates[VARIANTS][MOST_ROUNDS], cpus[VARIANTS][MOST_ROUNDS], ratios[VARIANTS][MOST_ROUNDS];
    for (int round = 0; round < rounds; round++) {
        // Each round begins with another variant.
        for (int turn = 0; turn < VARIANTS; turn++) {
            int variant = (round + turn) % VARIANTS;
            figures result = measure(variant, argv[1], seconds);
            rates[variant][round] = result.rate;
            cpus[variant][round] = result.cpu_ns;
        }
        for (int variant = 0; variant < VARIANTS; variant++) ratios[variant][round] = rates[variant][round] / rates[variant >= C_AGENT ? BY_INDEX : SWIFT][round];
    }
    printf("%-24s %12s %18s   %s\n", "state machine", "commands/s", "CPU ns a command", "ratio (least to most)");
    for (int variant = 0; variant < VARIANTS; variant++) {
        double ratio = median(ratios[variant], rounds);
        printf("%-24s %12.0f %18.1f   %.3f (%.2f to %.2f) of %s\n", names[variant], median(rates[variant], rounds), median(cpus[variant], rounds), ratio,
               ratios[variant][0], ratios[variant][rounds - 1], names[variant >= C_AGENT ? BY_INDEX : SWIFT]);
    }
    return 0;
}
