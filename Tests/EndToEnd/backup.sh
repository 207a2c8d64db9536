#!/usr/bin/env bash
# An encrypted backup under load becomes a new, larger cluster; and the order is handed over by command.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
DIR=$WORK/old
start_cluster
redis-cli -p $BASE_PORT set before backup >/dev/null
redis-benchmark -p $((BASE_PORT + 1)) -t set -c 8 -P 16 -r 100000 -n 100000000 -q >/dev/null 2>&1 &
CHILDREN+=($!)
sleep 1
"$TRIREME" backup "$WORK/backup" --data "$DIR/2" >"$WORK/backup.log" 2>&1 || die "backup: $(cat "$WORK/backup.log")"
"$TRIREME" keygen "$WORK/key" >/dev/null
"$TRIREME" backup - --data "$DIR/2" --key "$WORK/key" 2>"$WORK/encrypted.log" | cat >"$WORK/encrypted" || die "backup --key: $(cat "$WORK/encrypted.log")"
grep -aq 'key:0000' "$WORK/backup" || die "a plain backup does not show the keys of the load"
! grep -aq 'key:0000' "$WORK/encrypted" || die "an encrypted backup shows plaintext"
"$TRIREME" backup verify "$WORK/encrypted" --key "$WORK/key" >"$WORK/verify.log" 2>&1 || die "verify --key: $(cat "$WORK/verify.log")"
redis-cli -p $BASE_PORT set after backup >/dev/null
"$TRIREME" backup - --data "$DIR/1" 2>/dev/null | "$TRIREME" backup verify - >"$WORK/verify.log" || die "a backup through a pipe is not whole"
grep -Eq '^digest +[0-9a-f]{16}$' "$WORK/verify.log" || die "verify names no digest: $(cat "$WORK/verify.log")"
! cat "$WORK/backup" "$WORK/backup" | "$TRIREME" backup verify - >/dev/null 2>&1 || die "two backups in one stream pass for one"
sequencer=$("$TRIREME" status "$DIR/0" --json | sed -n 's/^ *"sequencer": \([0-9]*\),/\1/p')
heir=$(((sequencer + 1) % 3))
"$TRIREME" member hand-over --data "$DIR/$sequencer" --to $heir >"$WORK/member.log" 2>&1 || die "hand-over: $(cat "$WORK/member.log")"
for next in "$sequencer" $heir $heir; do
    "$TRIREME" member hand-over --data "$DIR/$((3 - sequencer - heir))" --to "$next" >"$WORK/member.log" 2>&1 || die "hand-over at a follower: $(cat "$WORK/member.log")"
    grep -q "replica $next orders now" "$WORK/member.log" || die "hand-over names another sequencer: $(cat "$WORK/member.log")"
done
grep -q 'Any one replica may fail' <("$TRIREME" member list --data "$DIR/0") || die "member list does not say what the quorums survive"
kill -TERM "$CLUSTER_PID"
wait "$CLUSTER_PID" || true

# Five members begin with it.
list=$(for id in 0 1 2 3 4; do echo "{\"id\": $id, \"address\": \"127.0.0.1\", \"respPort\": $((BASE_PORT + 10 + id))}"; done | paste -sd,)
cat >"$WORK/new.json" <<JSON
{"clusterID": "$ID", "interface": "lo", "group": {"port": $GROUP}, "log": {"segmentMebibytes": 4, "segments": 8}, "members": [$list]}
JSON
# The refusal of an identity that does not belong to the backup names one that does.
restore() { "$TRIREME" restore "$1" --key "$WORK/key" --config "$WORK/new.json" --replica "$2" --data "$WORK/new-$2" >"$WORK/restore.log" 2>&1; }
! restore "$WORK/encrypted" 0 || die "any clusterID is taken"
ID=$(grep -oE '[0-9a-f]{32}' "$WORK/restore.log")
sed -i "s/\"clusterID\": \"[0-9a-f]*\"/\"clusterID\": \"$ID\"/" "$WORK/new.json"
! restore - 0 < <(head -c -1 "$WORK/encrypted") || die "an encrypted backup without its last byte is restored"
[ ! -e "$WORK/new-0" ] || die "a refused restore leaves its directory"
for id in 0 1 2 3 4; do
    restore - $id < <(cat "$WORK/encrypted") || die "restore: $(cat "$WORK/restore.log")"
    "$TRIREME" serve --config "$WORK/new.json" --replica $id --data "$WORK/new-$id" >"$WORK/new-$id.log" 2>&1 &
    CHILDREN+=($!)
done
has() { [ "$(redis-cli -p $((BASE_PORT + 13)) get "$1" 2>/dev/null)" = "$2" ]; }
eventually 30 has before backup || die "the new cluster lacks what was written before the backup"
has after "" || die "the new cluster has what was written after the backup"
say "backup: $(tail -n 1 "$WORK/encrypted.log" | sed 's/.* has/it has/'); five members go on from it"
