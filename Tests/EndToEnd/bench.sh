#!/usr/bin/env bash
# `trireme bench`, short: disk and memory, three and five replicas, both services; the report says that all agree.
set -euo pipefail
source "$(dirname "$0")/lib.sh"

bench() {
    local name=$1
    shift
    "$TRIREME" bench --seconds 0.5 --warmup 0.2 --log 128 --data "$WORK" --json "$WORK/result.json" "$@" >"$WORK/bench.log" 2>&1 \
        || die "bench $*: exit code $?"
    grep -q '"agreement": true' "$WORK/result.json" || die "bench $*: no agreement"
    grep -q '"schema": "trireme-bench/1"' "$WORK/result.json" || die "bench $*: not the contract's report"
    grep -q '"commandsPerSecond": 0.0' "$WORK/result.json" && [ "$name" != "one lane" ] && [ "$name" != "only reads" ] \
        && die "bench $*: nothing was executed"
    say "$name: $(grep -m 1 'MB/s' "$WORK/bench.log")"
}

bench "disk, five" --replicas 5
bench "memory, three" --replicas 3 --durability memory
bench "open loop" --rate 20000
bench "light load in memory" --rate 2000 --durability memory
# One allocation for each of the replicas' reports would make 150.
grep -Eq '"allocationsPerThousandCommands": [0-4]?[0-9][.,]' "$WORK/result.json" \
    || die "replicas allocate under a light load: $(grep allocationsPer "$WORK/result.json")"
# Only the benchmark's replicas count. A binary that defined malloc would make every server do so.
! grep -qw malloc <(nm --dynamic --defined-only "$TRIREME") || die "the binary has a malloc of its own"
bench "one lane" --lanes one --durability memory
bench "key-value" --service kv
bench "clients in threads" --clients threads --durability memory
bench "clients in threads, open loop" --clients threads --service kv --rate 5000
bench "clients in tasks" --clients tasks --payload random --durability memory
bench "clients in tasks, open loop" --tasks 64 --service kv --rate 2000 --durability memory
bench "tasks on the executor" --executor --durability memory
bench "many commands in one await" --together 100 --durability memory
bench "many remote commands in one await" --together 100 --clients remote --durability memory
"$TRIREME" bench --seconds 0.2 --warmup 0 --durability memory --json - >"$WORK/result.json" 2>"$WORK/bench.log" || die "--json -: exit code $?"
python3 -m json.tool "$WORK/result.json" >/dev/null || die "--json - prints more than JSON"
for counter in batchesAwaitingCopies isProven; do grep -q "$counter" "$WORK/result.json" || die "the report lacks $counter"; done
bench "orders" --payload orders --durability memory
grep -q '"name": "orders"' "$WORK/result.json" || die "the report does not name the payload"
grep -q '"ratio": [1-9]\.[1-9]' "$WORK/result.json" || die "the report does not have the payload's ratio"
seq -f 'order %g buys 100 ACME at the market' 1 7 100000 >"$WORK/commands.txt"
bench "own commands" --commands "$WORK/commands.txt" --clients threads --durability memory
# The bench fails if the cluster has not seen the sessions.
bench "one session" --sessions 1 --durability memory
bench "many sessions" --sessions 10000 --durability memory
bench "sessions, open loop" --sessions 10 --service kv --reads 50 --rate 5000
reads() {
    bench "$@"
    grep -Eq '"readsPerSecond": [1-9]' "$WORK/result.json" || die "bench $*: no read was answered"
    grep -q '"refused": 0' "$WORK/result.json" || die "bench $*: reads were refused"
}
reads "only reads" --service kv --reads 100 --durability memory
reads "reads and commands, open loop" --reads 50 --rate 20000 --durability memory
reads "reads in threads" --reads 90 --clients threads --durability memory
bench "reads through the log" --service kv --reads 100 --logged-reads --durability memory
bench "sequencer killed" --seconds 2 --kill sequencer@1

# Figures of the contract that are measured, not made up: nothing is lost on loopback, and the kernel is entered.
grep -q '"datagramsLost": 0,' "$WORK/result.json" || die "datagrams were lost on loopback: $(grep datagramsLost "$WORK/result.json")"
grep -Eq '"syscallsPerThousandCommands": [0-9]*[1-9]' "$WORK/result.json" || die "no system calls were counted"

bench "limits" --limits --hgrm "$WORK/result.hgrm"
for key in memoryCopyGigabytesPerSecond checksumGigabytesPerSecond multicastGigabytesPerSecond \
    durableWriteMegabytesPerSecond wakeUpMicroseconds processors; do
    # Once for the machine, and once for its share.
    [ "$(grep -c "\"$key\": [0-9]*\.[0-9]*[1-9]\|\"$key\": [1-9]" "$WORK/result.json")" -ge 2 ] || die "limits: no $key"
done
grep -q '^#\[Max' "$WORK/result.hgrm" || die "limits: no percentile distribution"

bench "sweep" --sweep --seconds 0.2 --durability memory --report "$WORK/report.html"
[ "$(grep -c '"offeredCommandsPerSecond"' "$WORK/result.json")" -ge 10 ] || die "sweep: points are missing"
[ "$(grep -c '<svg' "$WORK/report.html")" = 5 ] || die "sweep: the page lacks charts"

# Ctrl-C leaves nothing behind.
"$TRIREME" bench --seconds 60 --log 128 --data "$WORK" >"$WORK/interrupted.log" 2>&1 &
pid=$!
eventually 30 grep -q 'commands/s   p50' "$WORK/interrupted.log" || die "the bench to be interrupted never began"
kill -INT "$pid"
status=0
wait "$pid" || status=$?
[ "$status" = 130 ] || die "an interrupted bench ended with code $status instead of 130"
[ -z "$(find "$WORK" -name 'trireme-bench-*')" ] || die "an interrupted bench left files behind"
say "interrupted: ended, nothing left"
