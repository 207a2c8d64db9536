#!/usr/bin/env bash
# Three replicas of an older program are replaced one by one by today's, under load: one of them goes back and comes again, one was away for
# a while. No acknowledged write may be missing, and the throughput may not stay below 80 % of what it was for longer than a second.
# Sessions and large values work throughout.
#   Tests/EndToEnd/upgrade.sh [PROGRAM|COMMIT]: the older program, or the commit to build it from. By default, the last release
set -euo pipefail
source "$(dirname "$0")/lib.sh"
use_older "$@"
# Writes a second: few beside what a cluster can take, since all replicas share this machine's disk.
RATE=${RATE:-2000}
DIR=$WORK/cluster
mkdir -p "$DIR"
LOG=', "log": {"segmentMebibytes": 16, "segments": 16}'
file cluster "$LOG"
# A replica without a key and users gets these settings together with today's program, and loses them when it goes back.
STEP=', "encryption": "off", "access": "open"'
file upgraded "$LOG$STEP"

ready() { takes_writes "$1"; }
replace() { # replace REPLICA PROGRAM FILE [SECONDS that it is away]
    EVENTS+="; after $(elapsed) s replica $1 was stopped"
    stop "$1"
    sleep "${4:-0}"
    TRIREME=$2 start "$1" "$3"
    eventually 60 ready "$1" || die "replica $1 is not ready with $2: $("$TRIREME" status --ready "$DIR/$1")"
    EVENTS+=" and served again after $(elapsed)"
    # As an operator would: the next one when this one has settled.
    sleep 2
}
level() { status_row level | awk '{ print $1 }'; }
has_risen() { [ "$(level)" = "$NEWEST" ]; }
cli() { timeout 20 redis-cli -p $((BASE_PORT + $1)) "${@:2}" 2>&1 || true; }
set_large() { head -c "$2" /dev/zero | tr '\0' x | cli "$1" -x set large; } # set_large REPLICA BYTES
# shellcheck disable=SC2053 # The second argument is a pattern.
expect() { [[ $3 == $2 ]] || die "$1 was answered with \"$3\" instead of \"$2\""; } # expect WHAT PATTERN REPLY
# Replica 2 is upgraded last, so it shows that an older program understands what today's has written.
shares_sessions() { # shares_sessions REPLICA
    local session
    session=$(cli "$1" session.open 60000)
    expect "a session's command at replica $1" 1 "$(cli "$1" session.run "$session" 0 0 incr "$session")"
    expect "its retry at replica 2" 1 "$(cli 2 session.run "$session" 0 0 incr "$session")"
    expect "a large SET at replica $1" OK "$(set_large "$1" $((200000 + $1)))"
    expect "its STRLEN at replica 2" $((200000 + $1)) "$(cli 2 strlen large)"
}
keeps_to_older_version() { # keeps_to_older_version REPLICA...
    for i in "$@"; do
        [ "$(counter "$i" level)" = "$BASE" ] || die "replica $i runs cluster version $(counter "$i" level), while a member offers only $BASE"
        shares_sessions "$i"
    done
}
ask() {
    echo "$1" >&"${WRITES[1]}"
    read -r ANSWER <&"${WRITES[0]}"
}

for i in 0 1 2; do TRIREME=$OLDER start "$i" cluster --format; done
for i in 0 1 2; do eventually 60 ready "$i" || die "the older cluster does not serve"; done
BASE=$(level)
# An operator installs the new command first, and makes a backup before the upgrade.
(cd "$WORK" && says 'has the state at slot' "$TRIREME" backup older.backup --data "$DIR/0")
file held "$LOG$STEP, \"level\": $BASE"
coproc WRITES { "$CLIENT" --rate "$RATE" "$BASE_PORT" $((BASE_PORT + 1)) $((BASE_PORT + 2)); }
sleep 6
ask mark
MARK=$EPOCHREALTIME
EVENTS=""
elapsed() { awk -v a="$MARK" -v b="$EPOCHREALTIME" 'BEGIN { printf "%.1f", b - a }'; }

replace 0 "$TRIREME" upgraded
# The highest level that anybody offers.
NEWEST=$("$TRIREME" status --json "$DIR/0" | grep -o '"level": [0-9]*' | tr -dc '0-9\n' | sort -n | tail -n 1)
keeps_to_older_version 0
replace 0 "$OLDER" cluster
say "replica 0 runs today's program, then the older one again"
replace 0 "$TRIREME" upgraded
replace 1 "$TRIREME" upgraded 4
keeps_to_older_version 0 1
replace 2 "$TRIREME" held
keeps_to_older_version 0 1 2
"$TRIREME" status --ready "$DIR/0"
replace 2 "$OLDER" cluster
say "replica 2 holds the level back, and goes back to the older program"
replace 2 "$TRIREME" upgraded
eventually 10 has_risen || die "the level has not risen: $("$TRIREME" status --ready "$DIR/0")"
"$TRIREME" status --ready "$DIR/0"

ask dip
say "the throughput was below 80 % of that before for ${ANSWER% *} ms at most"
[ "${ANSWER% *}" -le 1000 ] || die "that began ${ANSWER#* } ms after the mark$EVENTS"
echo verify >&"${WRITES[1]}"
CHECKED=$(cat <&"${WRITES[0]}") || true
say "$CHECKED"
[[ $CHECKED == *"missing 0"* && $CHECKED == *linearizable* && $CHECKED != *"not linearizable"* ]] || die "writes are missing"

SESSION=$(cli 0 session.open 600000)
expect SESSION.OPEN "$ID:*" "$SESSION"
for i in 0 1 2; do
    expect "number 0 of a session at replica $i" 1 "$(cli "$i" session.run "$SESSION" 0 0 incr once)"
    expect "a large SET at replica $i" OK "$(set_large "$i" $((2000000 + i)))"
    expect "STRLEN of the large value" $((2000000 + i)) "$(cli $(((i + 1) % 3)) strlen large)"
done
say "sessions and large values work at every replica"

[ "$BASE" != "$NEWEST" ] || exit 0
# There is no way back now, and the older program says so.
stop 1
content() { find "$DIR/1" -type f ! -name lock ! -name counters -print0 | sort -z | xargs -0 sha256sum; }
before=$(content)
cd "$WORK"
refuses 'start the newer' timeout 20 "$OLDER" serve --config "$DIR/cluster.json" --replica 1 --data "$DIR/1"
[ "$(content)" = "$before" ] || die "the older program has changed the data that it refused"
say "the older program refuses: $(grep -v '^ *$' said.log | tail -n 1)"
start 1 upgraded
eventually 60 ready 1 || die "replica 1 does not start again"
expect "number 0 of the session after a restart" 1 "$(cli 1 session.run "$SESSION" 0 0 incr once)"
expect "STRLEN of the large value after a restart" 2000002 "$(cli 1 strlen large)"
