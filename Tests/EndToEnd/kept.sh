#!/usr/bin/env bash
# What hosts keep beside their shards, in real processes: registers after a start from an old copy, and backups around a shard's removal.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
DIR=$WORK
cd "$WORK"
umask 077
unmount() { chattr -i "$WORK/2/registers" 2>/dev/null || true; }

member() { echo "{\"id\": $1, \"address\": \"127.0.0.1\", \"respPort\": $((BASE_PORT + 10 * $1)), \"clientPort\": $((BASE_PORT + 300 + 10 * $1))}"; }
cat >cluster.json <<END
{"clusterID": "$ID", "interface": "lo", "group": {"port": $GROUP}, "log": {"segmentMebibytes": 2, "segments": 8}, "pollMicroseconds": 0,
 "members": [$(member 0), $(member 1), $(member 2)],
 "shards": [{"id": 0, "members": [0, 1, 2], "ranges": [0, 8191]}, {"id": 1, "members": [0, 1, 2], "ranges": [8192, 16383]}]}
END
# call HOST NAME [TOKEN VALUE]
call() { python3 -B "$ROOT/Tests/EndToEnd/register-client.py" $((BASE_PORT + 300 + 10 * $1)) "${@:2}"; }
shows() { "${@:2}" >said.log 2>&1 && grep -q -- "$1" said.log; }
soon() { eventually 60 shows "$@" || die "${*:2}: no \"$1\" in $(cat said.log)"; }
may_stop() { soon 'go on without' "$TRIREME" member ok-to-stop "$1" --data "$1"; }
leave() { may_stop "$1" && stop "$1"; }

for host in 0 1 2; do start $host cluster --format; done
soon '^found nothing' call 0 leader
token=$(call 0 leader - nobody | awk '{ print $NF }')
leave 0
cp -a 0 copy
start 0 cluster
leave 2
says '^applied east' call 1 leader "$token" east
refuses 'do not stop it yet' "$TRIREME" member ok-to-stop 1 --data 1
soon 'registers: the votes of host 2 do not count' "$TRIREME" status 1
start 2 cluster
leave 0
rm -r 0 && mv copy 0
start 0 cluster
eventually 60 grep -q 'old copy' replica-0.log || die "host 0 does not notice its old copy"
kill_it 0 || true
start 0 cluster
leave 1
says '^found east' call 0 leader "$token" west
start 1 cluster
say "kept: a host with an old copy gives no token twice"

# No replica can notice that this file alone is old. It is written in place, as a volume's snapshot puts it back.
token=$(call 0 lease - nobody | awk '{ print $NF }')
may_stop 2
cp 0/registers copy
leave 2
says '^applied east' call 1 lease "$token" east
start 2 cluster
leave 0
cp copy 0/registers
start 0 cluster
leave 1
says '^found east' call 0 lease "$token" west
says 'is deleted' "$TRIREME" host registers --delete lease --data 0
start 1 cluster
say "kept: neither does one whose replicas notice nothing"

# The old copy starts while the keeper that has missed the change is still down.
token=$(call 0 lease - nobody | awk '{ print $NF }')
leave 2
cp 0/registers copy
says '^applied east' call 1 lease "$token" east
kill_it 0
cp copy 0/registers
start 0 cluster
soon '^found nothing' call 0 other
kill_it 1
start 2 cluster
soon '^found\|^applied' call 0 lease "$token" west
grep -q '^found east' said.log || die "an old copy has not caught up with the keeper that ran: $(cat said.log)"
says 'is deleted' "$TRIREME" host registers --delete lease --data 0
start 1 cluster
say "kept: an old copy takes what the only other keeper has"

# Only the keeper that is down knows the change. A copied file shows that it is one, so its host waits for that keeper.
token=$(call 0 lease - nobody | awk '{ print $NF }')
leave 2
cp 0/registers moved
says '^applied east' call 1 lease "$token" east
kill_it 0
kill_it 1
mv moved 0/registers
start 0 cluster
start 2 cluster
eventually 60 grep -q 'waits until all other keepers run' replica-0.log || die "host 0 does not notice its copied file"
# An ordinary keeper votes after 2 s.
sleep 4
! grep -q '^found\|^applied' <(call 2 lease "$token" west) || die "an old copy has voted without the keeper that knows more"
refuses 'has not voted' timeout 30 "$TRIREME" host add --address 127.0.0.1 --data 2
start 1 cluster
soon '^found east' call 0 lease "$token" west
says 'is deleted' "$TRIREME" host registers --delete lease --data 0
say "kept: a copy votes on neither the registers nor the directory before every keeper has answered"

for host in 0 1 2; do kill_it $host; done
for host in 0 1 2; do cp -a $host moved && rm -r $host && mv moved $host && start $host cluster; done
soon '^found east' call 0 leader "$token" west
say "kept: all hosts move to new disks at once"

# The copy waits for a keeper whose votes never return. The warning's advice ends that.
for lost in emptied dead; do
    for host in 0 1 2; do may_stop $host; done
    kill_it 0
    kill_it 1
    cp 0/registers moved && mv moved 0/registers
    rm -r 1
    : >replica-0.log
    start 0 cluster
    [ $lost = dead ] || start 1 cluster --format
    eventually 60 grep -q 'run trireme host recover at this host' replica-0.log || die "host 0 does not say how to go on"
    refuses 'has not voted' timeout 30 "$TRIREME" host add --address 127.0.0.1 --data 2
    soon 'hosts had' "$TRIREME" host recover --data 0
    soon '^found east' call 0 leader "$token" west
    [ $lost = emptied ] || start 1 cluster --format
done
say "kept: a copy beside a lost keeper goes on after a recovery"

may_stop 1
# The keeper cannot append to its file, nor put a new one in its place.
if chattr +i 2/registers 2>/dev/null; then
    says '^applied' call 0 full - one
    soon 'cannot be written on host 2' "$TRIREME" status 0
    refuses 'votes of host 2 do not count' "$TRIREME" member ok-to-stop 1 --data 1
    says 'cannot be written on host 2' cat replica-2.log
    kill_it 1
    refuses 'make room' call 0 full
    chattr -i 2/registers
    soon '^found one' call 0 full
    start 1 cluster
    says 'is deleted' "$TRIREME" host registers --delete full --data 0
    say "kept: all hosts know of a keeper that cannot write, and it votes again once it can"
else
    skip "a keeper that cannot write" "root, and a file system with chattr"
fi

says '^4.leader$' "$TRIREME" host registers --data 0
refuses 'there is no register "a b"' "$TRIREME" host registers --delete 'a b' --data 0
says 'is deleted' "$TRIREME" host registers --delete leader --data 0
says '^found nothing' call 2 leader
say "kept: an operator lists and deletes registers"

may_stop 1
mkdir parts
says 'Shard 2' "$TRIREME" shard add --data 0
says 'has the state' "$TRIREME" backup parts/shard-0 --shard 0 --data 0
says 'moved' "$TRIREME" shard move --ranges 8192-16383 --to 2 --data 0
says 'hard 1' "$TRIREME" shard remove 1 --data 0
"$TRIREME" member file --data 0 >now.json
back_up() { rm -f "parts/shard-$1" && "$TRIREME" backup "parts/shard-$1" --shard "$1" --data 0 >/dev/null; }
back_up 2
refuses 'shard 0 may be older than the removal of shard 1' "$TRIREME" backup collect parts --config now.json
again() { back_up 0 && back_up 2 && "$TRIREME" backup collect parts --config now.json --accept-skew; }
soon 'is whole' again
say "kept: files from before a shard's removal make no whole set, and later ones do"

for setting in usersFile keyFile; do
    sed "s/\"interface\"/\"$setting\": \"absent\", &/" cluster.json >lacking.json
    refuses 'absent' timeout 60 "$TRIREME" serve --config lacking.json --replica 2 --data new --join
done
say "kept: a host that lacks its users or its keys does not start"
