#!/usr/bin/env bash
# Two shards lose their quorums for good: one without ranges, and then one with keys. The others go on, and the operator gives both up.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
DIR=$WORK
cd "$WORK"
port() { echo $((BASE_PORT + 20 * $1)); }
ask() { timeout 20 redis-cli -c -p "$(port 0)" "$@" 2>&1 | xargs -d '\n'; }
replies() { [ "$(ask "${@:2}")" = "$1" ]; }
member() { echo "{\"id\": $1, \"address\": \"127.0.0.1\", \"respPort\": $(port "$1")}"; }
# The key b is in shard 0, and a in shard 1.
cat >cluster.json <<END
{"clusterID": "$ID", "interface": "lo", "group": {"port": $GROUP}, "allowSingleCopy": true, "log": {"segmentMebibytes": 2, "segments": 8},
 "members": [$(member 0), $(member 1), $(member 2), $(member 3)],
 "shards": [{"id": 0, "members": [0, 1, 2], "ranges": [0, 8191]}, {"id": 1, "members": [0], "ranges": [8192, 16383]}, {"id": 2, "members": [0, 2, 3], "ranges": []}]}
END
for host in 0 1 2 3; do start $host cluster --format; done
eventually 60 replies OK mset a 1 b 2 || die "no transaction commits"
eventually 60 "$TRIREME" host list --data 0 >/dev/null || die "the hosts found no directory"
refuses 'has its quorum' "$TRIREME" shard remove 2 --accept-loss --data 0

for host in 2 3; do kill_it $host; done
says 'does not answer' "$TRIREME" shard list --data 0
ready 0 || die "a lost shard without ranges keeps its host from being ready"
says 'moved 1 range' "$TRIREME" shard move --ranges 5 --to 1 --data 0
refuses 'shard 2 does not answer' "$TRIREME" shard balance --data 0
says 'with all keys' "$TRIREME" backup copy --data 0
refuses 'the cluster goes on with the change' timeout --preserve-status -s INT 4 "$TRIREME" shard remove 2 --data 0
says '^remove-shard-2: .*accept-loss' "$TRIREME" change list --data 1
refuses 'name one of remove-shard-2' "$TRIREME" change cancel remove-shard-1 --data 1
say "lost-shards: a lost shard without ranges hinders no move and no backup"

kill_it 1
# Host 0 may be the only keeper by now.
"$TRIREME" host recover --data 0 >recover.log 2>&1 || [[ $(cat recover.log) == *'keepers answers'* ]] || die "$(cat recover.log)"
refuses 'shard 0 has ranges and does not answer' "$TRIREME" shard list --data 0
refuses 'shard 2 does not answer either' "$TRIREME" shard remove 0 --accept-loss --data 0
says '8,191 ranges are lost: 0-4,6-8191' "$TRIREME" shard remove 0 2 --accept-loss --data 0
eventually 20 replies 1 incr b && replies 2 incr a || die "the remaining shard does not serve all ranges at the host's respPort"
says 'No change is running' "$TRIREME" change list --data 0
says 'has all 1 shards' "$TRIREME" backup later --data 0
kill_it 0
say "lost-shards: two lost shards are given up"

python3 -B "$ROOT/Tests/EndToEnd/transfers.py" file "$(port 0)" copy/set.json "$GROUP" >restored.json
NEW=$({ "$TRIREME" restore copy --config restored.json --replica 0 --data new 2>&1 || true; } | grep -oE '[0-9a-f]{32}')
sed -i "s/\"clusterID\": \"[0-9a-f]*\"/\"clusterID\": \"$NEW\"/" restored.json
says 'begins with the state' "$TRIREME" restore copy --config restored.json --replica 0 --data new
DATA=new start 0 restored
eventually 60 replies '1 2' mget a b || die "the backup without the lost shard lacks keys"
say "lost-shards: the backup without the lost shard has all keys"
