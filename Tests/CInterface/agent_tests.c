// Clients on the replica's own thread.
#include "tests.h"

typedef struct {
    int input;
    atomic_uint_fast64_t sent, replies, unknown, last_calls;
    atomic_bool leaves;
} adder;

// Each byte of the pipe becomes a command. It reads one at a time, so it depends on further calls.
static void add(void *user, trireme_client *client, trireme_turn *turn) {
    adder *self = user;
    trireme_completion done = {.size = sizeof done};
    // The timeout means nothing here.
    for (size_t count; trireme_poll(client, &done, 1, -1, &count, NULL) == TRIREME_OK && count;) {
        if (done.kind == TRIREME_UNKNOWN) self->unknown++;
        else CHECK(done.tag == self->replies && word(done) == ++self->replies);
    }
    if (turn->is_last) self->last_calls++;
    char byte;
    if (turn->is_last || !(self->leaves || (turn->is_readable && read(self->input, &byte, 1) == 1))) return;
    const operation one = {ADD, 0, 1};
    const trireme_command command = command_of(&one, self->sent++);
    OK(trireme_submit(client, &command, 1, NULL, NULL));
    turn->stops = self->leaves;
    trireme_client_free(client);  // The library ignores that.
}

void test_agent(void) {
    static cluster c;
    found(&c, 3, whole_machine(), "");
    int ends[2];
    CHECK(pipe(ends) == 0);
    adder first = {.input = ends[0]}, second = {.input = -1};
    trireme_agent_options options = {.size = sizeof options, .user = &first, .descriptor = ends[0]};
    trireme_agent *agent;
    WRONG(trireme_start_agent(c.replicas[1], &options, &agent, &error), "set that flag");
    options.flags = TRIREME_WATCH;
    WRONG(trireme_start_agent(c.replicas[1], &options, &agent, &error), "work is NULL");
    options.work = add;
    OK(trireme_start_agent(c.replicas[1], &options, &agent, &error));
    CHECK(write(ends[1], "12345", 5) == 5);
    EVENTUALLY(first.replies == 5);

    first.leaves = true;
    OK(trireme_wake_agent(agent, &error));
    EVENTUALLY(first.last_calls);
    trireme_agent_free(agent);
    CHECK(first.last_calls == 1 && first.sent == 6 && first.replies + first.unknown == 6);

    // The end of its replica ends an agent too.
    options = (trireme_agent_options){.size = sizeof options, .work = add, .user = &second};
    OK(trireme_start_agent(c.replicas[1], &options, &agent, &error));
    end_cluster(&c);
    CHECK(second.last_calls == 1);
    OK(trireme_wake_agent(agent, &error));
    trireme_agent_free(agent);
    close(ends[0]);
    close(ends[1]);
}
