#!/usr/bin/env bash
# Three shards on four hosts, as an operator sees them: status, metrics and page, a full disk, a lost disk, changes of members, a backup of
# all shards, and a new cluster that begins with it. The full disk needs root.
set -euo pipefail
# Mounts end with this test.
if [ -z "${OWN_MOUNTS:-}" ] && unshare --mount true 2>/dev/null; then OWN_MOUNTS=yes exec unshare --mount --propagation private "$0" "$@"; fi
source "$(dirname "$0")/lib.sh"
cd "$WORK"
umask 077
unmount() { ! mountpoint -q "$WORK/small" || umount -l "$WORK/small"; }
mkdir small
[ -z "${OWN_MOUNTS:-}" ] || mount -t tmpfs -o size=96m none small

certificate ca
certificate server -CA ca.pem -CAkey ca.key -addext basicConstraints=CA:FALSE -addext subjectAltName=IP:127.0.0.1,IP:127.0.0.5
"$TRIREME" user add users alice --permission administer >alice.secret 2>user.log
LOGIN=(--user alice --secret-file alice.secret --authority ca.pem)

at() { echo "127.0.0.1:$((BASE_PORT + 100 + $1))"; }
# cluster NAME DISKS SETTINGS: each host has its second disk in DISKS.
cluster() {
    local host hosts=()
    for host in 0 1 2 3; do
        mkdir -p "$1-$host" "$2/$1-$host"
        hosts+=("{\"id\": $host, \"address\": \"127.0.0.1\", \"respPort\": $((BASE_PORT + 10 * host)), \"adminAddress\": \"$(at $host)\",
            \"disks\": [\"$WORK/$1-$host\", \"$WORK/$2/$1-$host\"]}")
    done
    cat >"$1.json" <<END
{"clusterID": "$ID", "interface": "lo", "group": {"address": "239.77.11.1", "port": $GROUP}, "allowMemoryFileSystem": true,
 "log": {"segmentMebibytes": 1, "segments": 8}, "members": [$(IFS=, && echo "${hosts[*]}")]$3,
 "shards": [{"id": 0, "members": [0, 1, 2], "ranges": [0, 5460], "disk": 0}, {"id": 1, "members": [0, 1, 2], "ranges": [5461, 10922], "disk": 1},
            {"id": 2, "members": [1, 2, 3], "ranges": [10923, 16383], "disk": 0}]}
END
}
# start CLUSTER HOST FLAGS...
start() {
    : >"host-$2.log"
    launch "$2" "host-$2.log" "$TRIREME" serve --config "$1.json" --replica "$2" --data "$1-$2" "${@:3}"
}
is_ready() { "$TRIREME" status --ready "$@" >ready.log 2>&1; }
await() { eventually 90 is_ready "$@" || die "$* is not ready: $(cat ready.log)"; }
get() { curl -s --noproxy '*' --cacert ca.pem "https://$(at "$1")$2" "${@:3}" -K - <<<"user = alice:$(<alice.secret)"; }
# resp HOST SHARD WORDS...
resp() { REDISCLI_AUTH=$(<alice.secret) timeout 10 redis-cli -p $((BASE_PORT + 10 * $1 + $2)) --tls --cacert ca.pem --user alice "${@:3}"; }
shows() { "${@:2}" >said.log 2>&1 && grep -q -- "$1" said.log; }
soon() { eventually 60 shows "$@" || die "${*:2}: no \"$1\" in $(cat said.log)"; }
# One key of each shard.
KEYS=(b c a)

cluster old small ', "usersFile": "users", "tls": {"certificate": "server.pem", "privateKey": "server.key", "authority": "ca.pem"}'
for host in 0 1 2 3; do start old $host --format; done
for host in 0 1 2 3; do await old-$host; done
says '^host 1 pid [0-9]* shards 0, 1, 2$' cat host-1.log
for shard in 0 1; do soon OK resp 1 $shard set "${KEYS[shard]}" "value $shard"; done
refuses 'no host gives shard 2 .*no backup was written' "$TRIREME" backup early --data old-0 --authority ca.pem
! compgen -G 'early*' >/dev/null || die "a backup that failed has left files"
# One shard has never had a command.
says 'has all 3 shards' "$TRIREME" backup early --at "$(at 3)" "${LOGIN[@]}"
soon OK resp 1 2 set a "value 2"

says '^shard 2 is on hosts 1, 2, 3' "$TRIREME" status old-0
[ "$(head -n 3 said.log | cut -d' ' -f1-4 | paste -sd,)" = "shard 0 is ready:,shard 1 is ready:,shard 2 is on" ] || die "status begins with $(cat said.log)"
says '^shard 1 is ready' "$TRIREME" status --at "$(at 0)" "${LOGIN[@]}"
says '"state": "elsewhere"' "$TRIREME" status old-0 --json
says '^executedCommands' "$TRIREME" status old-0 --shard 1
says '^executedCommands' "$TRIREME" status --at "$(at 0)" "${LOGIN[@]}" --shard 1
says 'commands/s' grep -m 1 '^shard 1 .*commands/s' <(timeout 60 "$TRIREME" status old-0 --watch)
refuses 'is on hosts 1, 2, 3: ask there' "$TRIREME" status --at "$(at 0)" "${LOGIN[@]}" --shard 2
refuses 'has shards 0, 1: name one with --shard' "$TRIREME" member list --data old-0
refuses 'has shards 0, 1: name one with --shard' "$TRIREME" log stat old-0
says '^ *2  *1, 2, 3' "$TRIREME" quorums old.json
says 'Q1' "$TRIREME" quorums old.json --shard 2
says 'shard-1' "$TRIREME" log stat old-0 --shard 1
soon 'Any one replica may fail' "$TRIREME" member list --at "$(at 3)" "${LOGIN[@]}" --shard 2
says '^trireme_ready{shard="1"} 1' get 0 /metrics
[ -z "$(grep '^# TYPE' said.log | sort | uniq -d)" ] || die "/metrics has a family twice"
[ "$(get 0 /shards/1/cluster | grep -c '"isReady": true')" = 3 ] || die "a shard's page does not reach its other members"
kill -HUP "${PIDS[0]}"
soon 'SIGHUP: the files were read again' cat host-0.log

if [ -n "${OWN_MOUNTS:-}" ]; then
    cat /dev/zero >small/filler 2>/dev/null || true
    head -c 50000 /dev/urandom >value
    fills() {
        resp 0 1 -r 20 -x set "{c}$RANDOM" <value >/dev/null 2>&1 || true
        shows '^shard 1 is not ready.*disk is full' "$TRIREME" status old-0
    }
    eventually 120 fills || die "a full disk is not shown: $(cat said.log)"
    says OK resp 0 0 set b "value 0"
    says '^ok' get 0 /healthz -f
    says '^shard 1 .*disk is full' get 0 /readyz
    says '^ready' get 0 /shards/0/readyz -f
    rm small/filler
    for host in 0 1 2; do await old-$host; done
    say "shards: one shard's disk was full, and the others served"
else
    skip "a full disk" "the right to mount"
fi

soon 'go on without' "$TRIREME" member ok-to-stop 0 --data old-0
stop 0
refuses 'shard 0 (member 0 is host 0, .*do not stop it yet' "$TRIREME" member ok-to-stop 1 --data old-1
rm -r small/old-0/shard-1
start old 0 --format
await old-0 --shard 0
soon '^shard 1 does not run: .*start it once with --join' "$TRIREME" status old-0
says 'shard 1 cannot start' cat host-0.log
says '^trireme_shard_running{shard="1"} 0' get 0 /metrics
says '^shard 1 does not run' get 0 /healthz -f
refuses '' get 0 /shards/1/healthz -f -S
[ ! -e small/old-0/shard-1 ] || die "a lost shard was formatted"
says '^shard 1 is' "$TRIREME" member start --shard 1 --join --data old-0
await old-0
says 'value 1' resp 0 1 get c
say "shards: a host that lost one disk served its other shard, and joined again without a restart"

# A host that runs gets another shard, a new host joins one, and a host loses its last.
says 'Member 3 of shard 2 is host 0' "$TRIREME" member add --address 127.0.0.1 --shard 2 --data old-1 --force
"$TRIREME" member file --data old-1 >next.json
mv next.json old.json
says '^shard 2 is' "$TRIREME" member start --shard 2 --join --data old-0
soon 'value 2' resp 0 2 get a
soon 'was removed' "$TRIREME" member remove 2 --shard 2 --data old-1 --force
ends_with_error 3 || die "a host without a running shard does not end with an error"
says 'no shard runs' cat host-3.log
says 'Member 3 of shard 0 is host 4' "$TRIREME" member add --address 127.0.0.5 --role learner --shard 0 --data old-1 --force
# The new host gets disks like those of the host that it asks, whichever host has noted it in the directory.
noted=$("$TRIREME" member file --data old-1 | grep -o -m 1 'old-[0-2]-4' | head -n 1)
asked=$(((${noted:4:1} + 1) % 3))
mkdir old-$asked-4
"$TRIREME" serve --replica 4 --data old-4 --join "$(at $asked)" "${LOGIN[@]}" >host-4.log 2>&1 &
CHILDREN+=($!) PIDS[4]=$!
await old-4
stop 4
say "shards: hosts were added to shards and removed"

says 'has all 3 shards' "$TRIREME" backup set --data old-0
says OK resp 1 0 set b later
for host in 0 1 2; do stop $host; done
says 'is whole' "$TRIREME" backup verify set

cluster new second ''
restore() { "$TRIREME" restore "$1" --config new.json --replica "$2" --data "new-$2"; }
refuses 'does not belong to this backup' restore set 0
sed -i "s/$ID/$(grep -oE '[0-9a-f]{32}' said.log)/" new.json
cp -r set mixed
cp early/shard-0 mixed
refuses 'is of another backup' restore mixed 0
refuses 'run trireme restore' "$TRIREME" serve --config new.json --replica 3 --data new-3
for host in 0 1 2 3; do says 'begins with the state' restore set $host; done
for host in 0 1 2 3; do start new $host; done
for host in 0 1 2 3; do await new-$host; done
for shard in 0 1 2; do says "^value $shard" redis-cli -p $((BASE_PORT + 20 + shard)) get "${KEYS[shard]}"; done
say "shards: a new cluster began with the backup of all shards"

stop 0
mv second/new-0 second/unmounted
start new 0
await new-0 --shard 0
# PICTURES=DIR keeps pictures of what the browser saw.
has_browser || { skip "the page" Chromium; exit 0; }
python3 -B "$ROOT/Tests/EndToEnd/shards-page.py" "http://$(at 0)" "${PICTURES:-}" || die "the page shows something else"
say "shards: the page has a line for each shard, and leads to theirs"
