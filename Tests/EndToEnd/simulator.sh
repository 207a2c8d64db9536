#!/usr/bin/env bash
# `trireme simulate` and `trireme explore` reach the executable beside trireme, and say so where it is missing.
set -euo pipefail
source "$(dirname "$0")/lib.sh"

# expect CODE TEXT COMMAND...
expect() {
    local code=$1 text=$2 status=0
    shift 2
    "$@" >"$WORK/said.log" 2>&1 || status=$?
    [ "$status" = "$code" ] || die "$* ends with $status, not $code"
    grep -qF -- "$text" "$WORK/said.log" || die "$* does not say \"$text\""
}

expect 0 '"complete": true' "$TRIREME" explore --replicas 1 --json
expect 0 "--crash-points" "$TRIREME" help simulate
# A seed replays exactly, also where each reading of the real clock is a millisecond later than the last.
hashes() { "$@" simulate --mix all --seed 300 --seeds 1 --hashes | grep -E '^300 [0-9a-f]+$'; }
hashes "$TRIREME" >"$WORK/usual" || die "seed 300 fails in some mix"
hashes faketime -m -f '+0 i0.001' "$TRIREME" | diff "$WORK/usual" - || die "a seed depends on the real clock"
[ "$(wc -l <"$WORK/usual")" -ge 15 ] || die "not every mix has printed its hash"
expect 64 "Usage: trireme simulate" "$TRIREME" simulate --seeds 0

mkdir "$WORK/linked" "$WORK/alone"
ln -s "$TRIREME" "$WORK/linked/trireme"
expect 0 "--candidacies" "$WORK/linked/trireme" explore --help
cp "$TRIREME" "$WORK/alone/trireme"
expect 127 "/alone/trireme-simulator is missing" "$WORK/alone/trireme" simulate
expect 0 "Run the engine under simulated" "$WORK/alone/trireme" --help
say "simulate and explore run in trireme-simulator"
