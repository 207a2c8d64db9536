#!/usr/bin/env bash
# The key-value service as clients see it: replies beside redis-server's, the usual libraries with their defaults, and redis-cli's tools.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
REDIS_PORT=$((BASE_PORT + 9))
DIR=$WORK/cluster
SEED=${SEED:-$RANDOM}
HERE=$(dirname "$0")

ask() { timeout 20 redis-cli -p "$BASE_PORT" "$@"; }
answers() { [ "$(redis-cli -p "$1" ping 2>/dev/null)" = PONG ]; }
# Commands of version 2 wait until every member is known to have it.
takes_new_commands() { [ "$(ask setex probe 10 1)" = OK ]; }

start_cluster
eventually 20 takes_new_commands || die "the cluster takes no SETEX: $(ask setex probe 10 1)"

# Debian's redis-tools has the server under another name. The package redis-server would also start one as a service.
server=$(command -v redis-server || command -v redis-check-rdb) || die "redis-server is missing: install Debian's redis-tools"
ln -s "$server" "$WORK/redis-server"
"$WORK/redis-server" --port "$REDIS_PORT" --bind 127.0.0.1 --save "" --appendonly no >"$WORK/redis.log" 2>&1 &
CHILDREN+=($!)
eventually 20 answers "$REDIS_PORT" || die "redis-server did not start"
answer=$(python3 "$HERE/resp-replies.py" "$BASE_PORT" "$REDIS_PORT" "$SEED" "${COMMANDS:-10000}") || die "$answer"
say "resp, seed $SEED: $answer"

ask flushall >/dev/null
grep -q 'errors: 0, replies: 3000' <(python3 -c 'for i in range(3000): print(f"SET pipe:{i} {i}\r")' | ask --pipe) || die "redis-cli --pipe"
[ "$(ask --scan --pattern 'pipe:*' | sort -u | wc -l)" = 3000 ] || die "redis-cli --scan does not show all keys"
ask hset h a 1 b 2 >/dev/null
grep -q 'Biggest *hash found .*2 fields' <(ask --bigkeys) || die "redis-cli --bigkeys: $(ask --bigkeys)"
{ timeout 2 stdbuf -oL redis-cli -p "$BASE_PORT" --stat -i 0.2 || true; } >"$WORK/stat"
grep -q '^300[0-9] ' "$WORK/stat" || die "redis-cli --stat does not show the number of keys: $(head -n 4 "$WORK/stat")"
grep -q summary <(ask command docs getdel) || die "redis-cli has no help"
[ "$(printf 'SET e 1 PX 300\nGET e\n' | ask | tail -n 1)" = 1 ] && sleep 0.5 && [ -z "$(redis-cli -p $((BASE_PORT + 1)) get e)" ] || die "a key did not expire at another replica"
say "resp: redis-cli --pipe, --scan, --bigkeys and its help"

head -c 16000000 /dev/urandom >"$WORK/large"
takes_large_values() { [ "$(ask -x set large <"$WORK/large")" = OK ]; }
eventually 20 takes_large_values || die "a large SET: $(ask -x set large <"$WORK/large")"
timeout 20 redis-cli -p $((BASE_PORT + 1)) get large >"$WORK/large.read"
cmp -s -n 16000000 "$WORK/large" "$WORK/large.read" || die "another replica has another large value"
grep -q 'exceeds the limit of 16777216 bytes' <(head -c 17000000 /dev/zero | ask -x set large) || die "a value beyond the limit was not refused"
python3 -c 'print("MULTI\r"); [print(f"HSET wide f{i} {i}\r") for i in range(70000)]; print("EXEC\r")' | ask --pipe >"$WORK/wide"
[ "$(redis-cli -p $((BASE_PORT + 2)) hlen wide)" = 70000 ] || die "a large transaction: $(tail -n 3 "$WORK/wide")"
# INFO does not go through the log, so only a timer can remove the key.
ask flushall >/dev/null
ask set brief 1 px 200 >/dev/null
is_empty() { ! grep -q '^db0' <(ask info keyspace); }
eventually 5 is_empty || die "an idle cluster keeps an expired key"
say "resp: a value of 16 MB, a transaction of 70,000 commands, and expiry in an idle cluster"

if has_resp_libraries; then
    libraries=$(timeout 100 "$VENV/bin/python" "$HERE/resp-libraries.py" "$BASE_PORT" 2>"$WORK/libraries.log") \
        || die "resp: a library fails behind: $libraries"
    say "resp: $libraries"
fi
