#!/usr/bin/env bash
# A short run of `make chaos`, always with the same faults, and whether a read with an old value would be noticed.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
if [ "$(id -u)" != 0 ] || ! [ -c /dev/net/tun ] || ! [ -e /dev/loop-control ]; then
    say "chaos: left out, it needs root, /dev/net/tun and loop devices"
    exit 0
fi
"$ROOT/Tests/Chaos/run" --seconds 10 --seed "${SEED:-1}"
"$ROOT/Tests/Chaos/run" --replicas 3 --plant-stale-reads
"$ROOT/Tests/Chaos/run" --shards --seconds 8 --seed "${SEED:-1}"
