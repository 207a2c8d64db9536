#!/usr/bin/env bash
# Of five members one is down and another one's machine is gone for good. A machine at another address takes its place, and the old one is refused.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
DIR=$WORK/cluster
mkdir -p "$DIR"
LOG=', "log": {"segmentMebibytes": 4, "segments": 8}'
member() { printf ', {"id": %d, "address": "%s", "respPort": %d}' "$1" "$2" $((BASE_PORT + $1)); }
MORE_MEMBERS=$(member 3 127.0.0.1)$(member 4 127.0.0.1)
file cluster "$LOG"
MORE_MEMBERS=$(member 3 127.0.0.9)$(member 4 127.0.0.1)
file moved "$LOG"

sets() { [ "$(timeout 5 redis-cli -h "${2:-127.0.0.1}" -p $((BASE_PORT + $1)) set "$3" "$3" 2>/dev/null)" = OK ]; }

for i in 0 1 2 3 4; do start "$i" cluster --format; done
for i in 0 1 2 3 4; do eventually 60 ready "$i" || die "replica $i does not serve"; done
eventually 20 sets 0 127.0.0.1 before || die "five members take no write"
kill_it 3
kill_it 4
"$TRIREME" member replace 3 --address 127.0.0.9 --data "$DIR/1" >"$WORK/member.log" || die "member replace: $(cat "$WORK/member.log")"
grep -q -- '--replica 3 .*--join' "$WORK/member.log" || die "the answer names no command for the new machine: $(cat "$WORK/member.log")"
DATA=new-3 start 3 moved --join
eventually 30 counts new-3 || die "the new machine does not count: $("$TRIREME" status --ready "$DIR/new-3")"
grep -q 'Member 3 is reached at 127.0.0.9' <("$TRIREME" member list --data "$DIR/0") || die "member list does not say where member 3 is"
"$TRIREME" member replace 3 --address 127.0.0.9 --data "$DIR/1" >"$WORK/member.log" || die "a repeated member replace fails"
grep -q 'nothing has to change' "$WORK/member.log" || die "a repeated member replace changes something: $(cat "$WORK/member.log")"

# A process that hangs is not ready, and the quorum needs the others then.
kill -STOP "${PIDS[2]}"
hangs() { ! "$TRIREME" status --ready "$DIR/2" >/dev/null; }
eventually 20 hangs || die "a stopped process is ready"
! "$TRIREME" member ok-to-stop 1 --data "$DIR/0" 2>/dev/null || die "member 1 may be stopped, though the quorum needs it"
kill -CONT "${PIDS[2]}"
eventually 20 "$TRIREME" member ok-to-stop 0 --data "$DIR/0" >/dev/null 2>&1 || die "member 0 may not be stopped, though three others vote"

# The old machine comes back.
! timeout 30 "$TRIREME" serve --config "$DIR/cluster.json" --replica 3 --data "$DIR/3" >"$WORK/refused.log" 2>&1 || die "the old machine takes part"
grep -q 'member 3 was replaced' "$WORK/refused.log" || die "the old machine is not told why: $(tail -n 2 "$WORK/refused.log")"

# The new machine's vote is needed now.
kill_it 0
eventually 20 sets 3 127.0.0.9 after || die "the new machine's vote does not count"
# Who was away while the members changed follows them.
start 4 cluster
eventually 30 counts 4 || die "replica 4 does not return"
kill_it 1
eventually 20 sets 4 127.0.0.1 later || die "replica 4 does not take part in the new epoch"
[ "$(redis-cli -p $((BASE_PORT + 4)) mget before after later | tr '\n' ' ')" = "before after later " ] || die "a write is missing"
say "replacing: with another member down, a machine at another address took a member's place, and the old one was refused"
