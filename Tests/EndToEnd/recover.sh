#!/usr/bin/env bash
# Two of three members are lost under load, with their disks. A new cluster begins with what the third one holds, by the commands that trireme
# recover prints: it has every write that this member had acknowledged, and refuses an old member.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
DIR=$WORK
cd "$WORK"
# As after an installation, the cluster file and its key are in a folder of their own.
file old ', "partitions": 3, "keyFile": "cluster.key", "log": {"segmentMebibytes": 4, "segments": 8}'
mkdir etc
mv old.json etc
"$TRIREME" keygen etc/cluster.key >keygen.log
for id in 0 1 2; do
    : >"old-$id.log"
    launch "$id" "old-$id.log" "$TRIREME" serve --config etc/old.json --replica $id --data old/$id --format
done
answers() { [ "$(redis-cli -p "$1" set probe 1 2>&1)" = OK ]; }
for id in 0 1 2; do eventually 60 answers $((BASE_PORT + id)) || die "the old cluster does not answer"; done
coproc WRITES { "$CLIENT" --patience 1 $((BASE_PORT + 2)) 2>client.log; }
CLIENT_PID=$WRITES_PID
CHILDREN+=("$CLIENT_PID")
exec {answers}<&"${WRITES[0]}" {questions}>&"${WRITES[1]}"
for id in 0 1; do
    redis-benchmark -p $((BASE_PORT + id)) -t set -c 4 -P 16 -r 10000 -n 100000000 -q >/dev/null 2>&1 &
    CHILDREN+=($!)
done
sleep 2
kill -9 "${PIDS[0]}" "${PIDS[1]}"
wait "${PIDS[0]}" "${PIDS[1]}" 2>/dev/null || true
rm -rf old/0
mv old/1 found-again
recover() { "$TRIREME" recover --from old/2 --config etc/old.json "$@" >recover.log 2>&1; }

! recover || die "the directory of a running replica is taken"
grep -q 'a replica runs in it' recover.log || die "a running replica: $(cat recover.log)"
kill -TERM "${PIDS[2]}"
wait "${PIDS[2]}" || true
sum() { find old/2 -type f -exec sha256sum {} + | sort; }
before=$(sum)
recover || die "without --accept-loss: $(cat recover.log)"
grep -q 'May be lost' recover.log || die "it does not say what may be lost: $(cat recover.log)"
! recover rescue || die "a file was named and not written, and that counts as success"
[ ! -e rescue ] || die "a file was written without --accept-loss"
last=$(sed -n '1s/.* up to slot \([0-9]*\).*/\1/p' recover.log)
recover --before-slot "$last" || die "--before-slot: $(cat recover.log)"
grep -q "Left out.* after slot $((last - 1))\." recover.log || die "--before-slot $last leaves out something else: $(cat recover.log)"
recover rescue --accept-loss || die "$(cat recover.log)"
[ "$before" = "$(sum)" ] || die "the directory was changed"
say "recover: $(head -n 1 recover.log | sed 's/.* up to/the third member was read up to/')"

# What it printed, typed.
trireme() {
    [ "$1" = serve ] || { "$TRIREME" "$@" >>restore.log 2>&1 && return || die "trireme $*: $(tail -n 1 restore.log)"; }
    "$TRIREME" "$@" >>new.log 2>&1 &
    PIDS[$5]=$!
    CHILDREN+=($!)
}
grep '^    ' recover.log >commands
[ "$(wc -l <commands)" = 7 ] || die "not seven commands: $(cat commands)"
source ./commands
for id in 0 1 2; do eventually 30 answers $((BASE_PORT + id)) || die "member $id of the new cluster does not answer"; done
echo verify >&"$questions"
while read -r -t 60 line <&"$answers"; do say "recover: client: $line"; done || true
wait "$CLIENT_PID" || die "the new cluster lacks writes that the third member had acknowledged"

# The disk of an old member is found. Neither the new file nor the old one makes it a member of the new cluster.
kill -TERM "${PIDS[1]}"
wait "${PIDS[1]}" || true
! "$TRIREME" serve --config new.json --replica 1 --data found-again >stranger.log 2>&1 || die "an old member starts with the new file"
grep -q 'belongs to cluster' stranger.log || die "an old member with the new file: $(cat stranger.log)"
"$TRIREME" serve --config etc/old.json --replica 1 --data found-again >stranger.log 2>&1 &
CHILDREN+=($!)
refused() { [ "$("$TRIREME" status --json old/new-0 | sed -n 's/^ *"droppedCluster": \([0-9]*\),*/\1/p')" -gt 0 ]; }
eventually 30 refused || die "the new cluster takes an old member's datagrams"
! "$TRIREME" status --ready found-again >/dev/null || die "an old member is ready beside the new cluster"
say "recover: an old member stays a stranger"

# A cluster with users and without TLS has got a learner. The operator recovers in a folder that does not last.
mkdir -p small/away
cd small
"$TRIREME" user add users alice --permission administer >alice.secret 2>user.log
echo "{\"clusterID\": \"$ID\", \"interface\": \"lo\", \"dissemination\": \"unicast\", \"group\": {\"port\": $((GROUP + 100))},
    \"log\": {\"segmentMebibytes\": 4, \"segments\": 8}, \"allowSingleCopy\": true, \"usersFile\": \"users\", \"feeds\": {\"commandBytes\": 65536},
    \"members\": [{\"id\": 0, \"address\": \"127.0.0.1\", \"adminAddress\": \"127.0.0.1:$((BASE_PORT + 10))\"}]}" >first.json
is_ready() { "$TRIREME" status --ready "$1" >/dev/null 2>&1; }
launch 3 voter.log "$TRIREME" serve --config first.json --replica 0 --data voter --format --resp-port $((BASE_PORT + 20))
eventually 60 is_ready voter || die "the small cluster does not start"
says 'trireme member file' "$TRIREME" member add --data voter --address 127.0.0.1 --role learner --force
"$TRIREME" member file --data voter >cluster.json
launch 4 learner.log "$TRIREME" serve --data learner --replica 1 --config cluster.json --join --resp-port $((BASE_PORT + 21))
eventually 60 is_ready learner || die "the learner cannot join as member add says"
kill -TERM "${PIDS[3]}" "${PIDS[4]}"
wait "${PIDS[3]}" "${PIDS[4]}" || true
cd away
says 'makes each learner a voter' "$TRIREME" recover rescue --from ../voter --config ../cluster.json --accept-loss
grep -q '"commandBytes": *65536' said.log || die "feeds is lost on the way: $(cat said.log)"
says "\"$(dirname "$(pwd -P)")/users\"" "$TRIREME" recover again --from ../voter --config ../first.json --accept-loss
say "recover: it says which roles change, and keeps the settings and the paths"
