// The state machine of the tests, with every callback.
#include "tests.h"

enum { TOTAL_WORD, TIMER_WORD, WORDS };
typedef struct {
    uint64_t words[WORDS];
    uint64_t copy[WORDS]; // For a snapshot in pieces.
    size_t written, restored;
    uint32_t partition;
    bool is_in_snapshot;
    observer *observer;
} account;

static operation operation_of(trireme_bytes bytes) {
    operation op = {0};
    memcpy(&op, bytes.data, bytes.length < sizeof op ? bytes.length : sizeof op);
    return op;
}
static void reply_word(trireme_effects *effects, uint32_t index, uint64_t value) { OK(trireme_reply(effects, index, &value, 8, NULL)); }
static void emit_word(trireme_effects *effects, uint32_t index, uint64_t value) { OK(trireme_emit(effects, index, &value, 8, NULL)); }

static void *create(void *user, uint32_t partition) {
    observer *observer = user;
    if (partition && (int)partition == observer->refused_partition) return NULL;
    account *self = malloc(sizeof *self);
    CHECK(self);
    *self = (account){.words = {0, TRIREME_NEVER}, .partition = partition, .observer = observer};
    observer->created++;
    return self;
}
static void destroy(void *state) {
    CHECK(!((account *)state)->is_in_snapshot);
    ((account *)state)->observer->destroyed++;
    free(state);
}

static void misbehave(const trireme_batch *batch, uint32_t i, trireme_effects *effects) {
    trireme_error why = {.size = sizeof why};
    uint64_t accepted = 0;
#define TRY(call, words) (why.message[0] = 0, accepted += (call) != TRIREME_INVALID_ARGUMENT || !strstr(why.message, words))
    TRY(trireme_reply(NULL, i, "x", 1, &why), "effects is NULL");
    TRY(trireme_reply(effects, batch->count, "x", 1, &why), "the batch has");
    TRY(trireme_reply(effects, UINT32_MAX, "x", 1, &why), "the batch has");
    TRY(trireme_reply(effects, i, NULL, 8, &why), "is NULL");
    TRY(trireme_reply(effects, i, "x", SIZE_MAX, &why), "at most");
    TRY(trireme_reply_packed(effects, i, UINT32_MAX, "x", 1, &why), "the batch has");
    TRY(trireme_emit(NULL, i, "x", 1, &why), "effects is NULL");
    TRY(trireme_emit(effects, batch->count, "x", 1, &why), "the batch has");
    TRY(trireme_emit(effects, i, "x", SIZE_MAX / 2, &why), "at most");
    TRY(trireme_answers_expire(effects, 1, &why), "during query");
    TRY(trireme_refuse_read(effects, i, &why), "during query");
    TRY(trireme_user_of(effects, batch->count, &(trireme_bytes){0}, &why), "the batch has");
    trireme_bytes user = {"x", 1};
    CHECK(trireme_is_in_callback() && trireme_user_of(effects, i, &user, NULL) == TRIREME_OK && user.length == 0);
    TRY(trireme_write(NULL, "x", 1, &why), "writer is NULL");
    reply_word(effects, i, accepted);
    CHECK(trireme_reply(effects, i, "x", 1, &why) == TRIREME_INVALID_ARGUMENT && strstr(why.message, "has a reply already"));
}

static void apply(void *state, const trireme_batch *batch, trireme_effects *effects) {
    account *self = state;
    CHECK(batch->size == sizeof *batch && batch->count > 0);
    bool has_emitted = false;
    for (uint32_t i = 0; i < batch->count; i++) {
        trireme_bytes bytes = batch->commands[i];
        CHECK(!batch->stride || (bytes.length == batch->stride && bytes.data == (const char *)batch->commands[0].data + i * batch->stride));
        operation op = operation_of(bytes);
        if (op.kind == ADD) {
            self->words[TOTAL_WORD] += op.value + self->observer->miscounts;
            reply_word(effects, i, self->words[TOTAL_WORD]);
            emit_word(effects, i, self->words[TOTAL_WORD]);
            has_emitted = i > 0;
        } else if (op.kind == ECHO) {
            OK(trireme_reply(effects, i, bytes.data, bytes.length, NULL));
        } else if (op.kind == CONTEXT) {
            context seen = {batch->slot, batch->indexes ? batch->indexes[i] : batch->first_index + i,
                            batch->sessions ? batch->sessions[i] : 0, batch->version, batch->time_us, self->partition};
            OK(trireme_reply(effects, i, &seen, sizeof seen, NULL));
        } else if (op.kind == SET_TIMER) {
            self->words[TIMER_WORD] = batch->time_us + op.value;
            reply_word(effects, i, self->words[TIMER_WORD]);
        } else if (op.kind == PACKED) {
            uint64_t values[4];
            uint32_t count = 0;
            while (count < 4 && i + count < batch->count && (op = operation_of(batch->commands[i + count])).kind == PACKED) values[count++] = op.value;
            OK(trireme_reply_packed(effects, i, count, values, 8, NULL));
            i += count - 1;
        } else if (op.kind == MISBEHAVE) {
            misbehave(batch, i, effects);
        }
    }
    if (has_emitted) CHECK(trireme_emit(effects, 0, "x", 1, NULL) == TRIREME_INVALID_ARGUMENT);
    for (uint32_t i = batch->count; i-- > 0;) {
        operation op = operation_of(batch->commands[i]);
        if (op.kind != BACKWARDS) continue;
        reply_word(effects, i, op.value);
        CHECK(trireme_reply(effects, i, "x", 1, NULL) == TRIREME_INVALID_ARGUMENT);
    }
}

static void query(const void *state, const trireme_batch *queries, trireme_effects *effects) {
    const account *self = state;
    CHECK(trireme_emit(effects, 0, "x", 1, NULL) == TRIREME_INVALID_ARGUMENT);
    for (uint32_t i = 0; i < queries->count; i++) {
        operation op = operation_of(queries->commands[i]);
        if (op.kind == FORBIDDEN) {
            CHECK(trireme_refuse_read(effects, i + 1, NULL) == TRIREME_INVALID_ARGUMENT);
            OK(trireme_refuse_read(effects, i, NULL));
            continue;
        }
        reply_word(effects, i, op.kind == IS_PAST ? queries->time_us >= op.value : self->words[TOTAL_WORD]);
        if (op.kind == IS_PAST && queries->time_us < op.value) OK(trireme_answers_expire(effects, op.value, NULL));
    }
}

static uint64_t next_timer(const void *state) { return ((const account *)state)->words[TIMER_WORD]; }
static void fire(void *state, const trireme_moment *moment, trireme_effects *effects) {
    account *self = state;
    CHECK(moment->size == sizeof *moment && moment->time_us >= self->words[TIMER_WORD]);
    self->words[TIMER_WORD] = TRIREME_NEVER;
    CHECK(trireme_reply(effects, 0, "x", 1, NULL) == TRIREME_INVALID_ARGUMENT);
    CHECK(trireme_emit(effects, 1, "x", 1, NULL) == TRIREME_INVALID_ARGUMENT);
    emit_word(effects, 0, FIRED);
}
static void session_ended(void *state, uint64_t session, uint32_t reason, const trireme_moment *moment, trireme_effects *effects) {
    (void)state, (void)moment;
    emit_word(effects, 0, session + (reason == TRIREME_SESSION_CLOSED ? CLOSED : EXPIRED));
}

static uint64_t digest(const void *state) { return ((const account *)state)->words[TOTAL_WORD] * 31 + next_timer(state); }
static int snapshot(void *state, uint32_t version, trireme_writer *writer) {
    account *self = state;
    CHECK(version >= 1);
    self->observer->snapshots++;
    return trireme_write(writer, self->words, sizeof self->words, NULL);
}
static int restore(void *state, uint32_t version, const void *data, size_t length) {
    account *self = state;
    CHECK(version >= 1 && length == sizeof self->words);
    memcpy(self->words, data, length);
    self->observer->restores++;
    return self->observer->refuses_restore ? 7 : 0;
}
static void snapshot_end(void *state) {
    ((account *)state)->is_in_snapshot = false;
    ((account *)state)->observer->snapshot_ends++;
}

trireme_machine whole_machine(void) {
    return (trireme_machine){.size = sizeof(trireme_machine), .newest_version = 2, .create = create, .destroy = destroy,
                             .apply = apply, .snapshot = snapshot, .restore = restore, .digest = digest, .query = query,
                             .next_timer = next_timer, .fire = fire, .session_ended = session_ended, .snapshot_end = snapshot_end};
}

// ---- A snapshot of one word in each piece ----

static int begin_pieces(void *state, uint32_t version, trireme_writer *writer) {
    (void)version, (void)writer;
    account *self = state;
    memcpy(self->copy, self->words, sizeof self->words);
    self->written = 0;
    self->is_in_snapshot = true;
    self->observer->snapshots++;
    return TRIREME_MORE;
}
static int snapshot_piece(void *state, size_t budget, trireme_writer *writer) {
    account *self = state;
    CHECK(budget > 0 && self->written < WORDS);
    if (self->observer->stalls_snapshots) return TRIREME_MORE;
    OK(trireme_write(writer, &self->copy[self->written++], 8, NULL));
    self->observer->pieces++;
    return self->written < WORDS ? TRIREME_MORE : 0;
}
static size_t snapshot_backlog(const void *state) { return 8 * (WORDS - ((const account *)state)->written); }
static int restore_piece(void *state, const trireme_piece *piece, size_t *used) {
    account *self = state;
    if (piece->is_first) self->restored = 0;
    *used = piece->length / 8 * 8;
    CHECK(piece->size == sizeof *piece && self->restored + *used <= sizeof self->words);
    memcpy((char *)self->words + self->restored, piece->data, *used);
    self->restored += *used;
    if (piece->is_last) self->observer->restores++;
    return self->observer->refuses_restore ? 7 : 0;
}

trireme_machine machine_in_pieces(void) {
    trireme_machine machine = whole_machine();
    machine.snapshot = begin_pieces;
    machine.snapshot_piece = snapshot_piece;
    machine.snapshot_backlog = snapshot_backlog;
    machine.restore = NULL;
    machine.restore_piece = restore_piece;
    return machine;
}

// ---- Partitions ----

static void route(void *user, const trireme_bytes *commands, uint32_t count, uint32_t are_queries, uint64_t *keys) {
    CHECK(((observer *)user)->created > 0);
    for (uint32_t i = 0; i < count; i++) {
        operation op = operation_of(commands[i]);
        keys[i] = op.kind == (are_queries ? SUM : MOVE) ? TRIREME_ALL_PARTITIONS : op.key;
    }
}
static void apply_all(void *const *states, uint32_t partitions, const trireme_batch *batch, trireme_effects *effects) {
    for (uint32_t i = 0; i < batch->count; i++) {
        operation op = operation_of(batch->commands[i]);
        ((account *)states[0])->words[TOTAL_WORD] -= op.value;
        ((account *)states[op.key % partitions])->words[TOTAL_WORD] += op.value;
        reply_word(effects, i, partitions);
    }
}
static void query_all(const void *const *states, uint32_t partitions, const trireme_batch *queries, trireme_effects *effects) {
    uint64_t sum = 0;
    for (uint32_t p = 0; p < partitions; p++) sum += ((const account *)states[p])->words[TOTAL_WORD];
    for (uint32_t i = 0; i < queries->count; i++) reply_word(effects, i, sum);
}

trireme_machine partitioned_machine(void) {
    trireme_machine machine = whole_machine();
    machine.route = route;
    machine.apply_all = apply_all;
    machine.query_all = query_all;
    return machine;
}
