#!/usr/bin/env bash
# A short run of `make chaos`, always with the same faults, and whether a read with an old value would be noticed.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
has_namespaces && has_loops && [ -c /dev/net/tun ] || skip_all "root, network namespaces, /dev/net/tun and loop devices"
"$ROOT/Tests/Chaos/run" --seconds 10 --seed "${SEED:-1}"
"$ROOT/Tests/Chaos/run" --replicas 3 --plant-stale-reads
"$ROOT/Tests/Chaos/run" --shards --seconds 8 --seed "${SEED:-1}"
