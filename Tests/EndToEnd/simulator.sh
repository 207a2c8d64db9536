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
expect 0 "mix resting" "$TRIREME" simulate --mix all --seeds 1
expect 64 "Usage: trireme simulate" "$TRIREME" simulate --seeds 0

mkdir "$WORK/linked" "$WORK/alone"
ln -s "$TRIREME" "$WORK/linked/trireme"
expect 0 "--candidacies" "$WORK/linked/trireme" explore --help
cp "$TRIREME" "$WORK/alone/trireme"
expect 127 "/alone/trireme-simulator is missing" "$WORK/alone/trireme" simulate
expect 0 "Run the engine under simulated" "$WORK/alone/trireme" --help
say "simulate and explore run in trireme-simulator"
