#!/usr/bin/env bash
# One replica's trouble stays with it: a read that crashes, a log that nobody reads, and deleted files.
# Also the advice after a trap in a timer or at the end of a session.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
DIR=$WORK/cluster
mkdir -p "$DIR"
cd "$WORK"
ulimit -c 0
LOG=', "log": {"segmentMebibytes": 1, "segments": 8}'
ln -s "$ROOT/.build/release/libtrireme.so" libtrireme.so.1
gcc -std=gnu11 -Wall -Werror -I "$ROOT/Sources/Bindings/CTriremeAPI/include" "$ROOT/Tests/CInterface/Crashes/main.c" libtrireme.so.1 \
    -Wl,-rpath,"$WORK" -o service || die "the service does not build"
ADDRESSES=127.0.0.1:$BASE_PORT,127.0.0.1:$((BASE_PORT + 1)),127.0.0.1:$((BASE_PORT + 2))

serve() { launch "$1" "$WORK/replica-$1.log" ./service serve "$DIR/cluster.json" "$1" "$DIR/$1" "127.0.0.1:$((BASE_PORT + $1))" "$2"; }
ended() { for i in 0 1 2; do if has_ended "$i"; then echo "$i"; fi; done; }
any_has_ended() { [ -n "$(ended)" ]; }
all_ready() { for i in 0 1 2; do eventually 60 ready "$i" || die "replica $i is not ready"; done; }
end_all() { for i in 0 1 2; do kill_it "$i" 2>/dev/null || true; done; }
found() { # found SETTINGS
    rm -rf "${DIR:?}"/*
    file cluster "$LOG$1"
    for i in 0 1 2; do serve "$i" format; done
    all_ready
}
crash_in_read() {
    ./service read "$ADDRESSES" "$1" || die "the outcomes around the read '$1' are wrong"
    eventually 30 any_has_ended || die "the read '$1' has ended no replica"
    local victim
    victim=$(ended)
    [ "${#victim}" = 1 ] || die "the read '$1' has ended the replicas $victim"
    # The client of the slow read has left by then, and a killed process logs nothing.
    if [[ $1 != slow && $1 != killed ]]; then
        grep -q "crashes in a remote client's read of ${#1} bytes" "$WORK/replica-$victim.log" || die "the log does not name the read"
    fi
    serve "$victim" open
    all_ready
}
# The replica that returns from the long read must not go on to the crashing one.
crash_behind_long_read() {
    crash_in_read long
    all_count 'commands 0, timers 0, sessions 0'
}
has_counts() { [ "$(./service counts "127.0.0.1:$((BASE_PORT + $1))")" = "$2" ]; }
all_count() { for i in 0 1 2; do eventually 30 has_counts "$i" "$1" || die "replica $i does not have $1"; done; }
trap_and_fix() { # trap_and_fix COMMAND CALL
    ./service submit "$ADDRESSES" "$1" || die "the command '$1' fails"
    eventually 30 any_has_ended || die "no replica traps in $2"
    end_all
    for i in 0 1 2; do FIXED=1 serve "$i" open; done
    all_ready
    grep -q "ended in $2.*start all replicas with the fix: nothing is lost" "$WORK"/replica-?.log || die "the log does not blame $2"
}

export ROUTED=1
found ', "partitions": 2, "execution": "split", "onDivergence": "refuse"'
for read in route null slow; do crash_in_read "$read"; done
crash_behind_long_read
end_all
unset ROUTED
found ''
for read in abort deep exit slow killed; do crash_in_read "$read"; done
crash_behind_long_read

trap_and_fix timer 'a timer'
all_count 'commands 1, timers 1, sessions 0'
end_all
found ''
trap_and_fix session sessionEnded
all_count 'commands 1, timers 0, sessions 1'
end_all

# The pipe of replica 0 is full from its start on. FLUSHALL is logged by a thread that serves Redis clients.
rm -r "${DIR:?}"/[012]
mkfifo pipe
exec 9<>pipe
dd if=/dev/zero of=pipe bs=4096 oflag=nonblock 2>/dev/null || true
launch 0 pipe "$TRIREME" serve --config "$DIR/cluster.json" --replica 0 --data "$DIR/0" --format
for i in 1 2; do start "$i" cluster --format; done
eventually 60 takes_writes 0 || die "a replica whose log is blocked does not serve"
[ "$(timeout 20 redis-cli -p "$BASE_PORT" flushall)" = OK ] && takes_writes 0 || die "a log line holds clients up"
says 'the ordering is classic' "$TRIREME" status "$DIR/0"
says 'the ordering is classic' on_terminal "$TRIREME" status "$DIR/0"
[ "$(on_terminal "$TRIREME" status "$DIR" | fold -w 80 | wc -l)" -lt 24 ] || die "the status of a cluster does not fit a terminal"
says stateHash on_terminal "$TRIREME" status --verbose "$DIR/0"
kill -TERM "${PIDS[0]}"
rm "$DIR/1/log/00000005.segment"
eventually 30 has_ended 0 && wait "${PIDS[0]}" || die "SIGTERM does not end a replica whose log is blocked"
eventually 30 has_ended 1 && grep -q '5.segment was deleted' "$WORK/replica-1.log" || die "a replica goes on with a deleted file"
say "contained: ten crashing reads ended one replica each, two traps cost no command, a blocked log stopped nothing, and a deleted file ended its replica"
