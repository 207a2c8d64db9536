#!/usr/bin/env bash
# Under transfers, three hosts of the last release without a directory are upgraded one by one. They can go back while `level` holds them, found no directory while
# their files disagree, and then change their shards.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
HERE=$(cd "$(dirname "$0")" && pwd)
use_older f616a8f3
DIR=$WORK
cd "$WORK"
"$OLDER" keygen cluster.key >/dev/null

member() { echo "{\"id\": $1, \"address\": \"127.0.0.$(($1 + 1))\", \"respPort\": $((BASE_PORT + 300)), \"clientPort\": $((BASE_PORT + 350))}"; }
# cluster NAME SETTINGS MORE-HOSTS
cluster() {
    cat >"$1.json" <<END
{"clusterID": "$ID", "interface": "lo", "group": {"port": $GROUP}, "log": {"segmentMebibytes": 2, "segments": 8}, "pollMicroseconds": 0,
 "keyFile": "cluster.key", "allowSingleCopy": true, "members": [$(member 0), $(member 1), $(member 2)$3]$2,
 "shards": [{"id": 0, "members": [0, 1, 2], "ranges": [0, 8191]}, {"id": 1, "members": [2], "ranges": [8192, 16383]}]}
END
}
cluster plain '' ''
cluster held ', "level": 12' ''
cluster other '' ", $(member 3)"
commits() { [ "$(timeout 10 redis-cli -h "127.0.0.$(($1 + 1))" -p $((BASE_PORT + 300)) mset a 1 b 1 2>&1)" = OK ]; }
# replace HOST PROGRAM FILE
replace() {
    stop "$1"
    TRIREME=$2 start "$1" "$3"
    for host in 0 1 2; do eventually 60 commits $host || die "host $host runs no transaction after host $1 has started with $2"; done
}
has_no_directory() { ! "$TRIREME" host list --data 0 >said.log 2>&1 && grep -q "$1" said.log; }

for host in 0 1 2; do TRIREME=$OLDER start $host plain --format; done
eventually 60 commits 0 || die "the older cluster runs no transaction"
launch 9 transfers.log python3 -B "$HERE/transfers.py" run $((BASE_PORT + 300))
says 'moved' "$OLDER" shard move --ranges 0-99 --to 1 --data 0
replace 0 "$TRIREME" held
eventually 20 has_no_directory 'no directory yet' || die "host list says $(cat said.log)"
says 'moved' "$TRIREME" shard move --ranges 100-199 --to 1 --data 0
for host in 1 2; do replace $host "$TRIREME" held; done
eventually 20 has_no_directory 'level holds' || die "host list says $(cat said.log)"
for host in 2 0; do replace $host "$OLDER" plain; done
say "upgrade-shards: hosts that hold the level go back"

replace 1 "$TRIREME" other
for host in 2 0; do replace $host "$TRIREME" plain; done
eventually 20 has_no_directory 'only that of host 1 has host 3' || die "host list says $(cat said.log)"
replace 1 "$TRIREME" plain
says 'Shard 2 runs' "$TRIREME" shard add --data 1
says 'Shard 1 was removed' "$TRIREME" shard remove 1 --data 0
touch stop
wait "${PIDS[9]}" || die "the transfers are wrong"
say "upgrade-shards: the hosts have founded a directory once their files agreed, after $(tail -n 1 transfers.log)"
