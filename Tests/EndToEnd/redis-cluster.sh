#!/usr/bin/env bash
# A local cluster with shards as Redis Cluster's clients see it: redis-cli -c, redis-benchmark --cluster, and the cluster clients of
# redis-py and valkey-py, each with its defaults, before and after kill -9 of a host. The libraries write while it is killed.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
DIR=$WORK/cluster
HERE=$(dirname "$0")

# Of a host, from the last line that the cluster has printed about it.
pid_of() { awk -v host="$1" '$1 == "host" && $2 == host { pid = $4 } END { print pid }' "$WORK/cluster.log"; }
port_of() { awk -F '[ :-]' -v host="$1" '$1 == "host" && $2 == host { print $7; exit }' "$WORK/cluster.log"; }
ask() { timeout 20 redis-cli -c -p "$@"; }
# The ports of the primaries that the node at this port names.
primaries() { ask "$1" cluster nodes | awk '$3 ~ /master/ { split($2, part, /[:@]/); print part[2] }' | xargs; }
names() { [ "$(primaries "$1")" = "$2" ]; }
# One key in each shard. Commands with a time wait until every member is known to have them.
takes_writes() { for key in b c d a; do [ "$(ask "$1" setex "probe{$key}" 100 1)" = OK ] || return 1; done; }
has_keys() { [ "$(seq 40 | sed 's/^/get cli:/' | ask "$1" | grep -v Redirected | xargs)" = "$(seq 40 | xargs)" ]; }
benchmark() {
    timeout 120 redis-benchmark --cluster -p "$1" -t set,get,incr,hset,mset -n 400 -P 8 -c 8 -r 1000 -q >"$WORK/benchmark.log" 2>&1 \
        || die "redis-benchmark --cluster: exit code $?"
    grep -q 'Cluster has 4 master nodes' "$WORK/benchmark.log" || die "redis-benchmark does not see four shards"
    ! grep -qi 'error\|warn' "$WORK/benchmark.log" || die "redis-benchmark --cluster met an error"
}

start_cluster --shards 4
eventually 10 grep -q 'redis-cli -c -p' "$WORK/cluster.log" || die "the cluster does not say how to reach it"
FIRST=$(port_of 0) SECOND=$(port_of 1)
SPREAD="$FIRST $((FIRST + 5)) $((FIRST + 10)) $((FIRST + 3))"
eventually 30 takes_writes "$FIRST" || die "the shards take no writes"
for port in "$FIRST" $((SECOND + 2)); do
    eventually 20 names "$port" "$SPREAD" || die "the node at $port names the primaries $(primaries "$port"), and not $SPREAD"
done
grep -q 'All 16384 slots covered' <(timeout 20 redis-cli --cluster check "127.0.0.1:$FIRST") || die "redis-cli --cluster check"

seq 40 | sed 's/.*/set cli:& &/' | ask "$FIRST" >/dev/null
has_keys "$SECOND" || die "redis-cli -c does not find its keys"
# Each key is in one shard, and each shard has some.
counts=$(for shard in 0 1 2 3; do ask $((SECOND + shard)) keys 'cli:*' | grep -c cli; done | xargs)
[[ $((${counts// /+})) = 40 && " $counts " != *' 0 '* ]] || die "the shards have $counts of 40 keys"
grep -q '^MOVED 12182 127.0.0.1:' <(redis-cli -p "$FIRST" get foo) || die "a node serves another shard's key"
grep -q '^CROSSSLOT' <(ask "$FIRST" rename foo bar) || die "a RENAME between two shards was not refused"
benchmark "$FIRST"
say "redis-cluster: redis-cli -c and redis-benchmark --cluster use four shards"

# The libraries know only host 0 at first. It is the primary of two shards.
if has_resp_libraries; then
    libraries=$(timeout 100 "$VENV/bin/python" "$HERE/redis-cluster.py" "$FIRST" "$(pid_of 0)" 2>"$WORK/libraries.log") \
        || die "a library fails after: $libraries"
    say "redis-cluster: $libraries"
else
    kill -KILL "$(pid_of 0)"
fi
eventually 20 grep -q 'host 0 (pid' "$WORK/cluster.log" || die "the cluster does not say that host 0 has ended"
eventually 30 takes_writes "$SECOND" || die "the shards take no writes without host 0"
has_keys "$SECOND" || die "redis-cli -c does not find its keys without host 0"
benchmark "$SECOND"

"$TRIREME" cluster --data "$DIR" --restart 0 >/dev/null || die "host 0 was not started again"
eventually 60 names "$SECOND" "$SPREAD" || die "host 0 is back, and the primaries are $(primaries "$SECOND")"
say "redis-cluster: the clients go on without a host, and return to it"

cd "$WORK"
says 'Host 3 has started' "$TRIREME" host add --address 127.0.0.1 --data "$DIR/1"
says 'Shard 4 runs' "$TRIREME" shard add --hosts 1,2,3 --data "$DIR/3"
says 'moved 4,096 ranges' "$TRIREME" shard move --ranges 0-4095 --to 4 --data "$DIR/3"
has_keys "$FIRST" || die "redis-cli -c does not find its keys in a new shard"
say "redis-cluster: the cluster gains a host and a shard"

kill -TERM "$CLUSTER_PID"
wait "$CLUSTER_PID" || die "the cluster ended with exit code $?"
grep -q 'shards is 2, but .* says 4' <("$TRIREME" cluster --data "$DIR" --shards 2 2>&1) || die "another number of shards was not refused"
start_cluster
eventually 30 has_keys "$FIRST" || die "the keys are not there after a restart of the cluster"
say "redis-cluster: the cluster starts again in its directory"
