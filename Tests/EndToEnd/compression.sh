#!/usr/bin/env bash
# Compression is switched on member by member. The log shrinks, and a restart, a new disk, log inspect, a backup and recover all read it.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
DIR=$WORK/cluster
mkdir -p "$DIR"
LOG=', "log": {"segmentMebibytes": 4, "segments": 12}'
file cluster "$LOG"
file on "$LOG"', "compression": "on"'

says() { grep -q "$2" <<<"$("$TRIREME" status "$DIR/$1")"; }
put() { [ "$(timeout 5 redis-cli -p $((BASE_PORT + $1)) -x set "$2" <"$WORK/value" 2>/dev/null)" = OK ]; }
holds() { [ "$(timeout 5 redis-cli -p $((BASE_PORT + $1)) get "$2" 2>/dev/null)" = "$(cat "$WORK/value")" ]; }
# It travels in three pieces.
seq -f 'order %g buys 100 ACME at the market;' 4000 >"$WORK/value"

start 0 on --format
start 1 on --format
start 2 cluster --format
eventually 60 ready 0 || die "the cluster does not start"
eventually 60 says 0 "compression is not in force: replica 2 does not offer it" || die "the status does not name the member"
eventually 30 put 0 plain || die "the cluster does not answer"
[ "$(counter 0 ownCompressedBatches)" = 0 ] || die "a batch was compressed, though a member does not offer it"

kill_it 2
start 2 on
eventually 60 says 0 "with compression" || die "compression is not in force, though all members offer it"
put 0 packed || die "a large command fails"
shrunk() { [ "$(counter 0 ownCompressedBatches)" -ge 3 ]; }
eventually 10 shrunk || die "the command's batches were not compressed"
say "switched on member by member: $(counter 0 ownUncompressedBytes) bytes were sent as $(counter 0 ownPayloadBytes)"

# A member with compression off still executes the batches: from its own log, and from the others.
kill_it 1
start 1 cluster
eventually 60 holds 1 packed || die "a restart has lost the value"
kill_it 2
rm -r "${DIR:?}/2"
start 2 cluster --join
eventually 60 holds 2 packed || die "a member with a new disk lacks the value"
eventually 60 stay_equal || die "the states differ"

"$TRIREME" backup "$WORK/backup" --data "$DIR/0" >>"$WORK/backup.log" 2>&1 || die "the backup fails"
for i in 0 1 2; do kill_it $i; done
"$TRIREME" log inspect "$DIR/1" >"$WORK/records"
name=$(sed -n 's/.*lane 0 \(g[0-9.:]*\),.*compressed from.*/\1/p' "$WORK/records" | tail -n 1)
grep -q "ACME" <<<"$("$TRIREME" log inspect "$DIR/1" --lane 0 --batch "$name")" || die "log inspect does not expand batch $name"
"$TRIREME" log verify "$DIR/1" >>"$WORK/verify.log" || die "log verify finds fault with the log"
say "a restart, a new disk and log inspect expand the batches"

# recover executes the compressed log, and the backup is a snapshot. A cluster from either has the value, and compression in force.
"$TRIREME" recover "$WORK/rescue" --from "$DIR/1" --config "$DIR/cluster.json" --accept-loss >>"$WORK/recover.log" 2>&1 || die "recover fails"
for from in rescue backup; do
    DIR=$WORK/from-$from
    mkdir "$DIR"
    restore() { "$TRIREME" restore "$WORK/$from" --config "$DIR/cluster.json" --replica "$1" --data "$DIR/$1" >"$WORK/restore.log" 2>&1; }
    # The refusal of the old clusterID proposes a new one.
    file cluster "$LOG"
    ! restore 0 || die "the old clusterID is taken"
    CLUSTER=$(grep -oE '[0-9a-f]{32}' "$WORK/restore.log" | tail -n 1) file cluster "$LOG"
    for i in 0 1 2; do
        restore $i || die "restore of the $from fails"
        start $i cluster
    done
    eventually 60 holds 0 packed || die "the $from lacks the value"
    eventually 10 says 0 "with compression" || die "the $from has forgotten compression"
    for i in 0 1 2; do kill_it $i; done
done
say "recover and a backup keep the value, and compression in force"
