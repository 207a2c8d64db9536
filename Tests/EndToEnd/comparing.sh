#!/usr/bin/env bash
# Wrong clocks and states that differ, with real processes: a member whose clock is years ahead, a join with such a clock, a backup from the
# future, and a replica that is outvoted, and repairs itself.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
FAKETIME_LIBRARY=$(find /usr/lib -name libfaketimeMT.so.1 -print -quit)
[ -n "$FAKETIME_LIBRARY" ] || die "libfaketime is missing: install Debian's faketime"
DIR=$WORK/cluster
mkdir -p "$DIR"
LOG=', "log": {"segmentMebibytes": 1, "segments": 8}'
file cluster "$LOG"

start() { # start REPLICA CLOCK [OPTION]
    local clock=()
    # The library changes the environment of the first process that loads it, and a Swift program would lose its arguments by that.
    [ "$2" = right ] || clock=("LD_PRELOAD=$FAKETIME_LIBRARY" "FAKETIME=$2" DONT_FAKE_MONOTONIC=1 env)
    : >"$WORK/replica-$1.log"
    launch "$1" "$WORK/replica-$1.log" env "${clock[@]}" "$TRIREME" serve --config "$DIR/cluster.json" --replica "$1" --data "$DIR/$1" "${@:3}"
}
# Only a process that ends by itself removes the library's shared memory.
unmount() { for pid in "${CHILDREN[@]}"; do rm -f "/dev/shm/faketime_shm_$pid" "/dev/shm/sem.faketime_sem_$pid"; done; }
all_count() { for i in 0 1 2; do eventually 60 counts "$i" || die "replica $i does not count"; done; }
ask() { timeout 20 redis-cli -p $((BASE_PORT + $1)) "${@:2}" 2>/dev/null; }
answers() { [ "$(ask "${@:2}")" = "$1" ]; }
logs() { grep -q "$2" "$WORK/replica-$1.log"; }
shows() { grep -q "$2" <("$TRIREME" status --ready "$DIR/$1" 2>&1); }
discard_all() {
    for i in 0 1 2; do
        kill_it "$i"
        rm -r "${DIR:?}/$i"
    done
}
restore() { "$TRIREME" restore "$WORK/backup" --config "$DIR/cluster.json" --replica "$1" --data "$DIR/$1"; }

# One clock is ten years ahead.
start 0 +10y --format
for i in 1 2; do start "$i" right --format; done
all_count
eventually 20 answers OK 0 set session x ex 3600 || die "no key can be set"
for agreed in $(($(ask 1 expiretime session) - 3600)) "$(ask 0 time | head -n 1)"; do
    ((agreed - $(date +%s) < 60 && $(date +%s) - agreed < 60)) || die "the agreed time is $agreed"
done
eventually 20 logs 1 'replica 0 is 10.0 years ahead' || die "the log does not name the wrong clock"
shows 0 'this replica is 10.0 years ahead' || die "status does not name the wrong clock"

# A machine joins with a wrong clock, and its successor with a right one.
for clock in +1d -20y right; do
    kill_it 0
    rm -r "${DIR:?}/0"
    start 0 "$clock" --join
    eventually 30 counts 0 || die "a machine whose clock is $clock does not join"
done
answers x 0 get session || die "a key with an hour to live is gone"

# All clocks are ahead while a backup is made. Spans run out in the cluster that begins with it.
for i in 0 1 2; do kill_it "$i"; done
for i in 0 1 2; do start "$i" +2d; done
all_count
answers '' 0 get session || die "a key is served two days after its end"
ask 0 set kept 1 >/dev/null
"$TRIREME" backup "$WORK/backup" --data "$DIR/0" >/dev/null
discard_all
CLUSTER=$(restore 0 2>&1 | grep -o '[0-9a-f]\{32\}' || true)
file cluster "$LOG"
start 1 right
wait "${PIDS[1]}" && die "a member founds a restored cluster empty"
logs 1 'begins with a backup' || die "the refusal does not name the backup"
for i in 0 1 2; do
    restore "$i" >/dev/null
    start "$i" right
done
all_count
answers OK 0 set lock a nx px 500 || die "no lock can be taken"
eventually 10 answers OK 1 set lock b nx px 500 || die "a lock of half a second does not run out"
eventually 10 logs 2 'the agreed time is 2.0 days ahead' || die "the log does not say that the time is ahead"

# An earlier release's clusterID does not say that its cluster begins with a backup. All found it empty, and one is then restored and outvoted.
discard_all
CLUSTER=${ID:0:16}00000000${CLUSTER:24}
file cluster "$LOG"
for i in 0 1 2; do start "$i" right --format; done
eventually 60 answers 1 1 incr n || die "the empty members do not serve"
kill_it 0
rm -r "${DIR:?}/0"
[[ $(restore 0 2>&1) == *'does not keep members from starting empty'* ]] || die "restore does not warn of such a clusterID"
for _ in $(seq 100); do echo incr n; done | ask 1 >/dev/null
start 0 right
eventually 30 logs 0 'serves again once its state has stayed equal' || die "an outvoted replica does not take the majority's state"
logs 0 "state differs from the majority's" || die "the log does not tell of the difference"
! "$TRIREME" member resync --data "$DIR/1" 2>"$WORK/resync.log" || die "the majority's state was discarded"
# The operator need not wait for the 10 s after which it would serve by itself.
"$TRIREME" member resync --data "$DIR/0" >"$WORK/resync.log" || ready 0 || die "member resync fails"
eventually 30 ready 0 || die "the replica does not serve after its resync"
eventually 30 stay_equal || die "the states differ: $(status_row stateHash)"
[[ $("$TRIREME" status --json "$DIR/0") =~ \"resyncs\"\ *:\ *1 ]] || die "no counter shows the repair"
answers '' 0 get kept || die "the outvoted state is still served"
say "comparing: one wrong clock moved nothing, spans ran out after a backup from the future, and an outvoted replica took the majority's state"
