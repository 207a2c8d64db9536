#!/usr/bin/env bash
# trireme-bench, which `./run bench` builds on a fresh machine: it fetches no SwiftNIO, measures, and refuses what it lacks.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
(cd "$ROOT" && Tools/build "the benchmark" --product trireme-bench --traits Bench --scratch-path .build/bench)
BENCH=("$ROOT/.build/bench/release/trireme-bench" bench --seconds 0.5 --warmup 0.2 --log 128 --data "$WORK")
cd "$WORK"

# A full build leaves a Package.resolved, and SwiftPM fetches all that it lists. A fresh checkout has none.
mkdir fresh
cp "$ROOT/Package.swift" fresh
swift package --package-path fresh --traits Bench resolve >resolve.log 2>&1 || die "the benchmark's packages do not resolve: $(cat resolve.log)"
fetched=$(ls fresh/.build/checkouts)
[[ $fetched == *swift-log* && $fetched != *nio* ]] || die "the benchmark fetches $fetched"
for options in "" "--clients tasks" "--sessions 10 --reads 50" "--compression on --payload orders"; do
    read -ra words <<<"$options"
    says 'agreement: all replicas' "${BENCH[@]}" "${words[@]}"
done
for options in --limits "--service kv" "--clients remote" "--encryption on"; do
    read -ra words <<<"$options"
    refuses "$options needs the whole binary" "${BENCH[@]}" "${words[@]}"
done
refuses 'needs the whole binary' "${BENCH[0]}" bench --cluster file
say "trireme-bench measures, and refuses the options of the whole binary"
