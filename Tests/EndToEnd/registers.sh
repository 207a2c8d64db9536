#!/usr/bin/env bash
# Registers in real processes: Examples/Leader elects through a death, and a backup, a restore and the removal of hosts keep them.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
DIR=$WORK
cd "$WORK"
umask 077

member() { echo "{\"id\": $1, \"address\": \"127.0.0.1\", \"respPort\": $((BASE_PORT + 10 * $1)), \"clientPort\": $((BASE_PORT + 300 + 10 * $1))}"; }
# cluster NAME HOSTS-OF-THE-SHARD
cluster() {
    echo "{\"clusterID\": \"$ID\", \"interface\": \"lo\", \"group\": {\"port\": $GROUP}, \"log\": {\"segmentMebibytes\": 2, \"segments\": 8},
        \"allowSingleCopy\": true, \"members\": [$(member 0), $(member 1), $(member 2)],
        \"shards\": [{\"id\": 0, \"members\": [$2], \"ranges\": [0, 16383]}]}" >"$1.json"
}
# call HOST NAME [TOKEN VALUE]
call() { python3 -B "$ROOT/Tests/EndToEnd/register-client.py" $((BASE_PORT + 300 + 10 * $1)) "${@:2}"; }
listens() { call "$1" probe >/dev/null 2>&1; }
token() { call "$@" | awk '{ print $NF }'; }

"$TRIREME" user add users reader --permission read >reader.secret 2>user.log
cluster leader 0,1,2
sed -i 's/"interface"/"usersFile": "users", &/' leader.json
for host in 0 1 2; do launch $host "leader-$host.log" "$ROOT/.build/release/leader" serve --config leader.json --replica $host --data "leader-$host" --format; done
leaders() { [ "$(cat leader-?.log | grep -c 'this host leads')" = "$1" ]; }
eventually 60 leaders 1 || die "no single host leads"
first=$(grep -l 'this host leads' leader-?.log | tr -cd 0-9)
eventually 60 grep -q "host $first leads" "leader-$(((first + 1) % 3)).log" || die "a follower does not learn who leads"
refuses 'unauthenticated' call 0 leader
REGISTER_USER=reader REGISTER_SECRET=$(<reader.secret) says "^found host $first" call 0 leader
REGISTER_USER=reader REGISTER_SECRET=$(<reader.secret) refuses 'notPermitted' call 0 other - one
kill -STOP "${PIDS[$first]}"
eventually 60 leaders 2 || true
kill -CONT "${PIDS[$first]}"
leaders 2 || die "no host takes over from a frozen leader"
eventually 60 grep -qE " host [^$first] leads" "leader-$first.log" || die "the former leader does not follow"
tokens() { sed -n 's/.*fencing token //p' "$@"; }
[ "$(tokens "leader-$first.log")" -lt "$(tokens leader-?.log | sort -n | tail -n 1)" ] || die "the fencing token has not risen"
kill -KILL "${PIDS[@]}"
wait "${PIDS[@]}" 2>/dev/null || true
for lock in leader-?/{,shard-0/}lock; do [ ! -e "$lock" ] || eventually 60 flock -n "$lock" true; done
say "registers: a frozen leader is replaced by one with a higher token"

"$TRIREME" keygen backup.key >/dev/null
cluster first 0
start 0 first --format
for host in 1 2; do start $host first --join; done
for host in 0 1 2; do eventually 30 listens $host || die "host $host serves no registers: $(call $host probe 2>&1)"; done
says '^applied secret-one' call 1 setting - secret-one
says '^registers: 1' "$TRIREME" backup copy --data 0 --key backup.key
! grep -q secret-one copy/registers || die "an encrypted backup shows a register"
mkdir parts
says 'has the state' "$TRIREME" backup parts/shard-0 --shard 0 --data 0
says '^registers: 1' "$TRIREME" backup parts/registers --registers --data 1
says '^registers: 1' "$TRIREME" backup collect parts --config first.json --accept-skew
says '^applied two' call 2 setting "$(token 0 setting)" two
last=$(token 0 setting)
says 'it has 1 registers' "$TRIREME" backup verify parts/registers
# restart FILE...: all hosts crash, and lose these files.
restart() {
    for host in 0 1 2; do kill_it $host; done
    rm -f "$@"
    for host in 0 1 2; do start $host first; done
    for host in 0 1 2; do eventually 60 "$TRIREME" host list --data $host >said.log 2>&1; done
}
restart
says "^found two $last" call 2 setting
says 'registers: they answer' "$TRIREME" host list --data 1
restart {0,1}/registers
says 'registers: a read fails' "$TRIREME" host list --data 2
says 'hosts had: 1\.' "$TRIREME" host recover --data 2
for host in 0 1 2; do says '^found two' call $host setting; done
all_keep() { grep -q 'keepers on hosts 0, 1, 2' <("$TRIREME" host list --data 0); }
eventually 60 all_keep || die "the registers do not return to all hosts"
restart {0,1,2}/registers
says 'hosts had: 0\.' "$TRIREME" host recover --data 2
eventually 60 all_keep || die "the directory does not go on after all keepers have lost their registers"
says '^applied three' call 0 setting - three
last=$(token 0 setting)
for host in 1 2; do stop $host; done
refuses 'has not voted in time' "$TRIREME" backup stale --data 0
says '^registers: 1' "$TRIREME" backup stale --data 0 --allow-stale
stop 0
rm -r 0 1 2

cp -r copy damaged
echo >>damaged/registers
refuses 'registers is damaged' "$TRIREME" backup verify damaged --key backup.key
refuses '"clusterID": ' "$TRIREME" restore copy --config first.json --replica 0 --data 0 --key backup.key
ID=$(grep -oE '[0-9a-f]{32}' said.log | tail -n 1)
cluster second 0
says 'begins with the state' "$TRIREME" restore copy --config second.json --replica 0 --data 0 --key backup.key
start 0 second
for host in 1 2; do start $host second --join; done
eventually 60 listens 1 || die "the restored cluster serves no registers"
says '^found secret-one' call 1 setting
restored=$(token 1 setting)
[ "$restored" -gt "$last" ] || die "a restore has left the token at $restored, and the former cluster has given $last"
mkdir mixed
says 'has the state' "$TRIREME" backup mixed/shard-0 --shard 0 --data 0
cp parts/registers mixed
refuses 'use the files of one cluster' "$TRIREME" backup collect mixed --config second.json
say "registers: they survive a crash of all hosts and the loss of most files, and a restore raises their tokens"

says 'ost 0' "$TRIREME" host drain 0 --data 2
kill_it 0
says "^found secret-one $restored" call 2 setting
for host in 0 1; do says "ost $host" "$TRIREME" host remove $host --data 2; done
says "^found secret-one $restored" call 2 setting
say "registers: they follow the keepers when all but one host are drained and removed"
