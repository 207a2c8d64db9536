#!/usr/bin/env bash
# The example that keeps its state in RocksDB: its tests, its demonstration, backups with a pool, and a damaged table.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
pkg-config --exists rocksdb || skip_all "librocksdb-dev"
EXAMPLE=$ROOT/Examples/RocksDB
cd "$WORK"
export INSTALLED=${INSTALLED:-$WORK/prefix}
[ -d "$INSTALLED" ] || make -C "$ROOT" --old-file=library install-library PREFIX="$INSTALLED" >install.log 2>&1 || die "rocksdb: the library was not installed"

says "passed its tests" "$("$EXAMPLE/build" "$EXAMPLE/test.cpp" trireme-testing)"
PORT=$((GROUP + 100)) says "replica 2: get colour -> red" "$EXAMPLE/run"
say "the store passes the test kit, and survives the kill of each member"

STORE=$ROOT/.build/rocksdb/main
# cluster ID: writes cluster.json.
cluster() {
    echo "{\"clusterID\": \"$1\", \"interface\": \"lo\", \"operable\": true, \"keyFile\": \"$WORK/keys\", \"group\": {\"address\": \"239.77.11.66\", \"port\": $GROUP},
        \"log\": {\"segmentMebibytes\": 8, \"segments\": 8},
        \"members\": [{\"id\": 0, \"address\": \"127.0.0.1\"}, {\"id\": 1, \"address\": \"127.0.0.1\"}, {\"id\": 2, \"address\": \"127.0.0.1\"}]}" >cluster.json
}
# start DIRECTORY ID [--format]
start() { launch "$2" "$WORK/$2.log" "$STORE" serve cluster.json "$2" "$1/$2" "127.0.0.1:$((BASE_PORT + $2))" "${@:3}"; }
ask() { "$STORE" ask "127.0.0.1:$((BASE_PORT + $1))" "$2"; }
stop() { kill "${PIDS[$1]}" && wait "${PIDS[$1]}"; }
tables() { find "$1" -type f -size +50k; }

"$TRIREME" keygen keys >/dev/null
cluster "$ID"
for id in 0 1 2; do start old $id --format; done
for round in 1 2; do
    says new ask 0 "put key$round $(head -c 60000 /dev/urandom | base64 -w 0)"
    says "has the state" "$TRIREME" backup "backup$round" --data old/1 --key keys --pool pool
    [ "$(tables pool | wc -l)" = $round ] || die "rocksdb: backup $round has not added one table to the pool"
done
says "is whole" "$TRIREME" backup verify backup2 --key keys --pool pool
refuses "keeps its files in a pool" "$TRIREME" backup verify backup2 --key keys
say "a second encrypted backup adds only the new table to its pool"

# The store finds the damage when it reads the value. The engine checks a random file as it starts, and the next one hours later.
# So the damage comes after a start, or the engine might heal it first.
stop 1
start old 1
says new ask 1 "put started yes"
for table in $(tables old/1/state/files); do printf damage | dd of="$table" bs=1 seek=20000 conv=notrunc status=none; done
refuses "does not match its checksum" "$TRIREME" log verify old/1
says replaced ask 0 "put key1 short"
ends_with_error 1 && grep -q 'the state machine has failed: Corruption' 1.log || die "rocksdb: the member with a damaged table has not ended"
start old 1
eventually 60 test ! -e old/1/state/damaged || die "rocksdb: member 1 has not been healed"
says short ask 1 "get key1"
says "whole" "$TRIREME" log verify old/1
say "a damaged table ends its member, and the next start fetches another member's files"

for id in 0 1 2; do stop $id; done
refuses "clusterID" "$TRIREME" restore backup1 --config cluster.json --replica 0 --data new/0 --key keys --pool pool
cluster "$(grep -oE '[0-9a-f]{32}' said.log | tail -n 1)"
for id in 0 1 2; do
    says "begins with the state" "$TRIREME" restore backup1 --config cluster.json --replica $id --data new/$id --key keys --pool pool
    start new $id
done
says replaced ask 2 "put key1 again"
says new ask 2 "put key2 again"
say "a new cluster begins with the first backup"
