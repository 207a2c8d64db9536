#!/usr/bin/env bash
# Does for hosts with shards what advice.sh does for replicas. Tests/Advice.md lists the messages.
#   Tests/EndToEnd/advice-hosts.sh [CASE...]: a case is a name such as host-removed
set -euo pipefail
source "$(dirname "$0")/lib.sh"
has_namespaces || skip_all "root and network namespaces"

export PYTHONPATH=$ROOT/Benchmarks/network:$ROOT/Clients/Python TRIREME_LIBRARY=$WORK/libtrireme.so.1 EMITTER=$WORK/emitter
ln -s "$ROOT/.build/release/libtrireme.so" "$TRIREME_LIBRARY"
gcc -std=gnu11 -Wall -Werror -I "$ROOT/Sources/Bindings/CTriremeAPI/include" -x c - -x none "$TRIREME_LIBRARY" -Wl,-rpath,"$WORK" -o "$EMITTER" <<'END'
/* emitter FILE ID DIRECTORY [ADDRESS]: a replica that emits each command as an event, and holds all events until SIGUSR1. */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <trireme.h>
#include <unistd.h>

static void *create(void *user, uint32_t partition) { return malloc(1); }
static void apply(void *state, const trireme_batch *batch, trireme_effects *effects) {
    for (uint32_t i = 0; i < batch->count; i++) trireme_emit(effects, i, batch->commands[i].data, batch->commands[i].length, NULL);
}
static int snapshot(void *state, uint32_t version, trireme_writer *writer) { return trireme_write(writer, "", 1, NULL); }
static int restore(void *state, uint32_t version, const void *data, size_t length) { return 0; }
static uint64_t digest(const void *state) { return 0; }

int main(int count, char **words) {
    sigset_t release;
    sigemptyset(&release);
    sigaddset(&release, SIGUSR1);
    sigprocmask(SIG_BLOCK, &release, NULL);
    trireme_machine machine = {.size = sizeof machine, .create = create, .apply = apply, .snapshot = snapshot, .restore = restore, .digest = digest};
    trireme_options options = {.size = sizeof options, .cluster_file = words[1], .id = atoi(words[2]), .directory = words[3],
                               .flags = TRIREME_FORMAT, .machine = &machine, .event_bytes = 1 << 20};
    trireme_hold hold = {.size = sizeof hold, .feed = TRIREME_EVENTS, .bound_bytes = 64 << 20, .name = "all"};
    trireme_error error = {.size = sizeof error};
    trireme_replica *replica;
    if (trireme_open(&options, &replica, &error) || (count > 4 && trireme_listen(replica, words[4], NULL, NULL, &error))) {
        fprintf(stderr, "%s\n", error.message);
        return 1;
    }
    while (trireme_set_hold(replica, &hold, -1, NULL)) usleep(100000);
    fputs("the hold is set\n", stderr);
    for (int number; sigwait(&release, &number) == 0;)
        while (trireme_release_hold(replica, hold.name, -1, NULL)) usleep(100000);
}
END

timeout 900 unshare --net --mount python3 -B "$ROOT/Tests/EndToEnd/advice_hosts.py" "$TRIREME" "$WORK" "$@" &
CHILDREN+=($!)
wait $! || die "advice-hosts: exit code $?"
