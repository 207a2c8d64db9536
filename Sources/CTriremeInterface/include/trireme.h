/* Trireme for C and other languages: embed a replica, or be a client of a cluster. The manual is docs/C.md.
 *
 * Errors.  A function that can fail returns TRIREME_OK or a code. It also fills `error`, which may be NULL.
 * Sizes.   Set a struct's `size` to its sizeof, and zero the fields that you do not use. Fields beyond `size` count as 0, and
 *          are not written. A larger struct is accepted if the fields that this library does not know are 0.
 *          In an array, the first element's `size` is the distance between elements. Structs without `size` never change.
 * Memory.  You own what you pass, and the library copies it before the call returns. Only `user` is kept.
 *          A command, a reply, an event and one trireme_write have 1 GiB at most.
 *          The library owns what it passes to a callback, until the callback returns. Exceptions are noted.
 * Threads. Each section names its threads. A callback must not unwind, and must not call functions of a replica or a client.
 *          The library installs no signal handler. A child process must not use it after fork().
 * Time.    A `time_us` is the cluster's agreed time, in microseconds since 1970. A negative `timeout_ms` means no limit. */
#ifndef TRIREME_H
#define TRIREME_H

#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

/* ---- Errors and values. Any thread. ---- */

/* The numbers never change. Later releases may add codes. */
enum {
    TRIREME_OK = 0, TRIREME_INVALID_ARGUMENT = 1, TRIREME_INVALID_CONFIGURATION = 2, TRIREME_DATA_DIRECTORY = 3,
    TRIREME_LOCKED = 4, TRIREME_WRONG_CLUSTER = 5, TRIREME_DAMAGED_LOG = 6, TRIREME_DISK_FULL = 7, TRIREME_STORAGE = 8,
    TRIREME_NETWORK = 9, TRIREME_UNSUPPORTED_MACHINE = 10, TRIREME_UNSUPPORTED_VERSION = 11, TRIREME_STATE_MACHINE = 12,
    TRIREME_UNAVAILABLE = 13, TRIREME_OVERLOADED = 14, TRIREME_COMMAND_TOO_LARGE = 15, TRIREME_UNATTAINABLE_DURABILITY = 16,
    TRIREME_STOPPED = 17, TRIREME_NOT_SUBMITTED = 18, TRIREME_OUTCOME_UNKNOWN = 19, TRIREME_EXPIRED = 20,
    TRIREME_SESSION_ENDED = 21, TRIREME_TOO_MANY_SESSIONS = 22, TRIREME_REPLY_DROPPED = 23, TRIREME_NUMBER_RETIRED = 24,
    TRIREME_TRIMMED = 25, TRIREME_INTERNAL = 26, TRIREME_UNAUTHENTICATED = 27, TRIREME_NOT_PERMITTED = 28
};

/* Only a call that fails writes it. The message is one sentence, and ends with a NUL. */
typedef struct trireme_error { uint32_t size; int32_t code; char message[1016]; } trireme_error;

typedef struct trireme_bytes { const void *data; size_t length; } trireme_bytes;
typedef struct trireme_cluster { uint64_t high, low; } trireme_cluster;
typedef struct trireme_session { trireme_cluster cluster; uint64_t number; } trireme_session;

/* A place in the order, valid at every replica. A reply's position has the `number` UINT32_MAX: after its command's events. */
typedef struct trireme_position { trireme_cluster cluster; uint64_t slot; uint32_t index, number; } trireme_position;

/* The library owns these strings, and they last for ever. A code's name is like "overloaded", or "unknown". */
const char *trireme_version(void);
const char *trireme_code_name(int code);

/* A position as text, to store it. TRIREME_POSITION_TEXT bytes are always enough. */
#define TRIREME_POSITION_TEXT 96
int trireme_position_format(const trireme_position *position, char *text, size_t capacity, trireme_error *error);
int trireme_position_parse(const char *text, trireme_position *position, trireme_error *error);

/* ---- The state machine. A replica's threads call it, but never two at once for one state. ---- */

typedef struct trireme_effects trireme_effects; /* Takes replies and events, during one callback and on its thread. */
typedef struct trireme_writer trireme_writer;   /* Takes a snapshot's bytes, during one callback and on its thread. */

/* Commands, or the queries of reads. Their bytes may have any alignment. */
typedef struct trireme_batch {
    uint32_t size;
    uint32_t count;
    const trireme_bytes *commands;
    uint64_t slot, time_us;
    uint32_t version;         /* The version of the state machine that is in force. */
    uint32_t wants_replies;   /* 0: this replica drops the replies. The state must not depend on it. */
    const uint64_t *sessions; /* Each command's session number, or 0. NULL if no command has a session. */
    const uint32_t *indexes;  /* Each command's index in the slot. NULL if that is first_index + i. */
    uint32_t first_index;
    uint32_t stride;          /* Not 0: all commands have this length, and follow each other in memory. */
} trireme_batch;

/* A place between two batches. */
typedef struct trireme_moment { uint32_t size, version; uint64_t slot, time_us; } trireme_moment;

/* One piece of a snapshot, for restore_piece. */
typedef struct trireme_piece { uint32_t size, version, is_first, is_last; const void *data; size_t length; } trireme_piece;

#define TRIREME_NEVER UINT64_MAX
#define TRIREME_ALL_PARTITIONS UINT64_MAX
#define TRIREME_MORE (-1)
enum { TRIREME_SESSION_CLOSED = 0, TRIREME_SESSION_EXPIRED = 1 };

/* The state, the replies and the events may depend only on the state and the arguments: no clock, no randomness, no I/O.
 * The first six callbacks are required, except that `destroy` may be NULL, and restore_piece may replace `restore`. */
typedef struct trireme_machine {
    uint32_t size;
    uint32_t newest_version; /* The newest version of its behaviour that this program has. 0 means 1. */

    /* Makes an initial state, or returns NULL to fail. Called within trireme_open, on its thread, once for each partition. */
    void *(*create)(void *user, uint32_t partition);
    /* Called once for each state, on the thread of trireme_replica_free, or of a trireme_open that fails. */
    void (*destroy)(void *state);
    /* Executes the commands in order. A command without trireme_reply gets an empty reply. */
    void (*apply)(void *state, const trireme_batch *batch, trireme_effects *effects);
    /* Writes the state with trireme_write, in the form of `version`. Returns 0, TRIREME_MORE, or another number to fail. */
    int (*snapshot)(void *state, uint32_t version, trireme_writer *writer);
    /* Replaces the whole state. Returns 0, or another number to end the replica. */
    int (*restore)(void *state, uint32_t version, const void *data, size_t length);
    /* Equal states have equal digests. Replicas compare them about once a second. */
    uint64_t (*digest)(const void *state);

    /* Answers reads with trireme_reply. NULL: reads are refused. */
    void (*query)(const void *state, const trireme_batch *queries, trireme_effects *effects);
    /* Timers: the time_us at which `fire` is due, or TRIREME_NEVER. Called after every batch. Give both or neither. */
    uint64_t (*next_timer)(const void *state);
    void (*fire)(void *state, const trireme_moment *moment, trireme_effects *effects);
    /* No command of this session follows. Every partition is told. */
    void (*session_ended)(void *state, uint64_t session, uint32_t reason, const trireme_moment *moment, trireme_effects *effects);

    /* Partitions: gives each command or query a key, or TRIREME_ALL_PARTITIONS. The partition is key % partitions.
     * It looks only at the bytes. Several threads may call it at once, also for the same commands. */
    void (*route)(void *user, const trireme_bytes *commands, uint32_t count, uint32_t are_queries, uint64_t *keys);
    /* For TRIREME_ALL_PARTITIONS, while all partitions wait. NULL: such commands get an empty reply, and such reads are refused. */
    void (*apply_all)(void *const *states, uint32_t partitions, const trireme_batch *batch, trireme_effects *effects);
    void (*query_all)(const void *const *states, uint32_t partitions, const trireme_batch *queries, trireme_effects *effects);

    /* Large states. After TRIREME_MORE, snapshot_piece writes about `budget` more bytes, and returns as `snapshot` does.
     * Commands run between the pieces, and all pieces must show the state at the time of `snapshot`. */
    int (*snapshot_piece)(void *state, size_t budget, trireme_writer *writer);
    void (*snapshot_end)(void *state);             /* The snapshot is complete, or is given up. */
    size_t (*snapshot_backlog)(const void *state); /* Bytes that commands have set aside for the snapshot. */
    /* Sets *used to the bytes that it has taken. The rest comes again with the next piece. Returns as `restore` does. */
    int (*restore_piece)(void *state, const trireme_piece *piece, size_t *used);
} trireme_machine;

/* Replies to the command with this index in the batch: once at most, in any order. Ascending order costs least. */
int trireme_reply(trireme_effects *effects, uint32_t index, const void *data, size_t length, trireme_error *error);
/* Replies to `count` commands from `first` on. The replies have `length` bytes each, and follow each other in `data`. */
int trireme_reply_packed(trireme_effects *effects, uint32_t first, uint32_t count, const void *data, size_t length, trireme_error *error);
/* Emits an event of a command, in the order of the commands. `fire` and session_ended pass the index 0. Reads cannot emit. */
int trireme_emit(trireme_effects *effects, uint32_t index, const void *data, size_t length, trireme_error *error);
/* Says that the answers to these queries change at this time without a command, as when a lease ends. */
int trireme_answers_expire(trireme_effects *effects, uint64_t time_us, trireme_error *error);
/* Adds bytes to a snapshot. After an error the snapshot fails, whatever the callback returns. */
int trireme_write(trireme_writer *writer, const void *data, size_t length, trireme_error *error);

/* ---- A replica. Any thread, also several at once. Only trireme_replica_free must be the last call. ---- */

typedef struct trireme_replica trireme_replica;

enum {
    TRIREME_FORMAT = 1, /* Prepare an absent or empty directory for a founder of a new cluster. */
    TRIREME_JOIN = 2    /* Prepare it for a member that was added or replaced, or that has lost its data. */
};
enum { TRIREME_LOG_DEBUG = 0, TRIREME_LOG_INFO = 1, TRIREME_LOG_WARNING = 2, TRIREME_LOG_ERROR = 3 };

typedef struct trireme_options {
    uint32_t size;
    uint32_t id;
    const char *cluster_file;       /* The path of the cluster file, */
    const char *cluster_json;       /* or its text. Give one of the two. */
    const char *directory;
    const trireme_machine *machine; /* NULL starts a witness. */
    void *user;                     /* For the callbacks. It must stay valid until trireme_replica_free returns. */
    uint32_t flags;
    uint32_t reserved;
    /* Any thread may call these two, one at a time, until trireme_replica_free returns. Without `log`, lines go to stderr. */
    void (*log)(void *user, uint32_t level, const char *line);
    void (*failed)(void *user, const trireme_error *why); /* The replica has ended by itself. Called once at most. */
    /* The limits of docs/EVENTS.md and docs/SESSIONS.md. 0 means the default. */
    uint64_t event_bytes, command_bytes, hold_bytes;
    uint64_t maximum_sessions, session_reply_bytes, session_kept_mebibytes;
} trireme_options;

/* Recovers from the directory, and starts the replica's threads. It does not wait for a quorum. You own *replica. */
int trireme_open(const trireme_options *options, trireme_replica **replica, trireme_error *error);
/* Hands the order over, lets commands in flight finish for timeout_ms at most, and ends the replica. */
int trireme_stop(trireme_replica *replica, uint32_t timeout_ms, trireme_error *error);
/* Ends the replica if it runs, waits for its callbacks, and frees it. Its clients stay valid, and get TRIREME_STOPPED. NULL is ignored. */
void trireme_replica_free(trireme_replica *replica);

/* Serves remote clients at "host:port", with the cluster file's TLS and users. Port 0 takes a free one. `advertised` is the
 * address that clients are told. It and `port` may be NULL. A replica listens at one address. */
int trireme_listen(trireme_replica *replica, const char *address, const char *advertised, uint16_t *port, trireme_error *error);
int trireme_reload_access(trireme_replica *replica, trireme_error *error); /* Reads the certificates and the users again. */
int trireme_stop_listening(trireme_replica *replica, trireme_error *error);

enum { TRIREME_VOTER = 0, TRIREME_LEARNER = 1, TRIREME_WITNESS = 2 };

typedef struct trireme_status {
    uint32_t size;
    uint32_t is_ready, has_ended, has_diverged;
    int32_t sequencer;            /* The member that orders, or -1. */
    uint32_t members;             /* How many there are. */
    uint32_t cluster_version, version;
    uint64_t decided_slot, executed_slot;
    uint64_t time_us;             /* 0 while it is not known. */
    trireme_cluster cluster;
    char reason[512];             /* Why it is not ready. */
} trireme_status;

typedef struct trireme_member {
    uint32_t size;
    uint32_t id, role, is_joining, is_heard, is_voting, has_diverged, newest_version;
    uint64_t slots_behind, round_trip_ns;
} trireme_member;

int trireme_get_status(trireme_replica *replica, trireme_status *status, trireme_error *error);
/* These lists fill `capacity` elements at most, and set *count to how many there are. With capacity 0 the array may be NULL. */
int trireme_get_members(trireme_replica *replica, trireme_member *members, size_t capacity, size_t *count, trireme_error *error);
/* The cluster file in force, for a new member. *length is its length without the NUL, also if `capacity` is too small, which fails. */
int trireme_get_configuration(trireme_replica *replica, char *json, size_t capacity, size_t *length, trireme_error *error);

enum {
    TRIREME_ADD_MEMBER = 1,     /* address, role; member, or -1 for the lowest vacant number */
    TRIREME_REMOVE_MEMBER = 2,  /* member; quorums may be given */
    TRIREME_REPLACE_MEMBER = 3, /* member; address may be given */
    TRIREME_MOVE_MEMBER = 4,    /* member, address */
    TRIREME_SET_ROLE = 5,       /* member, role; quorums may be given */
    TRIREME_SET_QUORUMS = 6     /* quorums */
};

typedef struct trireme_change {
    uint32_t size;
    uint32_t kind;
    int32_t member;
    uint32_t role;
    const char *address;
    const char *quorums; /* JSON, as the value of "quorums" in a cluster file. */
    uint32_t force;      /* Go on although the cluster would survive less than it should. */
    uint32_t reserved;
} trireme_change;

/* Waits until the change holds. After TRIREME_OUTCOME_UNKNOWN, repeat it. *member, if not NULL, gets the member's number. */
int trireme_change_members(trireme_replica *replica, const trireme_change *change, int32_t timeout_ms, int32_t *member, trireme_error *error);
/* Whether the others go on without this member. It takes a quarter of a second. */
int trireme_is_ok_to_stop(trireme_replica *replica, uint32_t member, uint32_t *is_ok, trireme_error *error);

enum { TRIREME_EVENTS = 0, TRIREME_COMMANDS = 1 };

/* A hold makes every replica keep a feed's entries after a position. A position of zeros is before the first entry. */
typedef struct trireme_hold {
    uint32_t size;
    uint32_t feed;
    trireme_position position;
    uint64_t bound_bytes;
    char name[72]; /* 1 to 64 bytes, and a NUL. */
} trireme_hold;

/* Makes the hold, or moves it forward and sets its bound. These three wait for the order, and may be repeated. */
int trireme_set_hold(trireme_replica *replica, const trireme_hold *hold, int32_t timeout_ms, trireme_error *error);
int trireme_release_hold(trireme_replica *replica, const char *name, int32_t timeout_ms, trireme_error *error);
int trireme_get_holds(trireme_replica *replica, trireme_hold *holds, size_t capacity, size_t *count, int32_t timeout_ms, trireme_error *error);

/* ---- A client. One thread at a time; only trireme_wake may come from another one meanwhile. ---- */

typedef struct trireme_client trireme_client;

typedef struct trireme_attach_options {
    uint32_t size;
    uint32_t outstanding;  /* Requests that may be unanswered. 0 means 16,384. */
    uint32_t extra_copies; /* Replies wait until so many members more than a quorum hold the command. */
    uint32_t reserved;
} trireme_attach_options;

typedef struct trireme_connect_options {
    uint32_t size;
    uint32_t outstanding;        /* In this struct, 0 and NULL mean the default. */
    const char *addresses;       /* "host:port" of one replica or more, with commas between them. Required. */
    const char *user, *secret;
    const char *tls_authority, *tls_certificate, *tls_private_key; /* Paths of PEM files. Each of them turns TLS on. */
    uint32_t flags;
    uint32_t session_idle_ms;    /* The session expires if the client is not polled for so long. */
    uint32_t silence_timeout_ms; /* After so long the client leaves a silent replica. */
    uint32_t timeout_ms;         /* After so long without progress, outstanding requests fail. */
} trireme_connect_options;

enum {
    TRIREME_TLS = 1,        /* Use TLS, with the system's authorities unless tls_authority is given. */
    TRIREME_ONE_SESSION = 2 /* Refuse commands once the session has ended, instead of opening another. */
};

/* A client of a replica in this process. It does not retry. `options` may be NULL. You own *client. */
int trireme_attach(trireme_replica *replica, const trireme_attach_options *options, trireme_client **client, trireme_error *error);
/* A client over TCP. It retries in a session of its own, so each command executes once. It has no thread, and works within your calls.
 * This call waits for a replica for timeout_ms. With 0 it returns at once, and trireme_poll connects. You own *client. */
int trireme_connect(const trireme_connect_options *options, int32_t timeout_ms, trireme_client **client, trireme_error *error);
/* Waits until a replica has accepted the client. After TRIREME_UNAVAILABLE it goes on trying, so you may ask again, also with the
 * timeout 0. Any other error is final. Call it before the first request: after that only trireme_poll connects.
 * An attached client is always connected. */
int trireme_wait_connected(trireme_client *client, int32_t timeout_ms, trireme_error *error);
/* Ends subscriptions, waits for outstanding requests for timeout_ms, and closes a remote client's session. New requests are refused.
 * trireme_poll then gives every tag that has not come back yet. */
int trireme_close(trireme_client *client, int32_t timeout_ms, trireme_error *error);
/* Frees the client without waiting. Tags that were not polled are lost. NULL is ignored. */
void trireme_client_free(trireme_client *client);

typedef struct trireme_command {
    uint32_t size;
    uint32_t flags;
    const void *data;
    size_t length;
    uint64_t tag;
    uint64_t deadline_us;    /* Not 0: the command is not executed later than so long from now. */
    trireme_session session; /* Attached clients only. Not 0: of all copies with this session and number, one is executed. */
    uint64_t number;         /* Count from 0. It must be less than 65,536 above oldest_unanswered. */
    uint64_t oldest_unanswered;
} trireme_command;

enum { TRIREME_DEADLINE_IS_TIME = 1 }; /* A command's flag: deadline_us is a time_us. */
enum { TRIREME_LINEARIZABLE = 0, TRIREME_AT_LEAST = 1, TRIREME_LOCAL = 2 };

typedef struct trireme_query {
    uint32_t size;
    uint32_t strength;
    const void *data;
    size_t length;
    uint64_t tag;
    trireme_position position; /* For TRIREME_AT_LEAST. */
} trireme_query;

/* These three never wait. They take requests from the first on, and set *taken, which may be NULL. The tag of each taken request
 * comes back exactly once. An error is about the first request that was not taken. After TRIREME_OVERLOADED, poll and go on.
 * A remote client sends what it has taken before the call returns, so pass many requests in one call. */
int trireme_submit(trireme_client *client, const trireme_command *commands, size_t count, size_t *taken, trireme_error *error);
/* `count` commands of first->length bytes each, which follow each other in first->data. Tags and numbers count up. */
int trireme_submit_packed(trireme_client *client, const trireme_command *first, size_t count, size_t *taken, trireme_error *error);
int trireme_read(trireme_client *client, const trireme_query *queries, size_t count, size_t *taken, trireme_error *error);

enum { TRIREME_FROM_FIRST = 0, TRIREME_FROM_AFTER = 1, TRIREME_FROM_OLDEST_KEPT = 2, TRIREME_FROM_NEWEST = 3 };

typedef struct trireme_subscription {
    uint32_t size;
    uint32_t feed; /* TRIREME_EVENTS or TRIREME_COMMANDS. */
    uint32_t from;
    uint32_t reserved;
    uint64_t tag;
    trireme_position position; /* For TRIREME_FROM_AFTER. */
} trireme_subscription;

/* The tag comes back with any number of entries, and then with one outcome. After trireme_unsubscribe that is an empty reply.
 * trireme_unsubscribe ignores a tag that no running subscription has. */
int trireme_subscribe(trireme_client *client, const trireme_subscription *subscription, trireme_error *error);
int trireme_unsubscribe(trireme_client *client, uint64_t tag, trireme_error *error);

/* Sessions of attached clients. Each of the first three is a request, whose tag comes back. idle_ms 0 means one minute. */
int trireme_open_session(trireme_client *client, uint32_t idle_ms, uint64_t tag, trireme_error *error);
int trireme_keep_alive(trireme_client *client, const trireme_session *session, uint64_t oldest_unanswered, uint64_t tag, trireme_error *error);
int trireme_close_session(trireme_client *client, const trireme_session *session, uint64_t tag, trireme_error *error);

enum {
    TRIREME_REPLY = 0,   /* It was executed. */
    TRIREME_REFUSED = 1, /* It was not executed. */
    TRIREME_UNKNOWN = 2, /* It may have been executed. With TRIREME_REPLY_DROPPED it was. */
    TRIREME_ENTRY = 3    /* An entry of a subscription. More completions with this tag follow. */
};

typedef struct trireme_completion {
    uint32_t size;
    uint32_t kind;
    uint64_t tag;
    /* The reply, the entry, or an error's sentence with a NUL after it. Never NULL, and of any alignment.
     * The client owns it, until the next trireme_poll, trireme_wait_connected, trireme_close or trireme_client_free. */
    const void *data;
    size_t length;
    trireme_position position; /* Of a reply or an entry. With TRIREME_TRIMMED: the position after which entries are kept. */
    int32_t code;              /* Why it is refused or unknown. Otherwise TRIREME_OK. */
    uint32_t version;          /* These three are of an entry. */
    uint64_t time_us, session;
} trireme_completion;

/* The session that the reply to trireme_open_session names. */
int trireme_session_of(const trireme_completion *reply, trireme_session *session, trireme_error *error);

/* Fills up to `capacity` completions, and sets *count. Set completions[0].size first. It waits until there is a completion,
 * until timeout_ms is over, or until trireme_wake. After TRIREME_OVERLOADED, new room ends the wait too. A closed client does not wait. */
int trireme_poll(trireme_client *client, trireme_completion *completions, size_t capacity, int32_t timeout_ms, size_t *count, trireme_error *error);
/* A file descriptor for epoll. When it is readable, poll with the timeout 0 until you get fewer than `capacity` completions.
 * It may be readable without a completion. The client owns it: do not read or close it. */
int trireme_descriptor(trireme_client *client, int *descriptor, trireme_error *error);
/* Ends the wait of the present or the next trireme_poll, and makes the descriptor readable. Any thread. */
int trireme_wake(trireme_client *client, trireme_error *error);

typedef struct trireme_client_status {
    uint32_t size;
    uint32_t reserved;
    uint64_t outstanding;    /* Requests and subscriptions whose outcome was not polled yet. */
    trireme_session session; /* The cluster, once it is known, and the number of a remote client's session, or 0. */
} trireme_client_status;

int trireme_get_client_status(trireme_client *client, trireme_client_status *status, trireme_error *error);

#ifdef __cplusplus
}
#endif
#endif
