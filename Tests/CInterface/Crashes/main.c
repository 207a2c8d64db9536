// A service that crashes in a read, in a timer or at the end of a session, and its client (Tests/EndToEnd/contained.sh).
//   serve FILE ID DIRECTORY ADDRESS format|open     read ADDRESSES abort|null|deep|route|slow|exit|killed|long
//   submit ADDRESSES timer|session     counts ADDRESSES
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <trireme.h>
#include <unistd.h>

enum { READS = 200, BAD = 77 };
static trireme_error error = {.size = sizeof error};

static void check(int failure) {
    if (!failure) return;
    fprintf(stderr, "%s\n", error.message);
    exit(1);
}
static int is(trireme_bytes bytes, const char *word) { return bytes.length == strlen(word) && !memcmp(bytes.data, word, bytes.length); }
static int deep(volatile const char *outer) {
    volatile char frame[1024] = {outer[0]};
    return frame[0] ? deep(frame) + 1 : 0;
}

// The time of the timer and the session whose end traps, or 0. Then counts of what has happened.
typedef struct { uint64_t timer, session, commands, fired, ended; } State;

static void *create(void *user, uint32_t partition) { return calloc(1, sizeof(State)); }
static void apply(void *state, const trireme_batch *batch, trireme_effects *effects) {
    State *s = state;
    s->commands += batch->count;
    for (uint32_t i = 0; i < batch->count; i++) {
        if (is(batch->commands[i], "timer")) s->timer = batch->time_us + 300000;
        if (is(batch->commands[i], "session")) s->session = batch->sessions[i];
    }
}
static int snapshot(void *state, uint32_t version, trireme_writer *writer) { return trireme_write(writer, state, sizeof(State), NULL); }
static int restore(void *state, uint32_t version, const void *data, size_t length) { return !memcpy(state, data, length); }
static uint64_t digest(const void *state) {
    const State *s = state;
    return s->timer + s->session + s->commands + s->fired + s->ended;
}
static uint64_t next_timer(const void *state) { return ((const State *)state)->timer ?: TRIREME_NEVER; }
static void fire(void *state, const trireme_moment *moment, trireme_effects *effects) {
    State *s = state;
    if (!getenv("FIXED")) abort();
    s->timer = 0;
    s->fired++;
}
static void session_ended(void *state, uint64_t session, uint32_t reason, const trireme_moment *moment, trireme_effects *effects) {
    State *s = state;
    if (session != s->session) return;
    if (!getenv("FIXED")) abort();
    s->ended++;
}
// It looks at all reads before it answers one, so the number of its replies does not show the bad one.
static void query(const void *state, const trireme_batch *reads, trireme_effects *effects) {
    for (uint32_t i = 0; i < reads->count; i++) {
        if (is(reads->commands[i], "abort")) abort();
        if (is(reads->commands[i], "null")) *(volatile char *)getenv("NO SUCH VARIABLE") = 1;
        if (is(reads->commands[i], "exit")) exit(1);
        if (is(reads->commands[i], "slow") && !sleep(5)) abort();
        // As the kernel ends a process that has filled the memory.
        if (is(reads->commands[i], "killed") && !sleep(1)) raise(SIGKILL);
        if (is(reads->commands[i], "long")) sleep(4);
        if (is(reads->commands[i], "nap")) usleep(400000);
        if (is(reads->commands[i], "deep")) deep("x");
    }
    for (uint32_t i = 0; i < reads->count; i++) {
        trireme_bytes reply = is(reads->commands[i], "counts") ? (trireme_bytes){state, sizeof(State)} : reads->commands[i];
        trireme_reply(effects, i, reply.data, reply.length, NULL);
    }
}
static void route(void *user, const trireme_bytes *commands, uint32_t count, uint32_t are_queries, uint64_t *keys) {
    for (uint32_t i = 0; i < count; i++) {
        if (is(commands[i], "route")) abort();
        keys[i] = commands[i].length;
    }
}

static int serve(char **words) {
    const trireme_machine machine = {
        .size = sizeof machine, .create = create, .destroy = free, .apply = apply, .snapshot = snapshot, .restore = restore, .digest = digest,
        .query = query, .next_timer = next_timer, .fire = fire, .session_ended = session_ended, .route = getenv("ROUTED") ? route : NULL};
    const trireme_options options = {
        sizeof options, (uint32_t)atoi(words[1]), words[0], .directory = words[2], .machine = &machine,
        .flags = strcmp(words[4], "format") ? 0 : TRIREME_FORMAT};
    trireme_replica *replica;
    check(trireme_open(&options, &replica, &error));
    check(trireme_listen(replica, words[3], NULL, NULL, &error));
    return pause();
}

static trireme_completion next(trireme_client *client) {
    trireme_completion done = {.size = sizeof done};
    for (size_t count = 0; !count;) check(trireme_poll(client, &done, 1, -1, &count, &error));
    return done;
}

int main(int count, char **words) {
    if (!strcmp(words[1], "serve")) return serve(words + 2);
    const trireme_connect_options options = {.size = sizeof options, .addresses = words[2], .timeout_ms = 60000};
    trireme_client *client;
    check(trireme_connect(&options, 60000, &client, &error));
    if (!strcmp(words[1], "submit")) {
        check(trireme_submit(client, &(trireme_command){.size = sizeof(trireme_command), .data = words[3], .length = strlen(words[3])}, 1, NULL, &error));
        trireme_completion done = next(client);
        if (!strcmp(words[3], "session")) trireme_close(client, 2000, NULL);
        return done.code != 0;
    }
    if (!strcmp(words[1], "counts")) {
        check(trireme_read(client, &(trireme_query){.size = sizeof(trireme_query), .data = "counts", .length = 6}, 1, NULL, &error));
        trireme_completion done = next(client);
        if (done.code) return 1;
        State s;
        memcpy(&s, done.data, sizeof s);
        printf("commands %d, timers %d, sessions %d\n", (int)s.commands, (int)s.fired, (int)s.ended);
        return 0;
    }
    char texts[READS][8];
    trireme_query reads[READS];
    for (int i = 0; i < READS; i++) {
        snprintf(texts[i], sizeof texts[i], "%d", i);
        // The replica counts as stuck before it comes to the slow read.
        if (!strcmp(words[3], "slow") && i < 4) strcpy(texts[i], "nap");
        // The client gives up the long read, and leaves a crashing one behind it in the same partition.
        if (!strcmp(words[3], "long") && i == BAD + 1) strcpy(texts[i], "null");
        const char *text = i == BAD ? words[3] : texts[i];
        reads[i] = (trireme_query){.size = sizeof *reads, .data = text, .length = strlen(text), .tag = (uint64_t)i};
    }
    check(trireme_read(client, reads, READS, NULL, &error));
    for (uint64_t i = 0; i < READS; i++) {
        trireme_completion done = next(client);
        if (done.tag == i && (i == BAD || !strcmp(texts[i], "null") ? done.code == TRIREME_STATE_MACHINE : !done.code && is((trireme_bytes){done.data, done.length}, texts[i]))) continue;
        fprintf(stderr, "outcome %d has the tag %d and the code %s\n", (int)i, (int)done.tag, trireme_code_name(done.code));
        return 1;
    }
    return 0;
}
