#!/usr/bin/env bash
# Under load a cluster of one grows to three and five, changes its quorums, and shrinks to three without its founder. Then two voters
# with a key file get a witness, and survive the loss of either one.
# At the default of 500 writes/s a writer rests for 40 ms, so no shorter pause shows. RATE=5000 shows pauses from 4 ms on.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
ADMIN_PORT=$((BASE_PORT + 20))

# found DIRECTORY MEMBERS SETTINGS: writes founding.json there.
found() {
    local id list=
    DIR=$WORK/$1
    mkdir -p "$DIR"
    for id in $(seq 0 $(($2 - 1))); do
        list+="${list:+, }{\"id\": $id, \"address\": \"127.0.0.1\", \"respPort\": $((BASE_PORT + id)), \"adminAddress\": \"127.0.0.1:$((ADMIN_PORT + id))\"}"
    done
    echo "{\"clusterID\": \"$ID\", \"interface\": \"lo\", \"group\": {\"address\": \"239.77.11.1\", \"port\": $GROUP},
        \"allowSingleCopy\": true, \"members\": [$list], $3}" >"$DIR/founding.json"
}
log_of() { echo "$WORK/${DIR##*/}-$1.log"; }
start() { # start REPLICA OPTION...
    launch "${1#new-}" "$(log_of "$1")" "$TRIREME" serve --data "$DIR/$1" "${@:2}"
}
ask() { "$TRIREME" member "${@:2}" --data "$DIR/$1" >"$WORK/member.log" 2>&1; } # ask REPLICA COMMAND...
# A busy machine makes a member look absent for a moment, and every change may be repeated.
change() { eventually 30 ask "$@" || die "member ${*:2}: $(cat "$WORK/member.log")"; }
answered() { grep -q -- "$1" "$WORK/member.log"; }
refuses() { ! ask "${@:2}" --dry-run && answered "$1"; } # refuses TEXT REPLICA COMMAND...
refused() { eventually 20 refuses "$@" || die "member ${*:3} is not refused with \"$1\": $(cat "$WORK/member.log")"; }
has_role() { "$TRIREME" status --ready "$DIR/$1" 2>/dev/null | grep -E "^ +$1 +itself .*[0-9] +$2\$" >/dev/null; }
becomes() { eventually 60 has_role "$@" || die "member $1 does not become a $2: $("$TRIREME" status --ready "$DIR/$1")"; }
# add ASKED MEMBER ROLE: starts the new member with the command that is printed.
add() {
    local options
    change "$1" add --address 127.0.0.1 --role "$3"
    read -r -a options < <(sed -n 's/^ *trireme serve --data DIR //p' "$WORK/member.log")
    [ "${options[*]:0:2}" = "--replica $2" ] || die "member add names no command for member $2: $(cat "$WORK/member.log")"
    start "$2" "${options[@]}"
    becomes "$2" "$3"
}
is_gone() { ! kill -0 "${PIDS[$1]}" 2>/dev/null; }
is_told() {
    eventually 30 is_gone "$1" || die "member $1 runs on after it was removed"
    grep -q "member $1 was removed from the cluster" "$(log_of "$1")" || die "member $1 is not told why it ends"
}
resp() { timeout 10 redis-cli -p $((BASE_PORT + $1)) "${@:2}" 2>/dev/null; }
sets() { [ "$(resp "$1" set "$2" "$2")" = OK ]; }
gets() { [ "$(resp "$1" get "$2")" = "$2" ]; }
orders() { [ "$(counter "$1" isSequencer)" = 1 ]; }
give_order_to() { ask 4 hand-over --to "$1" && orders "$1"; }
client() {
    echo "$*" >&"${WRITES[1]}"
    read -r -t 30 REPLY <&"$answers" || die "the client does not answer"
}
# pause WHAT WRITER: the writer is one whose replica has run all the while.
pause() {
    client gap "$2"
    say "growing: $1; the longest pause of commits was $REPLY ms"
    client mark
}

# An old copy of a founder must not serve alone, not even once the others are out of reach.
found copied 1 '"log": {"segmentMebibytes": 1, "segments": 8}, "encryption": "off"'
start 0 --config "$DIR/founding.json" --format
eventually 60 sets 0 founded || die "the founder takes no write"
kill_it 0
cp -r "$DIR/0" "$DIR/new-0"
start 0 --config "$DIR/founding.json"
add 0 1 voter
copy_ends() {
    start new-0 --config "$DIR/founding.json"
    eventually 30 is_gone 0 || die "an old copy of the founder runs on $1"
    [[ $(tail -n 1 "$(log_of new-0)") == *"old copy"* ]] || die "an old copy is not told why it ends $1"
}
kill_it 0
copy_ends "in its place"
refused "may not know the present members" 1 role 0 voter
rm "$DIR/new-0/outgrown"
start 0 --config "$DIR/founding.json"
change 1 remove 0 --force
eventually 30 is_gone 0 || die "the founder runs on after it was removed"
change 1 add --address 127.0.0.9 --role learner
copy_ends "after its number has gone elsewhere"
kill_it 1
copy_ends "once the others are out of reach"

found growing 1 '"log": {"segmentMebibytes": 4, "segments": 8}, "encryption": "off"'
start 0 --config "$DIR/founding.json" --format
eventually 60 sets 0 founded || die "the founder takes no write"
mapfile -t PORTS < <(seq "$BASE_PORT" $((BASE_PORT + 4)))
coproc WRITES { "$CLIENT" --rate "${RATE:-500}" "${PORTS[@]}" 2>"$WORK/client.log"; }
CLIENT_PID=$WRITES_PID
CHILDREN+=("$CLIENT_PID")
exec {answers}<&"${WRITES[0]}"
refused "last voter" 0 remove 0
client mark

add 0 1 voter
add 1 2 voter
pause "from 1 member to 3" 0
refused "would survive no failure" 0 remove 2
# One member finds its number by itself, and one starts with a file.
change 2 add --address 127.0.0.1
start 3 --join "127.0.0.1:$((ADMIN_PORT + 2))"
becomes 3 voter
change 3 add --address 127.0.0.1
"$TRIREME" member file --data "$DIR/3" >"$DIR/five.json"
start 4 --config "$DIR/five.json" --replica 4 --join
becomes 4 voter
lists_ports() { ask 0 file && answered "\"respPort\": *$((BASE_PORT + 4))" && answered "127.0.0.1:$((ADMIN_PORT + 4))"; }
eventually 20 lists_ports || die "the file in force lacks the ports of a member that joined with a file: $(cat "$WORK/member.log")"
refused "is healthy" 0 replace 4 --address 127.0.0.1
pause "from 3 members to 5" 0
waits_for_all() { [ "$(resp 0 wait 4 5000)" = 4 ]; }
eventually 30 waits_for_all || die "WAIT at the founder does not count the new members"

refused "would survive 1 failure" 2 quorums 4,2,4
change 2 quorums 4,2,4 --force
refused "not majorities" 2 remove 0 --force
change 3 quorums --rules '{"classic": {"atLeast": 4, "weights": [2, 1, 1, 1, 1]}}' --force
change 4 quorums 3,3,4
pause "three changes of the quorums" 0

# The founding file starts the founder of a cluster that has changed.
kill_it 0
start 0 --config "$DIR/founding.json"
becomes 0 voter
eventually 30 give_order_to 0 || die "the founder does not become the sequencer"
client mark
change 2 remove 0
is_told 0
pause "the sequencer, and only founder, was removed" 2
kill_it 1
change 3 remove 1
change 3 remove 1
answered "nothing has to change" || die "a repeated member remove changes something: $(cat "$WORK/member.log")"
pause "a dead member was removed" 2
start 1
is_told 1
# The file that member 2 keeps lists the members 0 to 2. The systemd unit names the founder's.
kill_it 2
start 2 --config "$DIR/founding.json" --replica 2
becomes 2 voter
kill_it 3
eventually 30 sets 2 shrunk || die "members 2 and 4 take no write"
# With a file that has no port for it, member 3 keeps its own, whatever port the file gives member 2.
"$TRIREME" member file --data "$DIR/2" | sed -Ez "s/,\\s*\"respPort\": *$((BASE_PORT + 3))//; s/(\"respPort\": *)$((BASE_PORT + 2))/\\1$((BASE_PORT + 10))/" >"$DIR/three.json"
start 3 --config "$DIR/three.json"
becomes 3 voter
eventually 30 gets 3 shrunk || die "member 3 has another port with the file in force"
# A service manager repeats the first command.
kill_it 4
start 4 --config "$DIR/five.json" --replica 4 --join
becomes 4 voter
! "$TRIREME" status --ready "$DIR/2" | grep -E '^ +[01] ' || die "status shows vacant numbers"

# Learners take the vacant numbers, and with them the ports through which the client verifies.
rm -r "${DIR:?}"/[01]
add 2 0 learner
add 4 1 learner
eventually 20 gets 0 founded || die "a learner serves no read"
eventually 20 sets 1 learnt || die "a learner takes no write"
refused "within the last day" 2 remove 1
refused "name one by its number" 2 remove 127.0.0.1
# A learner passes changes on.
change 0 add --address 127.0.0.9 --role learner
change 0 remove 127.0.0.9
answered "Member 5 was removed" || die "an address names another member: $(cat "$WORK/member.log")"
eventually 20 eval 'ask 1 remove 127.0.0.9 && answered "No member is at"' || die "a removal by address cannot be repeated: $(cat "$WORK/member.log")"
echo verify >&"${WRITES[1]}"
while read -r -t 120 line <&"$answers"; do say "client: $line"; done || true
wait "$CLIENT_PID" || die "acknowledged writes are missing, no order explains what clients saw, or a replica does not answer"

"$TRIREME" backup "$WORK/backup" --data "$DIR/4" >"$WORK/tool.log" 2>&1 || die "backup: $(cat "$WORK/tool.log")"
for id in 0 1 2 3 4; do kill_it "$id"; done
for tool in inspect verify stat; do "$TRIREME" log "$tool" "$DIR/3" >"$WORK/tool.log" 2>&1 || die "log $tool: $(tail -n 3 "$WORK/tool.log")"; done
"$TRIREME" recover "$WORK/recovered" --from "$DIR/3" --accept-loss >"$WORK/tool.log" 2>&1 || die "recover: $(cat "$WORK/tool.log")"
# The printed commands found a new cluster.
(cd "$DIR" && PATH=${TRIREME%/*}:$PATH bash -e <(grep -E '^    (printf|trireme restore) ' "$WORK/tool.log") >/dev/null) || die "recover prints commands that fail"
for id in 0 1 2 3; do start "new-$id" --config "$DIR/new.json" --replica "$id"; done
eventually 60 gets 1 learnt || die "the recovered cluster lacks a write"
for id in 0 1 2 3; do kill "${PIDS[id]}" && wait "${PIDS[id]}"; done
say "growing: learners served, and the directory of an added member founded a new cluster"

"$TRIREME" keygen "$WORK/cluster.key" >/dev/null
found witnessed 2 "\"log\": {\"segmentMebibytes\": 1, \"segments\": 8}, \"partitions\": 2, \"keyFile\": \"$WORK/cluster.key\""
for id in 0 1; do start "$id" --config "$DIR/founding.json" --replica "$id" --format; done
eventually 60 sets 0 founded || die "two founders take no write"
add 0 2 witness
# More than the witness's log holds.
timeout 120 redis-benchmark -p "$BASE_PORT" -t set -d 20000 -n 600 -r 20 -c 4 -q >"$WORK/load.log" 2>&1 || die "the load stalls"
has_snapshot() { [ "$(counter 2 snapshotSlot)" -gt 0 ]; }
eventually 30 has_snapshot || die "the witness has copied no snapshot"
! "$TRIREME" backup "$WORK/none" --data "$DIR/2" >"$WORK/tool.log" 2>&1 || die "a witness gives a backup"
grep -q witness "$WORK/tool.log" || die "backup does not say why: $(cat "$WORK/tool.log")"
for id in 0 1; do
    eventually 30 ask 2 ok-to-stop "$id" || die "voter $id may not be stopped: $(cat "$WORK/member.log")"
    kill_it "$id"
    eventually 30 sets $((1 - id)) "without-$id" || die "a voter and the witness take no write"
    start "$id" --config "$DIR/founding.json" --replica "$id"
    becomes "$id" voter
done
for key in founded without-0 without-1; do eventually 20 gets 1 "$key" || die "the write $key is missing"; done
ask 2 remove 2 --force || die "the witness does not remove itself: $(cat "$WORK/member.log")"
is_told 2
! "$TRIREME" recover --from "$DIR/2" >"$WORK/tool.log" 2>&1 || die "recover takes a witness's directory"
grep -q witness "$WORK/tool.log" || die "recover does not say why: $(cat "$WORK/tool.log")"
say "growing: two voters and a witness survived the loss of either voter"

# A join would close the only directory that can vote.
for id in 0 1; do kill_it "$id"; done
found alone 1 '"log": {"segmentMebibytes": 1, "segments": 8}, "encryption": "off"'
start 0 --config "$DIR/founding.json" --format
eventually 60 sets 0 founded || die "the founder takes no write"
add 0 1 learner
"$TRIREME" member file --data "$DIR/0" >"$DIR/two.json"
kill_it 0
start new-0 --config "$DIR/two.json" --replica 0 --format
eventually 30 grep -q 'too few members with data answer' "$(log_of new-0)" || die "an empty only voter does not wait"
kill_it 0
start 0 --config "$DIR/two.json" --replica 0 --format
eventually 30 sets 0 mounted || die "the only voter does not return with its volume"
say "growing: an only voter whose volume was not mounted did not join its learner"
