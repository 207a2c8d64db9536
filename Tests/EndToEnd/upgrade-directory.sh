#!/usr/bin/env bash
# Three hosts with a directory are upgraded one by one. In each mix both releases propose changes, and change a register.
#   upgrade-directory.sh [PROGRAM|COMMIT]
set -euo pipefail
source "$(dirname "$0")/lib.sh"
use_older "$@"
DIR=$WORK
cd "$WORK"

member() { echo "{\"id\": $1, \"address\": \"127.0.0.1\", \"respPort\": $((BASE_PORT + 10 * $1)), \"clientPort\": $((BASE_PORT + 300 + 20 * $1))}"; }
echo "{\"clusterID\": \"$ID\", \"interface\": \"lo\", \"group\": {\"port\": $GROUP}, \"log\": {\"segmentMebibytes\": 2, \"segments\": 8},
    \"members\": [$(member 0), $(member 1), $(member 2)], \"shards\": [{\"id\": 0, \"members\": [0, 1, 2], \"ranges\": [0, 16383]}]}" >hosts.json
call() { python3 -B "$ROOT/Tests/EndToEnd/register-client.py" $((BASE_PORT + 300)) "$@"; }
all_run() { [ "$("$TRIREME" host list --data "$1" 2>/dev/null | grep -c ' runs, with')" = 3 ]; }
replace() {
    stop "$1"
    start "$1" hosts
    eventually 60 all_run "$1" || die "host $1 has no directory after its upgrade"
}

for host in 0 1 2; do TRIREME=$OLDER start $host hosts --format; done
eventually 60 all_run 0 || die "the older hosts found no directory"
for host in 0 1; do
    replace $host
    says "Shard $((host + 1)) runs" "$TRIREME" shard add --data $host
    says "Shard $((host + 1)) was removed" "$OLDER" shard remove $((host + 1)) --data 2
done
says '^applied one' call lease - one
replace 2
say "upgrade-directory: both releases have changed the directory and a register together"
