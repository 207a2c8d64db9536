#!/usr/bin/env bash
# Machines whose clocks jump, with real processes: short steps back at all members, and an hour ahead and back at each in turn.
set -euo pipefail
SUITE=clocks
source "$(dirname "$0")/lib.sh"
DIR=$WORK/cluster
mkdir -p "$DIR"
file cluster ', "log": {"segmentMebibytes": 1, "segments": 8}'
gcc -O1 -Wall -Werror -shared -fPIC -o "$WORK/shifted-clocks.so" "$ROOT/Tests/EndToEnd/shifted-clocks.c" -ldl

shift_clocks() { # shift_clocks MILLISECONDS REPLICA...
    for replica in "${@:2}"; do
        python3 -Sc 'import os, struct, sys; os.write(os.open(sys.argv[1], os.O_WRONLY | os.O_CREAT), struct.pack("q", int(sys.argv[2]) * 10**6))' \
            "$WORK/shift-$replica" "$1"
    done
}
# The kernel's timers do not follow the shift, so an orderly end could wait for an hour.
end_children_of() { kill -KILL "$1" 2>/dev/null || true; }
ask() { timeout 20 redis-cli -p $((BASE_PORT + $1)) "${@:2}" 2>/dev/null; }
locks() { [ "$(ask 0 set lock first px 600000)" = OK ]; }
holds_lock() { [ "$(ask "$1" set lock second nx get px 600000)" = first ]; }
all_hold_lock() {
    for replica in 0 1 2; do eventually 30 holds_lock "$replica" || die "$1, replica $replica does not serve the lock's first holder"; done
}

shift_clocks 0 0 1 2
for i in 0 1 2; do
    launch "$i" "$WORK/replica-$i.log" env "LD_PRELOAD=$WORK/shifted-clocks.so" "CLOCK_SHIFT=$WORK/shift-$i" \
        "$TRIREME" serve --config "$DIR/cluster.json" --replica "$i" --data "$DIR/$i" --format
done
for i in 0 1 2; do eventually 60 counts "$i" || die "replica $i does not count"; done
eventually 20 locks || die "no lock can be taken"
# A jump has to meet a cut before the next readings come.
redis-cli -p "$BASE_PORT" -r -1 -i 0.002 incr n >/dev/null 2>&1 &
CHILDREN+=($!)

for i in 0 1 2; do
    shift_clocks 3600000 "$i"
    all_hold_lock "after a jump ahead at replica $i"
    shift_clocks 0 "$i"
    all_hold_lock "after a jump back at replica $i"
done

for milliseconds in -1 -12 -112; do
    shift_clocks "$milliseconds" 0 1 2
    all_hold_lock "after a step back"
done
say "no jump of a machine's clocks ended a replica or a lock"
