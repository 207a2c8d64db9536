#!/usr/bin/env bash
# The operator's commands against embedded services with the setting `operable`: the example in C, and a typed one in Swift with
# shards and without. `trireme call` and Python speak to the typed one through its schema.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
cd "$WORK"
umask 077
make -C "$ROOT" --old-file=library install-library PREFIX="$WORK/prefix" >install.log 2>&1 || die "operable: the library was not installed"
export LD_LIBRARY_PATH=$WORK/prefix/lib PYTHONPATH=$ROOT/Clients/Python:$ROOT/Tests/Python PYTHONDONTWRITEBYTECODE=1
cc -I prefix/include "$ROOT/Examples/C/counter.c" -L prefix/lib -ltrireme -o counter || die "operable: the example does not build"
TYPED=$ROOT/.build/release/typed-service

certificate ca
certificate server -CA ca.pem -CAkey ca.key -addext basicConstraints=CA:FALSE -addext subjectAltName=IP:127.0.0.1
"$TRIREME" user add users alice --permission administer >alice.secret 2>user.log
"$TRIREME" user add users bob --permission read >bob.secret 2>user.log
ALICE=(--user alice --secret-file alice.secret --authority ca.pem) BOB=(--user bob --secret-file bob.secret --authority ca.pem)
ACCESS=', "usersFile": "users", "tls": {"certificate": "server.pem", "privateKey": "server.key", "authority": "ca.pem"}'

at() { echo "127.0.0.1:$((BASE_PORT + 100 + $1))"; }
port() { echo "127.0.0.1:$((BASE_PORT + 10 * $1))"; }
# cluster NAME SETTINGS: three members.
cluster() {
    local id members=() client
    for id in 0 1 2; do
        client=$([[ $2 != *shards* ]] || echo ", \"clientPort\": $((BASE_PORT + 10 * id))")
        members+=("{\"id\": $id, \"address\": \"127.0.0.1\", \"adminAddress\": \"$(at $id)\"$client}")
    done
    echo "{\"clusterID\": \"$ID\", \"interface\": \"lo\", \"group\": {\"address\": \"239.77.11.1\", \"port\": $GROUP},
        \"log\": {\"segmentMebibytes\": 1, \"segments\": 8}, \"members\": [$(IFS=, && echo "${members[*]}")]$2}" >"$1.json"
}
# start PROGRAM CLUSTER ID [FLAG]
start() { launch "$3" "$2-$3.log" "$1" "$2.json" "$3" "$2-$3" "$(port "$3")" "${@:4}"; }
is_ready() { "$TRIREME" status --ready "$@" >ready.log 2>&1; }
await() { eventually 90 is_ready "$@" || die "$* is not ready: $(cat ready.log)"; }
start_all() {
    for id in 0 1 2; do start "$1" "$2" $id "${@:3}"; done
    for id in 0 1 2; do await "$2-$id"; done
}
kill_all() {
    kill -KILL "${PIDS[@]}"
    wait "${PIDS[@]}" 2>/dev/null || true
    for lock in "$1"-?/{,shard-*/}lock; do [ ! -e "$lock" ] || eventually 60 flock -n "$lock" true; done
}
shows() { "${@:2}" >said.log 2>&1 && grep -q -- "$1" said.log; }
soon() { eventually 60 shows "$@" || die "${*:2}: no \"$1\" in $(cat said.log)"; }
# restore BACKUP CLUSTER SETTINGS
restore() {
    cluster "$2" "$3"
    refuses '"clusterID": ' "$TRIREME" restore "$1" --config "$2.json" --replica 0 --data "$2-0"
    sed -i "s/$ID/$(grep -oE '[0-9a-f]{32}' said.log | tail -n 1)/" "$2.json"
    for id in 0 1 2; do says 'begins with the state' "$TRIREME" restore "$1" --config "$2.json" --replica $id --data "$2-$id"; done
}
# add AMOUNT: prints the total of the counter in C.
add() {
    python3 -c 'import sys, trireme
settings = trireme.Settings(sys.argv[1], user="alice", secret=open("alice.secret").read(), tls=trireme.TLS(authority="ca.pem"))
print(int.from_bytes(trireme.Client(settings).submit(int(sys.argv[2]).to_bytes(8, "little")).value, "little"))' "$(port 0)" "$1"
}

in_c() {
    cluster c "$ACCESS, \"operable\": true"
    start_all ./counter c --format
    says '^5$' add 5
    says 'is ready' "$TRIREME" status --at "$(at 1)" "${BOB[@]}"
    soon 'Any one replica may fail' "$TRIREME" member list --at "$(at 1)" "${BOB[@]}"
    refuses 'lacks the permission administer' "$TRIREME" backup denied --at "$(at 1)" "${BOB[@]}"
    refuses 'nothing was changed' "$TRIREME" member resync --data c-2
    refuses 'is not typed' "$TRIREME" call "$(port 0)" "${ALICE[@]}"
    says 'slot' "$TRIREME" backup local --data c-1
    says 'slot' "$TRIREME" backup remote --at "$(at 2)" "${ALICE[@]}"
    says 'user alice at 127.0.0.1 asked for: backup' cat c-2.log

    soon 'go on without' "$TRIREME" member ok-to-stop 2 --data c-0
    # The replica ends while the command waits for its answer.
    soon 'was removed' "$TRIREME" member remove 2 --data c-2 --force
    ends_with_error 2 || die "operable: a removed member does not end with an error"
    [ ! -e c-2/control ] || die "operable: a replica has left its socket behind"
    says 'Member 2' "$TRIREME" member add --address 127.0.0.1 --at "$(at 0)" "${ALICE[@]}" --force
    grep -q 'Start your service' said.log && ! grep -q 'trireme serve' said.log || die "operable: member add says $(cat said.log)"
    "$TRIREME" member file --data c-0 >grown.json
    refuses 'runs an embedded service' "$TRIREME" serve --config grown.json --replica 2 --data wrong --join --resp-port $((BASE_PORT + 99))
    # Nobody reads this replica's log.
    launch 2 grown-2.log python3 -c 'import os, signal, sys
reader, writer = os.pipe()
os.close(reader), os.dup2(writer, 2), signal.signal(signal.SIGPIPE, signal.SIG_DFL), os.execv(sys.argv[1], sys.argv[1:])' \
        ./counter grown.json 2 grown-2 "$(port 2)" --join
    await grown-2
    soon 'Any one replica may fail' "$TRIREME" member list --data grown-2

    kill_all c
    rm -r c-? grown-2
    restore remote restored "$ACCESS"
    start_all ./counter restored
    says '^6$' add 1
    refuses 'needs operable' "$TRIREME" member list --data restored-0
    kill_all restored
    say "operable: a service in C was backed up, lost a member, got one, and was restored"
}

python_tests() { ADDRESS=$(port 1) timeout 180 python3 -m unittest test_typed 2>unittest.txt || die "operable: $(cat unittest.txt)"; }
call() { "$TRIREME" call "$(port 0),$(port 1)" "$@"; }

typed() {
    cluster typed ', "operable": true'
    start_all "$TYPED" typed --format
    soon '"hash"' call
    says '^{"total": 7}$' call '{"add": {"key": "ada", "amount": 7}}'
    refuses 'Command.add.amount is "many"; a whole number' call '{"add": {"key": "ada", "amount": "many"}}'
    printf '\xef\xbb\xbf{"add": ["ada", 1, "a note"]}\r\n\r\n"nothing"\r\n{"add": 5}\n"nothing"' >lines
    refuses 'line 4: Command.add is 5' call - <lines
    [ "$(head -n 2 said.log | paste -sd' ')" = '{"total": 8} "nothing"' ] || die "operable: the lines gave $(cat said.log)"
    says '^8$' call --query '"ada"'
    python_tests
    says 'slot' "$TRIREME" backup typed.backup --data typed-2
    says 'has loaded typed.backup' "$TRIREME" backup verify typed.backup --data typed-0
    refuses 'could not be restored' "$TRIREME" backup verify local --data typed-0
    says 'keeps version 1' "$TRIREME" upgrade hold --data typed-1
    soon 'holds upgrades' "$TRIREME" status typed-1
    says 'holds nothing back' "$TRIREME" upgrade release --data typed-1
    says 'orders' "$TRIREME" member hand-over --to 2 --data typed-0
    refuses 'set tls and usersFile' "$TRIREME" member list --at "http://$(at 0)"
    refuses 'cannot be written' bash -c '"$@" >/dev/full' - "$TRIREME" call "$(port 0)" --query '"ada"'
    # This service's process outlives its replica.
    soon 'was removed' "$TRIREME" member remove 2 --data typed-0 --force
    soon 'the replica has ended' bash -c '! timeout 20 "$@"' - "$TRIREME" backup late --data typed-2 --allow-stale
    kill_all typed
    say "operable: a typed service took JSON from a shell, and values from Python"
}

SHARDS=', "operable": true, "shards": [{"id": 0, "members": [0, 1, 2], "ranges": [0, 8191]}, {"id": 1, "members": [0, 1, 2], "ranges": [8192, 16383]}]'
with_shards() {
    cluster hosts "$SHARDS"
    start_all "$TYPED" hosts --format
    refuses 'give the request.s key with --key' call '"nothing"'
    soon '^{"total": 7}$' call --key ada '{"add": {"key": "ada", "amount": 7}}'
    says '^7$' call --query --hex --key 616461 '"ada"'
    refuses 'not hexadecimal' call --query --hex --key ada '"ada"'
    refuses "not this request's own" call --key bob '{"add": {"key": "ada", "amount": 7}}'
    soon '^host 2 at 127.0.0.1 runs' "$TRIREME" host list --data hosts-0
    MOVE="$TRIREME shard move --ranges 0-4000 --to 1 --data $WORK/hosts-0" python_tests
    says '0-4000' "$TRIREME" shard list --data hosts-1
    soon 'shard 1 is ready.*0-4000' "$TRIREME" status hosts-0
    says 'directory' "$TRIREME" status hosts-0
    soon 'Any one replica may fail' "$TRIREME" member list --data hosts-0 --shard 1
    says 'has all 2 shards' "$TRIREME" backup set --data hosts-0
    says 'has loaded set/shard-1' "$TRIREME" backup verify set --data hosts-1
    says 'shard 1 keeps version 1' "$TRIREME" upgrade hold --data hosts-1
    kill_all hosts

    restore set secured "$SHARDS$ACCESS"
    start_all "$TYPED" secured
    soon '^7$' call --query --key ada '"ada"' "${BOB[@]}"
    refuses 'permission' call --key '' '"nothing"' "${BOB[@]}"
    refuses 'lacks the permission administer' "$TRIREME" backup denied --at "$(at 1)" "${BOB[@]}"
    refuses 'lacks the permission administer' "$TRIREME" upgrade hold --at "$(at 1)" "${BOB[@]}"
    says 'shard 1 holds nothing back' "$TRIREME" upgrade release --at "$(at 1)" "${ALICE[@]}"
    says 'has all 2 shards' "$TRIREME" backup remote-set --at "$(at 1)" "${ALICE[@]}"
    kill_all secured
    say "operable: embedded hosts moved ranges under Python's clients, and were backed up and restored"
}

lost_shard() {
    cluster apart ', "allowSingleCopy": true, "durability": "memory", "operable": true,
        "shards": [{"id": 0, "members": [0, 1], "ranges": [0, 8191]}, {"id": 1, "members": [2], "ranges": [8192, 16383]}]'
    start_all "$TYPED" apart --format
    timeout 180 python3 "$ROOT/Tests/Python/lost_shard.py" "$(port 0)" "${PIDS[2]}" 2>python.log || die "operable: $(cat python.log)"
    kill_all apart
    say "operable: Python went on with one shard while the other was down"
}

# Only among the slow stages.
changing_shards() {
    cluster changing "$SHARDS, \"allowSingleCopy\": true"
    start_all "$TYPED" changing --format
    timeout 300 python3 "$ROOT/Tests/Python/changing_shards.py" "$(port 0)" "$TRIREME" changing-1 2>python.log || die "operable: $(cat python.log)"
    kill_all changing
    say "operable: Python's clients and a subscription outlived the shards with which they began"
}

[ $# != 0 ] || set -- in_c typed with_shards lost_shard
for part; do "$part"; done
