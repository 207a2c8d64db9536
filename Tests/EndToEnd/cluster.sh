#!/usr/bin/env bash
# A durable local cluster under redis-benchmark: load on each replica and on all, then SIGSTOP and kill -9 of the sequencer and of a
# follower, and kill -9 of all three, with load running. No acknowledged write may be missing, what clients saw of shared keys must be
# linearizable, and all states must agree.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
PORTS=("$BASE_PORT" $((BASE_PORT + 1)) $((BASE_PORT + 2)))
DIR=$WORK/cluster

# status_row NAME: that row of `trireme status`, one word for each replica.
running_pid() { status_row process | awk -v column=$(($1 + 1)) '{ print $column }'; }
# sequencer [BUT]: the replica that says so of itself, and lives, and is not that one.
sequencer() {
    paste -d ' ' <(status_row isSequencer | tr -s ' ' '\n' | sed 1d) <(status_row process | tr -s ' ' '\n' | sed 1d) \
        | awk -v but="${1:-none}" '$1 == 1 && $2 != "ended" && NR - 1 != but { print NR - 1; exit }'
}
has_another_sequencer() { [ -n "$(sequencer "$1")" ]; }
answers() { [ "$(timeout 5 redis-cli -p "$1" ping 2>/dev/null)" = PONG ] && [ "$(timeout 5 redis-cli -p "$1" set probe 1 2>/dev/null)" = OK ]; }

redis_load() {
    timeout 120 redis-benchmark -p "$1" -t set,get,incr -n "$2" -P 64 -c 50 -r 100000 -q >"$WORK/redis-$1.log" 2>&1 \
        || die "redis-benchmark against port $1: exit code $?"
    ! grep -qi error "$WORK/redis-$1.log" || die "redis-benchmark against port $1 met an error"
}

# Load until the stop file is there, with pauses: other tests run beside this one. A run that failed is noted: only those against a killed replica may.
endless_load() {
    local run=
    trap 'kill $run 2>/dev/null; exit' TERM
    while [ ! -e "$WORK/stop" ]; do
        timeout 40 redis-benchmark -p "$1" -t set,incr -n 5000 -P 16 -c 10 -r 100000 -q >>"$WORK/load-$1.log" 2>&1 &
        run=$!
        wait "$run" || echo "$SECONDS" >>"$WORK/failed-$1"
        sleep 0.2
    done
}
start_loads() {
    rm -f "$WORK/stop" "$WORK"/failed-*
    LOADS=()
    for port in "${PORTS[@]}"; do
        endless_load "$port" &
        LOADS+=($!)
    done
    CHILDREN+=("${LOADS[@]}")
    sleep 1
}
# stop_loads [REPLICA...]: those of killed replicas may hang, since redis-benchmark 7.0 waits for ever where nobody listens.
stop_loads() {
    touch "$WORK/stop"
    for replica; do kill "${LOADS[$replica]}" 2>/dev/null || true; done
    eventually 60 loads_have_ended || die "redis-benchmark still waits for replies after a minute"
    for pid in "${LOADS[@]}"; do wait "$pid" || true; done
}
loads_have_ended() {
    local pid
    for pid in "${LOADS[@]}"; do ! kill -0 "$pid" 2>/dev/null || return 1; done
}
ask_client() {
    echo "$*" >&"${WRITES[1]}"
    local answer
    read -r -t 60 answer <&"${WRITES[0]}" || die "the client that remembers gave no answer to: $*"
    echo "$answer"
}

restart() {
    "$TRIREME" cluster --data "$DIR" --restart "$1" >>"$WORK/restart.log" 2>&1 || die "replica $1 could not be started again"
}

# under_load killed|stopped sequencer|follower: the others go on within a second, and it catches up when it is back. The machine itself
# may stand still for longer than that, so what was too slow is tried again, twice.
under_load() {
    local attempt
    for attempt in 1 2 3; do
        once_under_load "$@" && return
        say "$2 $1: slower than a second, tried again"
    done
    die "$2 $1: a replica stood still for more than a second, three times"
}
once_under_load() {
    local how=$1 name=$2 victim pid is_fast=yes
    victim=$(sequencer)
    [ "$name" = sequencer ] || victim=$(((victim + 1) % 3))
    pid=$(running_pid "$victim")
    start_loads
    ask_client mark >/dev/null
    if [ "$how" = killed ]; then kill -9 "$pid"; else kill -STOP "$pid"; fi
    # Forty times as long as it takes to be suspected.
    sleep 2
    for replica in 0 1 2; do
        [ "$replica" = "$victim" ] && continue
        gap=$(ask_client gap "$replica")
        [ "$gap" -le 1000 ] || is_fast=no
        say "$name (replica $victim) $how: replica $replica went on after at most $gap ms"
    done
    if [ "$how" = killed ]; then
        restart "$victim"
    else
        [ "$name" = follower ] || has_another_sequencer "$victim" || is_fast=no
        # It wakes up in the belief that it is what it was.
        kill -CONT "$pid"
    fi
    sleep 1
    if [ "$how" = killed ]; then stop_loads "$victim"; else stop_loads; fi
    for replica in 0 1 2; do
        { [ "$how" = killed ] && [ "$replica" = "$victim" ]; } || [ ! -e "$WORK/failed-${PORTS[$replica]}" ] \
            || die "$name $how: redis-benchmark against replica $replica failed"
    done
    eventually 30 answers "${PORTS[$victim]}" || die "$name $how: replica $victim does not answer when it is back"
    [ "$is_fast" = yes ]
}

start_cluster
eventually 20 answers "${PORTS[0]}" || die "the cluster does not answer"

for port in "${PORTS[@]}"; do redis_load "$port" 50000; done
say "redis-benchmark against each replica in turn: no error"
runs=()
for port in "${PORTS[@]}"; do
    redis_load "$port" 50000 &
    runs+=($!)
done
for run in "${runs[@]}"; do wait "$run" || die "redis-benchmark against all replicas at once failed"; done
say "redis-benchmark against all replicas at once: no error"
eventually 30 stay_equal || die "the states differ after the load"

# WAIT: with a follower that stands still two hold what was written, and three once it goes on.
writes_and_waits() { printf 'SET waited %s\nWAIT 2 %s\n' "$1" "$2" | timeout 20 redis-cli -p "${PORTS[$leader]}" | tail -n 1; }
leader=$(sequencer)
stopped=$(((leader + 1) % 3))
[ "$(writes_and_waits 1 10000)" = 2 ] || die "WAIT: not two others hold a write within ten seconds"
kill -STOP "$(running_pid "$stopped")"
held=$(writes_and_waits 2 500)
kill -CONT "$(running_pid "$stopped")"
[ "$held" = 1 ] || die "WAIT: with a follower that stands still '$held' others held a write, not 1"
[ "$(writes_and_waits 3 10000)" = 2 ] || die "WAIT: not two others hold a write within ten seconds of the third going on"
say "WAIT: 2 others, 1 while one stands still, 2 again"

coproc WRITES { "$CLIENT" "${PORTS[@]}" 2>"$WORK/client.log"; }
CLIENT_PID=$WRITES_PID
CHILDREN+=("$CLIENT_PID")
sleep 1

under_load stopped sequencer
under_load stopped follower
under_load killed sequencer
under_load killed follower

start_loads
for replica in 0 1 2; do kill -9 "$(running_pid "$replica")"; done
sleep 1
for replica in 0 1 2; do restart "$replica"; done
sleep 1
stop_loads 0 1 2
for port in "${PORTS[@]}"; do eventually 30 answers "$port" || die "port $port does not answer after all were killed"; done
say "all killed: all are back and answer"

# bash forgets its end of the pipe when the client ends.
exec {answers}<&"${WRITES[0]}"
echo verify >&"${WRITES[1]}"
while read -r -t 120 line <&"$answers"; do say "client: $line"; done || true
wait "$CLIENT_PID" || die "acknowledged writes are missing, no order explains what clients saw, or a replica does not answer"
eventually 30 stay_equal || {
    "$TRIREME" status "$DIR" >&2
    die "the states differ at the end"
}
say "all three state hashes agree:$(status_row stateHash)"

kill -TERM "$CLUSTER_PID"
wait "$CLUSTER_PID" || die "the cluster ended with code $?"
[ ! -e "$DIR/control" ] || die "the control socket was left behind"
