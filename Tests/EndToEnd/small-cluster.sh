#!/usr/bin/env bash
# Replica processes of the small benchmark agree: on disk, in memory, and after a kill. A terminal gets the short report.
#   Tests/EndToEnd/small-cluster.sh PATH/trireme-bench
set -euo pipefail
source "$(dirname "$0")/lib.sh"
BENCH=("$1" bench --warmup 0.2 --log 128 --data "$WORK")

# agrees short|whole COMMAND…
agrees() {
    "${@:2}" >"$WORK/bench.log" 2>&1 || die "${*:2}: exit code $?"
    local report detail
    report=$(<"$WORK/bench.log")
    [[ $report == *'agreement: all'* && $report =~ [1-9][0-9,]*\ commands/s,\  ]] || die "${*:2}: the replicas differ, or have executed nothing"
    for detail in ' info trireme' 'busy turns/s'; do
        [[ $1 == whole && $report == *"$detail"* || $1 == short && $report != *"$detail"* ]] || die "${*:2}: the $1 report is wrong about '$detail'"
    done
}
agrees short on_terminal "${BENCH[@]}" --seconds 0.5
agrees whole on_terminal "${BENCH[@]}" --seconds 0.5 --replicas 5 --durability memory --verbose
agrees whole "${BENCH[@]}" --seconds 2 --kill sequencer@1
say "three replicas on disk and five in memory agree, also after the sequencer is killed"
