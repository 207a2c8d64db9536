#!/usr/bin/env bash
# Real sockets over a switch that loses, doubles and reorders frames, for each receiver by itself: a tenth, then half of them. Every
# command is answered, the replicas agree, and something was sent again.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
has_namespaces && [ -c /dev/net/tun ] || skip_all "root, network namespaces and /dev/net/tun"
SEED=${SEED:-$RANDOM}

# under LOSS SECONDS: a batch is one frame here. Were it fifteen fragments, at half loss one in 30,000 would arrive.
under() {
    "$ROOT/Benchmarks/network/run" --delay 0.1 --loss "$1" --duplicate 10 --reorder 10 --faults-seed "$SEED" --mtu 9000 --batch-bytes 8192 \
        --seconds "$2" --warmup 1 --log 128 --data "$WORK" --json "$WORK/result.json" >"$WORK/faults.log" 2>&1 &
    wait $! || die "faults, loss $1 %, seed $SEED: exit code $?"
    grep -q '"agreement": true' "$WORK/result.json" || die "faults, loss $1 %, seed $SEED: the replicas differ"
    local commands repaired
    commands=$(sed -n '/"throughput"/,$s/.*"commandsPerSecond": \([0-9]*\).*/\1/p' "$WORK/result.json" | head -n 1)
    repaired=$(sed -n 's/.*"repairedBytes": \([0-9]*\).*/\1/p' "$WORK/result.json")
    [ "${commands:-0}" -gt 0 ] || die "faults, loss $1 %, seed $SEED: nothing was answered"
    [ "${repaired:-0}" -gt 0 ] || die "faults, loss $1 %, seed $SEED: nothing was repaired"
    say "faults, loss $1 %: $commands commands/s, $repaired bytes sent again; $(grep '^on purpose' "$WORK/faults.log")"
}
under 10 3
# Where half of all datagrams are lost, nothing is answered for up to 3 s at times.
under 50 10
