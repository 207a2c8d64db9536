#!/usr/bin/env bash
# A cluster with TLS, client certificates and users, through its admin addresses alone: curl, status, member and backup.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
DIR=$WORK
cd "$WORK"
umask 077

certificate ca
certificate server -CA ca.pem -CAkey ca.key -addext basicConstraints=CA:FALSE -addext subjectAltName=IP:127.0.0.1
certificate client -CA ca.pem -CAkey ca.key -addext basicConstraints=CA:FALSE -addext extendedKeyUsage=clientAuth
"$TRIREME" user add users alice --permission administer >alice.secret 2>user.log
"$TRIREME" user add users bob --permission read >bob.secret 2>user.log

at() { echo "127.0.0.1:$((BASE_PORT + 10 + $1))"; }
# start DURABILITY
start() {
    file cluster ", \"durability\": \"$1\", \"log\": {\"segmentMebibytes\": 4, \"segments\": 8}, \"usersFile\": \"users\",
        \"tls\": {\"certificate\": \"server.pem\", \"privateKey\": \"server.key\", \"authority\": \"ca.pem\", \"clientAuthority\": \"ca.pem\"}"
    for id in 0 1 2; do sed -i "s/\"id\": $id,/& \"adminAddress\": \"$(at $id)\",/" cluster.json; done
    for id in 0 1 2; do
        : >"$id.log"
        launch "$id" "$id.log" "$TRIREME" serve --config cluster.json --replica $id --data "$1-$id" --format --quiet
    done
    for id in 0 1 2; do eventually 60 get $id /readyz -f -o /dev/null || die "replica $id is not ready"; done
    head -c 50000 /dev/zero | set_key
}
set_key() {
    REDISCLI_AUTH=$(<alice.secret) redis-cli -p $BASE_PORT --tls --cacert ca.pem --cert client.pem --key client.key --user alice -x set key >/dev/null
}
get() { curl -s --noproxy '*' --cacert ca.pem "https://$(at "$1")$2" "${@:3}"; }
get_as_bob() { get "$@" --cert client.pem --key client.key -K - <<<"user = bob:$(<bob.secret)"; }
# as USER REPLICA COMMAND...
as() { "$TRIREME" "${@:3}" --at "$(at "$2")" --user "$1" --secret-file "$1.secret" --authority ca.pem --certificate client.pem --private-key client.key; }

start disk
says '^ok' get 0 /healthz
refuses '' get 0 /healthz --tls-max 1.2 -S
says 'client certificate' get 0 /metrics
says 'name and secret' get 0 /metrics --cert client.pem --key client.key
says '^trireme_ready 1' get_as_bob 0 /metrics
says '^trireme_certificate_remaining_seconds [0-9]' get_as_bob 0 /metrics
sees_all() { [ "$(get_as_bob 0 /cluster | grep -c '"isReady": true')" = 3 ]; }
eventually 30 sees_all || die "the live page does not show all members: $(get_as_bob 0 /cluster | grep '"reason"')"

says 'this replica is ready' as bob 1 status
says 'Any one replica may fail' as bob 1 member list
refuses 'lacks the permission administer' as bob 1 member replace 2 --force
refuses 'lacks the permission administer' as bob 1 backup denied
says 'needs it (client 127.0.0.1; user bob)' cat 1.log
refuses 'no trusted authority' "$TRIREME" status --at "$(at 0)"
refuses 'cannot be reached' "$TRIREME" status --at "$(at 3)"
refuses 'no secret is sent in plaintext' "$TRIREME" status --at "http://$(at 0)" --user bob
refuses 'takes no user and no secret' "$TRIREME" status --at "https://bob:x@$(at 0)"
refuses 'does not admit' env TRIREME_SECRET=x "$TRIREME" status --at "https://$(at 0)/" --user bob --authority ca.pem --certificate client.pem --private-key client.key
sequencer=$(as bob 0 status --json | sed -n 's/^ *"sequencer": \([0-9]*\),/\1/p')
says 'orders now' as alice "$sequencer" member hand-over
says 'user alice at 127.0.0.1 asked for: hand-over' cat "$sequencer.log"
says 'has the state at slot' as alice 1 backup disk.backup
says 'is whole' "$TRIREME" backup verify disk.backup
"$TRIREME" keygen backup.keys >keygen.log 2>&1
says 'has the state at slot' as alice 1 backup encrypted.backup --key backup.keys
says 'is whole' "$TRIREME" backup verify encrypted.backup --key backup.keys
refuses 'lacks the permission administer' as bob 1 member add --address 127.0.0.1
says "--join https://$(at 0) --authority .* --user alice" as alice 0 member add --address 127.0.0.1 --role witness --force
"$TRIREME" serve --data added --join "$(at 0)" --user bob --secret-file bob.secret --authority ca.pem --certificate client.pem --private-key client.key >3.log 2>&1 &
CHILDREN+=($!)
# A member that catches up between two of the log's looks at its role is never named a learner there.
eventually 60 grep -qsE 'this replica (was promoted to|is a) witness' 3.log || die "the added member does not join through TLS"
says '"role": "witness"' as bob 3 member file
says 'Member 3 was removed' as alice 3 member remove 3 --force
eventually 30 as bob 0 member ok-to-stop 2 >/dev/null 2>&1 || die "the others do not go on without the witness"
says 'was replaced' as alice 0 member replace 2 --force

kill -STOP "${PIDS[1]}"
timeout -s INT 1 "$TRIREME" backup stalled --at "$(at 1)" --authority ca.pem 2>said.log || true
kill -CONT "${PIDS[1]}"
grep -q interrupted said.log && [ ! -e stalled ] || die "Ctrl-C: $(cat said.log)"

"$TRIREME" user remove users bob >user.log 2>&1
certificate server -CA ca.pem -CAkey ca.key -addext subjectAltName=IP:127.0.0.1,DNS:localhost
kill -HUP "${PIDS[0]}"
eventually 30 curl -sf --noproxy '*' --cacert ca.pem -o /dev/null "https://localhost:$((BASE_PORT + 10))/healthz" || die "SIGHUP loads no certificate"
refuses 'does not admit' as bob 0 status
! grep -qF -f alice.secret -f bob.secret ./*.log || die "a log has a secret"

kill "${PIDS[@]}" 2>/dev/null || true
wait
CHILDREN=()
start memory
as alice 2 backup - 2>backup.log | says 'is whole' "$TRIREME" backup verify -

# The reader takes one byte, and then stalls.
head -c 500000 /dev/zero | set_key
mkfifo pipe
exec 3<>pipe
"$TRIREME" backup - --at "$(at 2)" --user alice --secret-file alice.secret --authority ca.pem --certificate client.pem --private-key client.key >pipe 2>backup.log 3<&- &
stalled=$!
timeout 30 head -c 1 <&3 >/dev/null || die "the backup does not begin"
kill -TERM $stalled
has_ended() { ! kill -0 $stalled 2>/dev/null; }
eventually 10 has_ended || { kill -KILL $stalled && die "SIGTERM does not end a backup to a stalled pipe"; }
say "remote: curl, status, member and backup work through TLS, for those who may"
