#!/usr/bin/env bash
# No client exhausts a replica: long replies, the store's limit, 10,000 connections, and few descriptors.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
DIR=$WORK
cd "$WORK"
LOG=', "log": {"segmentMebibytes": 4, "segments": 8}'

ask() { timeout 20 redis-cli -p $((BASE_PORT + $1)) "${@:2}"; }
greedy() { python3 -B "$ROOT/Tests/EndToEnd/greedy.py" "$@" || die "budgets: $*"; }
shows() { grep -q -- "$2" <("$TRIREME" status "$DIR/$1" 2>&1); }
expect() { eventually 60 shows "$@" || die "status of replica $1 lacks \"$2\": $("$TRIREME" status "$DIR/$1" | head -n 12)"; }

file cluster "$LOG"', "sessions": {"maximum": 1}'
file narrow "$LOG"', "storeMebibytes": 8'
start 0 cluster --format
start 1 cluster --format
start 2 narrow --format
expect 0 'the lower storeMebibytes of member 2 is in force'
greedy replies "$BASE_PORT" "${PIDS[0]}"
say "budgets: long replies wait for their clients"

for key in $(seq 100); do echo "SETRANGE k$key 100000 x"; done | ask 0 >/dev/null
for id in 0 1 2; do says '^OOM' ask $id setrange more 100000 x; done
expect 1 'keys in [78].* MiB of 8.0 MiB'
expect 1 '% full'
says '^8388608' ask 1 config get maxmemory
says '^1$' ask 1 del k1
says '^100001' ask 2 setrange more 100000 x
stop 2
says '^OOM' ask 0 setrange k1 100000 x
start 2 cluster
expect 0 'with no limit'
says '^100001' ask 0 setrange k1 100000 x
eventually 60 states_agree || die "the replicas have refused different writes"
ask 0 session.open 60000 >/dev/null
says 'as many sessions' ask 1 session.open 60000
says OK ask 0 flushall
eventually 10 grep -q 'user default at 127.0.0.1:.* FLUSHALL; it was executed' replica-0.log || die "FLUSHALL is not logged"
for id in 0 1 2; do stop $id; done
say "budgets: the lowest limit of all members holds at each, and ends with its setting"

# A host of shards has both kinds of port.
cat >host.json <<END
{"clusterID": "$ID", "interface": "lo", "group": {"address": "239.77.11.1", "port": $GROUP}, "allowSingleCopy": true$LOG,
 "members": [{"id": 0, "address": "127.0.0.1", "respPort": $BASE_PORT, "clientPort": $((BASE_PORT + 10))}],
 "shards": [{"id": 0, "members": [0], "ranges": [0, 16383]}]}
END
# crowds SOFT:HARD CLIENTS
crowds() {
    launch 0 host.log prlimit --nofile="$1" "$TRIREME" serve --config host.json --replica 0 --data "host-$2" --format
    eventually 60 takes_writes 0 || die "a host with $1 descriptors does not start"
    greedy listener $((BASE_PORT + 11)) "${PIDS[0]}" "$2" "$ID"
    greedy resp "$BASE_PORT" "${PIDS[0]}" "$2"
    eventually 60 takes_writes 0 || die "a host takes no writes after a crowd"
    stop 0
}
crowds 600:600 300
if [ "$(ulimit -Hn)" -ge 10500 ]; then crowds 1024:10500 10000; else skip "10,000 connections" "ulimit -Hn 10500"; fi
say "budgets: ports take as many clients as descriptors allow, and leave the replica some"
