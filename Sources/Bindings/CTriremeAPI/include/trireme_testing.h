/* Tests of your state machine: alone, for determinism, and in a simulated cluster. The manual is docs/coding/native-tests.md.
 * Link libtrireme-testing in the place of libtrireme, all of whose calls it has. The rules of trireme.h hold.
 * A test belongs to one thread, on which all its callbacks run. */
#ifndef TRIREME_TESTING_H
#define TRIREME_TESTING_H

#include "trireme.h"

#ifdef __cplusplus
extern "C" {
#endif

/* One instance of a state machine, or a simulated cluster. */
typedef struct trireme_test trireme_test;

enum { TRIREME_FAULT_CRASH = 1, TRIREME_FAULT_LOSS = 2, TRIREME_FAULT_PARTITION = 4, TRIREME_FAULT_SNAPSHOT = 8, TRIREME_FAULT_PAUSE = 16 };

typedef struct trireme_test_options {
    uint32_t size;
    uint32_t partitions; /* In this struct, 0 and NULL mean the default: 1. */
    const trireme_machine *machine;
    void *user;
    /* Returns 0 for a wrong state. It sees each partition after each step. In a cluster it sees them at each member, after each batch. */
    int (*invariant)(void *user, const void *state);
    uint32_t version;       /* Of one instance. By default the newest. */
    uint32_t members;       /* From here on, of a cluster. By default 3. */
    uint32_t seeds;         /* How many runs, by default 20. The variable TRIREME_SEED takes its place, as 7 or as 1-1000. */
    uint32_t spared_faults; /* Those that do not strike in the background. */
} trireme_test_options;

enum {
    TRIREME_STEP_SUBMIT = 0,      /* Executes the command `data`, once. */
    TRIREME_STEP_SEND = 1,        /* The same without a reply. In a cluster it does not wait, so many can be in flight. */
    TRIREME_STEP_QUERY = 2,       /* A linearizable read. */
    TRIREME_STEP_WAIT = 3,        /* Lets wait_us of virtual time pass, in which timers fire. */
    TRIREME_STEP_END_SESSION = 4,
    TRIREME_STEP_SNAPSHOT = 5,    /* All members write one. A single instance is replaced by one that has restored it. */
    TRIREME_STEP_KILL = 6,        /* From here on, only in a cluster. The member stays down, or cut off, until TRIREME_STEP_HEAL. */
    TRIREME_STEP_ISOLATE = 7,
    TRIREME_STEP_RESTART = 8,
    TRIREME_STEP_HEAL = 9,
    TRIREME_STEP_SETTLE = 10      /* Ends all faults for good, and waits until all members have executed all commands. */
};
enum { TRIREME_THE_SEQUENCER = -1, TRIREME_A_FOLLOWER = -2, TRIREME_ANY_MEMBER = -3 };

typedef struct trireme_step {
    uint32_t size;
    uint32_t kind;
    trireme_bytes data;
    uint64_t session; /* From trireme_test_open_session, or 0. A cluster then takes a session of its own. */
    uint64_t wait_us;
    int32_t member;
    uint32_t reserved;
} trireme_step;

/* The test owns it, until its next step. Later releases may add fields. */
typedef struct trireme_outcome {
    trireme_bytes reply;
    const trireme_bytes *events; /* Those since the step before. */
    size_t event_count;
    uint64_t time_us;
} trireme_outcome;

/* Makes one instance without a cluster. You own *test. */
int trireme_test_open(const trireme_test_options *options, trireme_test **test, trireme_error *error);
void trireme_test_free(trireme_test *test);

/* Calls `body` once for each seed, with real engines on simulated disks, networks and clocks. The library owns that test. The body returns
 * TRIREME_OK, or a code with a sentence in `why`. After it, all members must have had the same replies, events and digests.
 * A run that fails gives TRIREME_STATE_MACHINE, and the sentence names its seed. */
int trireme_simulate(const trireme_test_options *options, int (*body)(void *context, trireme_test *test, trireme_error *why), void *context, trireme_error *error);

/* `outcome` may be NULL. A broken invariant gives TRIREME_STATE_MACHINE, and so does a cluster that has not answered in 10 s. */
int trireme_test_step(trireme_test *test, const trireme_step *step, const trireme_outcome **outcome, trireme_error *error);
/* The session's commands come from the user `name`, which may be NULL. It never expires. */
int trireme_test_open_session(trireme_test *test, const char *name, uint64_t *session, trireme_error *error);
/* What `create` has returned, after all commands that have a reply. It lasts until the next call that takes an error. */
int trireme_test_state(trireme_test *test, uint32_t partition, const void **state, trireme_error *error);
/* Draw your workload from this, so that the seed repeats it. */
uint64_t trireme_test_random(trireme_test *test);

/* Repeats an instance's steps so far in other batches, with restores and in a second process. If a reply, an event or a digest differs, it
 * returns TRIREME_STATE_MACHINE, and the sentence names the step and the likely cause.
 * The second process is this program again, up to the call with the same `site`, such as "test.c:12". NULL leaves it out.
 * It gets `arguments`, with spaces between them, or for NULL those of this process. */
int trireme_check_determinism(trireme_test *test, const char *site, const char *arguments, trireme_error *error);

#ifdef __cplusplus
}
#endif
#endif
