#!/usr/bin/env bash
# Under transfers, three hosts with two shards grow to five with four, and shrink back until no founder is left. Hosts and commands are killed
# on the way, and every backup is restored. No file is edited, and the hosts reach each other by the key file alone.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
HERE=$(cd "$(dirname "$0")" && pwd)
DIR=$WORK
cd "$WORK"
umask 077

certificate ca
certificate server -CA ca.pem -CAkey ca.key -addext basicConstraints=CA:FALSE -addext "subjectAltName=$(seq -s, -f 'IP:127.0.0.%g' 6)"
"$TRIREME" user add users alice --permission administer >alice.secret 2>user.log
"$TRIREME" keygen cluster.key >/dev/null
LOGIN=(--user alice --secret-file alice.secret --authority ca.pem)
admin() { echo "127.0.0.$(($1 + 1)):$((BASE_PORT + 400))"; }
member() { echo "{\"id\": $1, \"address\": \"127.0.0.$(($1 + 1))\", \"respPort\": $((BASE_PORT + 300)), \"adminAddress\": \"$(admin "$1")\"}"; }
cat >cluster.json <<END
{"clusterID": "$ID", "interface": "lo", "group": {"port": $GROUP}, "log": {"segmentMebibytes": 2, "segments": 8}, "pollMicroseconds": 0,
 "keyFile": "cluster.key", "usersFile": "users", "tls": {"certificate": "server.pem", "privateKey": "server.key", "authority": "ca.pem"},
 "members": [$(member 0), $(member 1), $(member 2)],
 "shards": [{"id": 0, "members": [0, 1, 2], "ranges": [0, 8191]}, {"id": 1, "members": [0, 1, 2], "ranges": [8192, 16383]}]}
END

shows() { "${@:2}" >said.log 2>&1 && grep -q -- "$1" said.log; }
soon() { eventually 120 shows "$@" || die "${*:2}: no \"$1\" in $(cat said.log)"; }
# add HOST ASKED
add() {
    says "Start host $1 at" "$TRIREME" host add --address "127.0.0.$(($1 + 1))" --data "$2"
    launch "$1" "replica-$1.log" "$TRIREME" serve --data "$1" --replica "$1" --join "$(admin "$2")" "${LOGIN[@]}"
    soon "^host $1 at .* runs" "$TRIREME" host list --data "$2"
}
# Every host starts again with the founders' file.
crash() { kill_it "$1" && start "$1" cluster; }
# abandon PATTERN COMMAND...: kills the command as soon as it has printed its plan.
abandon() {
    "${@:2}" >abandoned.log 2>&1 &
    local command=$!
    eventually 60 grep -q "$1" abandoned.log || die "${*:2}: $(cat abandoned.log)"
    kill -KILL $command 2>/dev/null || true
    wait $command 2>/dev/null || true
}
# back_up NAME HOST: a shard or a replica may go while it is copied, and then the backup fails.
back_up() { soon 'has all' "$TRIREME" backup "$1" --at "$(admin "$2")" "${LOGIN[@]}"; }

for host in 0 1 2; do start $host cluster --format; done
soon 'hosts 0, 1, 2 keep it' "$TRIREME" host list --data 1
launch 9 transfers.log python3 -B "$HERE/transfers.py" run $((BASE_PORT + 300))
eventually 60 grep -q running transfers.log || die "no transfer commits"

add 3 0
add 4 1
says 'nothing has to change' "$TRIREME" host add --address 127.0.0.5 --data 2
says 'dry run' "$TRIREME" shard add --hosts 2,3,4 --dry-run --data 0
refuses 'there is no shard 2' "$TRIREME" shard move --ranges 1 --to 2 --data 0
for _ in once again; do says 'Shard 2 runs' "$TRIREME" shard add --hosts 2,3,4 --data 0; done
abandon 'Shard 3 is founded' "$TRIREME" shard add --hosts 0,3,4 --at "$(admin 1)" "${LOGIN[@]}"
crash 3
soon 'Shard 3 runs' "$TRIREME" shard add --hosts 0,3,4 --data 4
soon 'moved\|balanced' "$TRIREME" shard balance --data 4
back_up grown 3
say "directory: five hosts have four shards"

abandon 'ends for good' "$TRIREME" shard remove 0 --data 3
crash 0
back_up emptying 4
soon 'was removed already' "$TRIREME" shard remove 0 --dry-run --data 4
says 'Shard 1 was removed' "$TRIREME" shard remove 1 --data 2
soon '^host 1 at .* with no shard' "$TRIREME" host list --data 2
eventually 30 test ! -e 1/shard-1 || die "a removed shard's data stays"
say "directory: the founding shards are gone"

says 'Host 1 was removed' "$TRIREME" host remove 1 --data 1
wait "${PIDS[1]}" || die "a removed host ends with an error"
refuses 'was removed from the cluster' "$TRIREME" serve --config cluster.json --replica 1 --data 1
kill_it 0
says 'Host 0 was removed' "$TRIREME" host remove 0 --data 3
refuses 'no running host is left' "$TRIREME" host remove 2 --data 3
add 5 4
abandon 'leaves the cluster' "$TRIREME" host remove 2 --data 4
crash 4
back_up draining 3
eventually 180 has_ended 2 || die "the drain does not go on: $("$TRIREME" host list --data 3)"
start 0 cluster
eventually 60 has_ended 0 || die "a host that was removed while it was down goes on"
soon 'hosts 3, 4, 5 keep it' "$TRIREME" host list --data 5
back_up shrunk 5
touch stop
wait "${PIDS[9]}" || die "the transfers are wrong"
say "directory: no founder is left, after $(tail -n 1 transfers.log)"

for host in 3 4 5; do stop $host; done
for backup in grown emptying draining shrunk; do
    python3 -B "$HERE/transfers.py" file $((BASE_PORT + 300)) $backup/set.json "$GROUP" >restored.json
    NEW=$({ "$TRIREME" restore $backup --config restored.json --replica 0 --data $backup-0 2>&1 || true; } | grep -oE '[0-9a-f]{32}')
    sed -i "s/\"clusterID\": \"[0-9a-f]*\"/\"clusterID\": \"$NEW\"/" restored.json
    says 'begins with the state' "$TRIREME" restore $backup --config restored.json --replica 0 --data $backup-0
    DATA=$backup-0 start 0 restored
    python3 -B "$HERE/transfers.py" check $((BASE_PORT + 300)) >check.log 2>&1 || die "the sum is wrong in the backup $backup"
    stop 0
done
say "directory: the sum holds in every restored backup"
