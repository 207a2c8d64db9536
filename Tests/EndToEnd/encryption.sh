#!/usr/bin/env bash
# A cluster under load switches encryption on and rotates its key. An intruder on its bridge reads nothing, and nothing that it sends is
# accepted. Then a replaced machine joins, first with a wrong key. All hosts are network namespaces of this test.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
source "$(dirname "$0")/hosts.sh"
hosts 4
INTRUDER=$(cd "$(dirname "$0")" && pwd)/intruder.py
MARK=a-value-that-nobody-may-read

# settings FILE JSON: the plain cluster file with other settings for encryption.
settings() { sed "s|\"encryption\": \"off\"|$2|" "$WORK/plain.json" >"$WORK/$1"; }
shows() { grep -qF "$2" <("$TRIREME" status "$WORK/$1" 2>/dev/null); }
expect() { eventually 15 shows "$1" "$2" || die "encryption: the status of host $1 does not say: $2"; }
is_ready() { "$TRIREME" status --ready "$WORK/$1" >/dev/null 2>&1; }
restart_all() {
    for host in 1 2 3; do
        stop $host
        serve $host $((host - 1)) "$1"
        eventually 20 is_ready $host || die "encryption: host $host is not ready with $1"
    done
}
# record FILE: the bridge's datagrams, while small and fragmented values with the mark are written.
record() {
    ip netns exec "${PREFIX}s" python3 "$INTRUDER" record "$WORK/$1" 1 &
    local recorder=$! large
    large=$(printf "$MARK%.0s" {1..200})
    while kill -0 $recorder 2>/dev/null; do on 4 redis-cli -h 10.77.0.1 -r 5 mset small $MARK large "$large" >/dev/null; done
    wait $recorder
}
resident_kibibytes() { awk '/^RssAnon/ { print $2 }' "/proc/${PIDS[$1]}/status"; }

config plain.json 1 2 3
settings accept.json '"keyFile": "cluster.key", "encryption": "accept"'
settings require.json '"keyFile": "cluster.key"'
for host in 1 2 3; do serve $host $((host - 1)) plain.json --format; done
serving 1 2 3
coproc WRITES { exec ip netns exec "${PREFIX}n4" "$CLIENT" --rate 1500 10.77.0.{1,2,3}:6379 2>"$WORK/client.log"; }
CLIENT_PID=$WRITES_PID
CHILDREN+=("$CLIENT_PID")
record plain.capture
grep -qF $MARK "$WORK/plain.capture" || die "encryption: the capture lacks even the plaintext"

"$TRIREME" keygen "$WORK/cluster.key"
restart_all accept.json
expect 1 "every member encrypts with secret 1, holds only secret 1, and still accepts plaintext"
restart_all require.json
expect 1 "every member encrypts with secret 1, holds only secret 1, and refuses plaintext"
record first.capture

chmod 644 "$WORK/cluster.key"
kill -HUP "${PIDS[2]}"
expect 2 "this replica has refused its key file"
chmod 600 "$WORK/cluster.key"
# This change needs no signal.
"$TRIREME" keygen "$WORK/cluster.key" --add >/dev/null
expect 2 "every member encrypts with secret 2, holds secrets 1 to 2"
! shows 2 "has refused its key file" || die "encryption: a key file that was taken still counts as refused"
"$TRIREME" keygen "$WORK/cluster.key" --remove 1 >/dev/null
kill -HUP "${PIDS[@]}"
expect 3 "every member encrypts with secret 2, holds only secret 2"
say "encryption: switched on and rotated under load"
record second.capture
! grep -qF $MARK "$WORK"/{first,second}.capture || die "encryption: the capture holds plaintext"

# Host 2 restarts, so it has no memory of what it accepted.
stop 2
serve 2 1 require.json
serving 2
record third.capture
before=$(resident_kibibytes 1)
sent=0
for capture in plain first second third; do sent=$((sent + $(on 4 python3 "$INTRUDER" send "$WORK/$capture.capture" 0.7))); done
grown=$(($(resident_kibibytes 1) - before))
for reason in Plaintext UnknownKey UnknownStart Replay Authentication Length Magic; do
    [ "$(counter 1 dropped$reason)" -gt 0 ] || die "encryption: dropped$reason is 0"
done
[ $grown -lt 4096 ] || die "encryption: host 1 grew by $grown KiB under $sent datagrams"
! grep -q 'wrong key\|no key\|sends datagrams as' "$WORK"/host-?.log || die "encryption: the intruder has raised an alarm about a member"
say "encryption: an intruder sent $sent datagrams; host 1 grew by $grown KiB"

# Host 3 loses its disk, and gets a key file that was made there.
stop 3
rm -rf "${WORK:?}/3"
"$TRIREME" keygen "$WORK/other.key"
"$TRIREME" keygen "$WORK/other.key" --add >/dev/null
settings other.json '"keyFile": "other.key"'
serve 3 2 other.json --join
expect 1 "wrong key: secret 2 of replica 2 differs"
expect 3 "wrong key: secret 2 of replica 0 differs"
eventually 10 grep -qF "wrong key: secret 2 of replica 2" "$WORK/host-1.log" || die "encryption: the log does not name the wrong key"
stop 3
rm -rf "${WORK:?}/3"
serve 3 2 require.json --join
serving 3
echo verify >&"${WRITES[1]}"
read -r verdict <&"${WRITES[0]}"
wait "$CLIENT_PID" || die "encryption: acknowledged writes are missing, or no order explains what clients saw: $verdict"
say "encryption: a wrong key is named, and a machine with the right one joins; $verdict"

# A replica that hears no majority takes any key file, so it must not try a refused one again.
taken() { grep -c 'read the key file again' "$WORK/host-2.log" || true; }
before=$(taken)
cp "$WORK/other.key" "$WORK/cluster.key"
expect 2 "this replica has refused its key file"
stop 1
stop 3
# The others' confirmations last 3 s, and refused certificates are tried again every 5 s.
sleep 9
[ "$(taken)" = "$before" ] || die "encryption: a replica without a majority has taken a refused key file"
say "encryption: a refused key file stays refused"
