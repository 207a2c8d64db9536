/* Agents: clients that run on a replica's own thread. It is a part of trireme.h, whose rules hold. The manual is docs/coding/agents.md. */
#ifndef TRIREME_H
#error "include trireme.h instead"
#endif

#ifdef __cplusplus
extern "C" {
#endif

typedef struct trireme_agent trireme_agent;

/* One call of an agent. The library owns it, and later releases may add fields. */
typedef struct trireme_turn {
    uint32_t size;
    uint32_t is_readable; /* The descriptor is readable. If it still is after this call, another call follows. */
    uint32_t has_room;    /* A batch leaves right after this call. Only while wants_room is set. */
    uint32_t is_last;     /* No call follows. trireme_poll returns every tag that is left. */
    uint64_t now_ns;      /* CLOCK_MONOTONIC when the call began. */
    /* The agent may change the following fields. They keep their values from call to call. */
    uint64_t call_at_ns;         /* A call at this time at the latest. Once it is reached, it is TRIREME_NEVER again. */
    uint32_t wants_room;         /* Also a call whenever a batch can leave. */
    uint32_t watches_descriptor; /* Clear it while you take no input, or a readable descriptor keeps the replica busy. */
    uint32_t stops;              /* The next call is the last. */
    /* The library sets this one. The replica takes no commands now, for example without a quorum: a submit says why. */
    uint32_t is_refusing;
} trireme_turn;

enum { TRIREME_WATCH = 1 }; /* An agent's flag: `descriptor` is set. */

typedef struct trireme_agent_options {
    uint32_t size;
    uint32_t flags;
    /* Called in each turn of the replica before a batch is sealed, and again when outcomes have come. It must never block.
     * `client` works as an attached one does, but only within this call, and has no subscriptions. Its trireme_poll never waits:
     * repeat it until it leaves room in your array. The library frees the client. */
    void (*work)(void *user, trireme_client *client, trireme_turn *turn);
    void *user;
    int32_t descriptor; /* A socket, a pipe, an eventfd, or an epoll descriptor for several. The library watches a duplicate. */
    uint32_t outstanding, extra_copies; /* As in trireme_attach_options. */
    uint32_t reserved;
} trireme_agent_options;

/* The first call may come before this returns. After a failure none comes. You own *agent, which may outlive the replica. */
int trireme_start_agent(trireme_replica *replica, const trireme_agent_options *options, trireme_agent **agent, trireme_error *error);
/* Asks for a call soon. Any thread. */
int trireme_wake_agent(trireme_agent *agent, trireme_error *error);
/* Ends the agent, and waits for its last call. In a callback it does not wait, and the last call comes later.
 * While exit() holds the callbacks back, no last call comes. */
void trireme_agent_free(trireme_agent *agent);

#ifdef __cplusplus
}
#endif
