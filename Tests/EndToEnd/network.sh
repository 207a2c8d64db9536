#!/usr/bin/env bash
# The shaped network, short: replicas in namespaces, all ways of dissemination; nothing of it is left, after Ctrl-C neither.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
has_namespaces || skip_all "root, iproute2 and network namespaces"
# A namespace without a name lasts only while a process is in it, and every process of a run names this test's folder.
left() { pgrep -af -- "$WORK" || true; }

run() {
    "$ROOT/Benchmarks/network/run" --seconds 2 --warmup 2 --log 128 --data "$WORK" --json "$WORK/result.json" "$@" >"$WORK/network.log" 2>&1 &
    wait $! || die "network $*: exit code $?"
    grep -q '"agreement": true' "$WORK/result.json" || die "network $*: no agreement"
    for key in linkGigabitsPerSecond orderedGigabitsPerSecond limitGigabitsPerSecond ratio lossPercent; do
        grep -q "\"$key\"" "$WORK/result.json" || die "network $*: the report has no $key"
    done
    [ -z "$(left)" ] || die "network $*: this was left: $(left)"
    say "network $*: $(sed -n 's/^network //p' "$WORK/network.log")"
}
run --mtu 9000
run --mtu 1500 --lanes one --dissemination ring
run --mtu 1500 --lanes one --dissemination unicast --link-rate 100mbit

rm -f "$WORK/network.log"
"$ROOT/Benchmarks/network/run" --seconds 60 --log 128 --data "$WORK" >"$WORK/network.log" 2>&1 &
pid=$!
CHILDREN+=($pid)
eventually 30 grep -q 'commands/s   p50' "$WORK/network.log" || die "the run to be interrupted never began"
[ -n "$(left)" ] || die "a run without processes"
kill -TERM $pid
status=0
wait $pid || status=$?
[ $status = 143 ] || die "an interrupted run ended with code $status instead of 143"
[ -z "$(left)" ] || die "an interrupted run left $(left)"
say "network, interrupted: ended, nothing left"
