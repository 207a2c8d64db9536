#!/usr/bin/env bash
# Transactions and moves of the key-value service, on two hosts that gain a third with a new shard: `trireme shard`, an interrupted balance,
# a backup under transfers and moves, and Redis Cluster's clients while their keys move.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
HERE=$(cd "$(dirname "$0")" && pwd)
DIR=$WORK
cd "$WORK"
port() { echo $((BASE_PORT + 20 * $1 + $2)); }
ask() { timeout 20 redis-cli -c -p "$@" 2>&1; }
member() { echo "{\"id\": $1, \"address\": \"127.0.0.1\", \"respPort\": $(port "$1" 0), \"clientPort\": $(port "$1" 10)}"; }
has_keys() { [ "$(ask "$1" mget key:{1..300} | xargs)" = "$(seq 300 | xargs)" ]; }
is_set() { [ "$(ask "$@")" = OK ]; }
counts() { "$TRIREME" shard list --data 0 | awk '{ for (i = 1; i < NF; i++) if ($i == "has") print $(i + 1) }' | xargs; }

cat >cluster.json <<END
{"clusterID": "$ID", "interface": "lo", "group": {"port": $GROUP}, "allowSingleCopy": true, "log": {"segmentMebibytes": 4, "segments": 12},
 "members": [$(member 0), $(member 1), $(member 2)],
 "shards": [{"id": 0, "members": [0, 1], "ranges": [0, 8191]}, {"id": 1, "members": [0, 1], "ranges": [8192, 16383]}]}
END
for host in 0 1; do start $host cluster --format; done
read -ra PAIRS <<<"$(seq 300 | sed 's/.*/key:& &/' | xargs)"
eventually 60 is_set "$(port 0 0)" mset "${PAIRS[@]}" || die "MSET over two shards fails"
has_keys "$(port 1 1)" || die "MGET over two shards does not find the keys"
replies=$(printf '%s\n' 'watch foo' 'watch bar' 'strlen foo' 'exists foo a' multi 'incr foo' 'incrby bar 5' exec 'rename foo bar' 'del foo bar' | redis-cli -p "$(port 0 0)" | xargs -d '\n')
[[ $replies == 'OK OK 0 0 OK QUEUED QUEUED 1 5 CROSSSLOT '*' 2' ]] || die "MULTI over two shards: $replies"
say "moves: MSET, MGET, DEL and MULTI span two shards"

says 'has the new shard 2' "$TRIREME" shard add --config cluster.json --hosts 0,2 --output next.json
mv next.json cluster.json
refuses 'is not a new one' "$TRIREME" shard reload --found 1 --data 0
says 'knows shards 0, 1, 2' "$TRIREME" shard reload --found 2 --data 0
start 2 cluster --found 2
eventually 60 ready 2 || die "the new host is not ready"
eventually 20 "$TRIREME" shard move --ranges 0 --to 2 --data 0 >/dev/null || die "no range moves to the new shard"
# Host 1 has not read the file again.
knows_shard() { grep -q '^shard 2 is on hosts 0, 2' <("$TRIREME" status 1); }
eventually 20 knows_shard || die "the directory does not bring the new shard to host 1"
says '2,730 ranges would go from shard 0 to shard 2' "$TRIREME" shard balance --dry-run --data 1
[ "$(counts)" = '8,191 8,192 1' ] || die "a dry run has moved ranges: $(counts)"
refuses 'names no ranges' "$TRIREME" shard move --ranges 9-1 --to 2 --data 1
refuses 'there is no shard 7' "$TRIREME" shard move --ranges 1 --to 7 --data 1

# The host that moves the ranges is killed meanwhile.
"$TRIREME" shard balance --data 1 >balance.log 2>&1 &
BALANCE=$!
eventually 20 grep -q 'from shard 0' balance.log
kill -KILL "${PIDS[1]}"
wait "$BALANCE" "${PIDS[1]}" 2>/dev/null || true
start 1 cluster
eventually 60 "$TRIREME" shard balance --data 2 >/dev/null 2>&1 || die "the balance does not go on"
[ "$(counts)" = '5,461 5,462 5,461' ] || [ "$(counts)" = '5,462 5,461 5,461' ] || die "the shards have $(counts) ranges"
has_keys "$(port 2 2)" || die "keys are lost after the balance"
[ $(($(for shard in 0 1 2; do ask "$(port 0 $shard)" dbsize; done | paste -sd+))) = 300 ] || die "a key is in two shards"
grep -q 'All 16384 slots covered' <(timeout 20 redis-cli --cluster check "127.0.0.1:$(port 1 0)") || die "redis-cli --cluster check"
says 'ranges 0-0,' "$TRIREME" status 2
[ "$("$TRIREME" shard list --data 0 | awk '$1 == "size:" { sum += $2 } END { print sum }')" = 300 ] || die "shard list does not count the keys"
say "moves: a new shard gets its share, although the mover's host is killed"

# The keys {bar}… are in range 5061.
"$TRIREME" shard move --ranges 5061 --to 0 --data 0 >/dev/null
SESSION=$(ask "$(port 0 0)" session.open 60000)
once() { ask "$(port 0 "$1")" session.run "$SESSION" "$2" 0 incr '{bar}once'; }
[ "$(once 0 0)" = 1 ] || die "a session's command fails"
"$TRIREME" shard move --ranges 5061 --to 1 --data 0 >/dev/null
[ "$(once 1 0) $(once 1 1) $(once 0 1)" = '1 2 2' ] || die "a session's retry fails at the new owner"
[ "$(ask "$(port 0 1)" cluster getkeysinslot 5061 9) $(ask "$(port 0 0)" cluster countkeysinslot 5061)" = '{bar}once 0' ] || die "the keys of a slot are wrong"
say "moves: a session follows its key"

# Files of single shards, with a move and a transaction between them.
mkdir apart
"$TRIREME" shard move --ranges 3300 --to 0 --data 0 >/dev/null
"$TRIREME" backup apart/shard-0 --shard 0 --data 0 >/dev/null
is_set "$(port 0 0)" mset bar 0 '{b}' 0 || die "MSET over two shards fails"
"$TRIREME" shard move --ranges 5061 --to 0 --data 0 >/dev/null
for shard in 1 2; do "$TRIREME" backup apart/shard-$shard --shard $shard --data 0 >/dev/null; done
refuses 'no file has the ranges 5061, and the files of shards 0 and 1 have half of a transaction' "$TRIREME" backup collect apart --config cluster.json
says 'has all 3 shards' "$TRIREME" backup collect apart --config cluster.json --accept-loss 5061 --accept-torn
refuses 'accept-loss 5061 --accept-torn' "$TRIREME" backup verify apart --accept-torn
say "moves: files that do not fit together are refused"

# Until the file `stop` is there, the ranges go round, and transfers keep the sum of two keys at 0.
(while ! [ -e stop ]; do for shard in 1 2 0; do "$TRIREME" shard move --ranges 0-8191 --to $shard --data 0 || true; done; done) >circle.log 2>&1 &
CIRCLE=$!
(while ! [ -e stop ]; do printf 'multi\nincr foo\ndecr bar\nexec\n%.0s' {1..20} | redis-cli -p "$(port 1 1)" || true; done) >/dev/null 2>&1 &
TRANSFERS=$!
CHILDREN+=("$CIRCLE" "$TRANSFERS")
eventually 30 grep -q '^moved' circle.log || die "no move finishes under transfers"
says 'has all 3 shards' "$TRIREME" backup copy --data 0
if has_resp_libraries; then
    timeout 100 "$VENV/bin/python" "$HERE/redis-moves.py" "$(port 0 0)" >libraries.log 2>&1 || die "a library fails while keys move"
fi
touch stop
wait "$CIRCLE" "$TRANSFERS"
for host in 0 1 2; do kill_it $host; done
rm -r 0 1 2

NEW=$({ "$TRIREME" restore copy --config cluster.json --replica 0 --data 0 2>&1 || true; } | grep -oE '[0-9a-f]{32}')
sed -i "s/$ID/$NEW/" cluster.json
for host in 0 1 2; do "$TRIREME" restore copy --config cluster.json --replica $host --data $host >/dev/null; done
for host in 0 1 2; do start $host cluster; done
eventually 60 has_keys "$(port 1 0)" || die "the restored cluster lacks keys"
sum_is_kept() { ask "$(port 0 0)" mget foo bar | xargs | awk '{ exit !($1 ~ /^[1-9]/ && $1 + $2 == 0) }'; }
eventually 20 sum_is_kept || die "the backup has half of a transfer"
eventually 30 "$TRIREME" shard balance --empty 2 --data 0 >/dev/null || die "the restored cluster moves no ranges"
has_keys "$(port 1 0)" || die "keys are lost in the restored cluster"
say "moves: a backup under transfers and moves has each wholly"

for host in 0 1 2; do kill_it $host; done
rm -r 0 1 2
restore() { "$TRIREME" restore apart --config cluster.json --replica "$1" --data "$1" --accept-loss 5061 --accept-torn; }
sed -i "s/$NEW/$({ restore 0 2>&1 || true; } | grep -oE '[0-9a-f]{32}')/" cluster.json
for host in 0 1 2; do restore $host >/dev/null 2>&1 && start $host cluster; done
eventually 60 is_set "$(port 0 0)" mset '{b}' 1 a 1 || die "the cluster with a lost range takes no writes"
refuses 'in two shards or in none' "$TRIREME" shard list --data 0
eventually 30 "$TRIREME" shard move --ranges 5061 --to 1 --accept-loss --data 0 >/dev/null || die "the lost range gets no owner"
eventually 20 is_set "$(port 0 0)" set bar 1 || die "the lost range takes no writes"
says 'shard 2' "$TRIREME" shard list --data 1
say "moves: a range whose loss was accepted gets an owner again"
