#!/usr/bin/env bash
# Reads as redis-cli sees them: they are linearizable at every replica, they leave the log alone, and they need a quorum unless the
# connection has sent READMODE LOCAL.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
DIR=$WORK/cluster
mkdir -p "$DIR"

# ask REPLICA [COMMAND]: without a command, one connection sends those of standard input one by one.
ask() { timeout 60 redis-cli -p $((BASE_PORT + $1)) "${@:2}" 2>&1; }
holds() { [ "$(ask "$1" get "$2")" = "$3" ]; }
# Before cluster version 8 reads go through the log.
reads_without_the_log() { holds "$1" probe 1 && [ "$(counter "$1" readsAnswered)" -gt 0 ]; }

file cluster ', "log": {"segmentMebibytes": 4, "segments": 8}, "refuseAfterMilliseconds": 1000'
for i in 0 1 2; do start "$i" cluster --quiet --format; done
for i in 0 1 2; do
    eventually 60 takes_writes "$i" || die "reads: replica $i takes no writes"
    eventually 20 reads_without_the_log "$i" || die "reads: replica $i answers no read without the log"
done

for value in $(seq 30); do
    [ "$(ask $((value % 3)) set key "$value")" = OK ] || die "reads: write $value was not acknowledged"
    holds $(((value + 1) % 3)) key "$value" || die "reads: another replica does not show write $value"
done
say "reads: 30 writes were each read at another replica"

eventually 20 stay_equal || die "reads: the replicas do not come to rest"
# Two things may still reach the log. The service sends a tick of its own, at most once a second. A round that a busy machine delays falls back
# on an empty batch.
begun=$SECONDS commands=$(counter 1 ownCommands) empty=$(counter 1 emptyBatches) slots=$(counter 1 commitIndex)
answered=$(counter 1 readsAnswered)
[ "$(ask 1 -r 2000 get key | grep -cx 30)" = 2000 ] || die "reads: not all of 2,000 GETs have the value"
counted() { [ "$(counter 1 readsAnswered)" = $((answered + 2000)) ]; }
eventually 5 counted || die "reads: readsAnswered went from $answered to $(counter 1 readsAnswered) in 2,000 GETs"
slots=$(($(counter 1 commitIndex) - slots)) empty=$(($(counter 1 emptyBatches) - empty))
commands=$(($(counter 1 ownCommands) - commands)) ticks=$((SECONDS - begun + 1))
cost="slots $slots, empty batches $empty, commands $commands"
((commands <= ticks && empty <= 200 && slots <= empty + 3 * ticks)) || die "reads: 2,000 GETs wrote to the log: $cost"
say "reads: 2,000 GETs did not use the log; meanwhile: $cost"

ask 0 set brief here px 1000 >/dev/null
holds 2 brief here || die "reads: a key has expired before its time"
eventually 10 holds 2 brief "" || die "reads: a key does not expire under reads alone"
holds 1 brief "" || die "reads: a key that has expired is back at another replica"
ask 0 set lasting here ex 100 >/dev/null
first=$(ask 1 ttl lasting)
sleep 1.2
second=$(ask 1 ttl lasting)
((second < first && second > 50)) || die "reads: TTL went from $first to $second in an idle cluster"
say "reads: a key expires under reads alone, and TTL falls in an idle cluster"

# redis-cli shows no replies of a pipeline, so this one is written to the socket at once. A GET leads, and each sees exactly the INCRs before it.
ask 2 set count 0 >/dev/null
exec 3<>"/dev/tcp/127.0.0.1/$((BASE_PORT + 2))"
pipeline=$(for _ in $(seq 200); do printf 'GET count\r\nINCR count\r\n'; done)
printf '%s\n' "$pipeline" >&3
replies=$(timeout 20 head -n 600 <&3 | tr -d '\r' | grep -v '^\$')
exec 3<&-
[ "$replies" = "$(for n in $(seq 200); do printf '%d\n:%d\n' $((n - 1)) "$n"; done)" ] \
    || die "reads: a pipeline is out of order: $(head -n 8 <<<"$replies" | xargs)"
say "reads: a pipeline of 200 GETs and INCRs keeps its order"

# A stopped process would not end on the SIGTERM of the clean-up.
end_children_of() { kill -CONT "$1" 2>/dev/null || true; }
kill -STOP "${PIDS[0]}" "${PIDS[1]}"
answer=$(ask 2 get key)
[[ $answer == TRYAGAIN*"too few of the other members"* ]] || die "reads: a replica without peers answers GET with: $answer"
answer=$(printf 'READMODE LOCAL\nGET key\nREADMODE LINEARIZABLE\nREADONLY\nGET key\n' | ask 2 | xargs)
[[ $answer == "OK 30 OK OK TRYAGAIN"* ]] || die "reads: a local GET, and one after READONLY, without peers are answered with: $answer"
kill -CONT "${PIDS[0]}" "${PIDS[1]}"
eventually 20 holds 2 key 30 || die "reads: the replica does not serve after its peers are back: $(ask 2 get key)"
say "reads: a replica without peers refuses GET, answers it after READMODE LOCAL, and serves again when they are back"
