#!/usr/bin/env bash
# A backup of all shards is of one moment, although a client at another host writes to them in turn. Its pause outlives no backup and no host.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
HERE=$(cd "$(dirname "$0")" && pwd)
export PYTHONPATH=$ROOT/Benchmarks/network
DIR=$WORK
cd "$WORK"
port() { echo $((BASE_PORT + 20 * $1)); }
member() { echo "{\"id\": $1, \"address\": \"127.0.0.1\", \"respPort\": $(port "$1")}"; }
moments() { python3 -B "$HERE/moments.py" "$@"; }
is_set() { [ "$(timeout 20 redis-cli -c -p "$(port "$1")" mset b 0 c 0 a 0 2>&1)" = OK ]; }
cat >cluster.json <<END
{"clusterID": "$ID", "interface": "lo", "group": {"port": $GROUP}, "log": {"segmentMebibytes": 2, "segments": 8},
 "members": [$(member 0), $(member 1), $(member 2)],
 "shards": [{"id": 0, "members": [0, 1, 2], "ranges": [0, 5000]}, {"id": 1, "members": [0, 1, 2], "ranges": [5001, 10000]},
            {"id": 2, "members": [0, 1, 2], "ranges": [10001, 16383]}]}
END
for host in 0 1 2; do start $host cluster --format; done
for host in 0 1 2; do eventually 60 is_set $host || die "host $host takes no writes"; done

python3 -B "$HERE/moments.py" count "$(port 1)" >count.log 2>&1 &
COUNT=$!
CHILDREN+=("$COUNT")
eventually 20 grep -qs counting count.log || die "the client does not count"
for set in 1 2 3; do says 'has all 3 shards' "$TRIREME" backup set-$set --data 0; done
mkdir apart
for shard in 0 1 2; do says 'has the state' "$TRIREME" backup apart/shard-$shard --shard $shard --data 0; done
touch stop
wait "$COUNT" || die "a write has failed during a backup"

for set in 1 2 3; do
    python3 -B "$HERE/transfers.py" file "$(port 5)" set-$set/set.json $((GROUP + 8)) >restored.json
    NEW=$({ "$TRIREME" restore set-$set --config restored.json --replica 0 --data new-$set 2>&1 || true; } | grep -oE '[0-9a-f]{32}')
    sed -i "s/\"clusterID\": \"[0-9a-f]*\"/\"clusterID\": \"$NEW\"/" restored.json
    says 'begins with the state' "$TRIREME" restore set-$set --config restored.json --replica 0 --data new-$set
    "$TRIREME" serve --config restored.json --replica 0 --data new-$set >restored.log 2>&1 &
    CHILDREN+=($!)
    moments check "$(port 5)" || die "backup $set is not of one moment"
    kill -KILL "${CHILDREN[-1]}"
    wait "${CHILDREN[-1]}" 2>/dev/null || true
    unset 'CHILDREN[-1]'
done
says 'the files are of one moment' "$TRIREME" backup verify set-1
say "moments: no backup has a write without the one before it"

refuses 'different moments.*--accept-skew' "$TRIREME" backup collect apart --config cluster.json
[ ! -e apart/set.json ] || die "a refused collect has written its list"
says 'is whole' "$TRIREME" backup collect apart --config cluster.json --accept-skew
says 'may be of different moments' "$TRIREME" backup verify apart
say "moments: files that were made one by one claim no common moment"

moments abandon 0/shard-0 "$(port 1)" || die "a backup that hangs stops the writes, or proves a moment that is over"
moments abandon 0/shard-0 "$(port 1)" "${PIDS[0]}" || die "the death of the backup's host stops the writes"
wait "${PIDS[0]}" 2>/dev/null || true
says 'one moment' "$TRIREME" backup without --data 2
say "moments: a pause ends without its backup, and without its host"
