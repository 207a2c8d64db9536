#!/usr/bin/env bash
# The live page of a local cluster in a browser, while a replica is killed with kill -9 and started again.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
has_browser || skip_all Chromium
DIR=$WORK/cluster
start_cluster
redis-benchmark -p $BASE_PORT -t set -c 4 -P 16 -r 1000 -n 100000000 -q >/dev/null 2>&1 &
CHILDREN+=($!)
# PICTURES=DIR keeps pictures of what the browser saw.
python3 -B "$(dirname "$0")/watching.py" "$TRIREME" "$DIR" "$(sed -n 's|^\(http://.*\)/ shows how they fare$|\1|p' "$WORK/cluster.log")" "${PICTURES:-}" || die "watching: the page shows something else"
say "watching: the page shows a kill -9 as it happens, and the way back"
