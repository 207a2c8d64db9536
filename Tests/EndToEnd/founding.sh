#!/usr/bin/env bash
# An operator's slips, with one command line for every start: second formats, a directory of another history, and copied directories.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
DIR=$WORK/cluster
mkdir -p "$DIR"
file cluster ', "log": {"segmentMebibytes": 1, "segments": 8}'

run() {
    for member; do
        : >"$WORK/replica-$member.log"
        start "$member" cluster --format
    done
}
end() { for member; do kill_it "$member"; done; }
vote() { for member; do eventually 60 counts "$member" || die "replica $member does not vote"; done; }
ask() { timeout 20 redis-cli -p $((BASE_PORT + $1)) "${@:2}" 2>/dev/null; }
answers() { [ "$(ask "${@:2}")" = "$1" ]; }
reads() { for member in "${@:2}"; do eventually 60 answers "$1" "$member" get owner || die "replica $member does not read $1"; done; }
write() { eventually 60 answers OK "$1" set owner "$2" || die "replica $1 takes no write"; }
tells() { eventually 60 grep -q "$2" "$WORK/replica-$1.log" || die "replica $1 does not say \"$2\""; }
waits() { for member; do ! ready "$member" || die "replica $member serves, and should wait"; done; }
# Across file systems, mv does the same.
move() { for member; do cp -a "$DIR/$member" "$DIR/moved" && rm -r "${DIR:?}/$member" && mv "$DIR/moved" "$DIR/$member"; done; }

run 0 1 2
vote 0 1 2
write 0 east
end 0 1 2
for member in 0 1; do mv "$DIR/$member" "$DIR/volume-$member"; done
run 0 1
tells 0 'waits for member 2'
waits 0 1
run 2
for member in 0 1; do tells $member 'too few members with data answer'; done
waits 0 1
end 0 1
for member in 0 1; do rm -r "${DIR:?}/$member" && mv "$DIR/volume-$member" "$DIR/$member"; done
run 0 1
vote 0 1
reads east 0 1
say "founding: two empty members found nothing beside a survivor, and return with their volumes"

end 0 1 2
mv "$DIR/2" "$DIR/survivor"
rm -r "${DIR:?}"/{0,1}
run 0 1 2
write 0 west
vote 0 1 2
end 2
rm -r "${DIR:?}/2"
cp -a "$DIR/survivor" "$DIR/2"
run 2
tells 2 'has another history'
tells 0 'replica 2 has another history'
write 0 north
waits 2
end 2
[ "$(counter 2 snapshotsInstalled)" = 0 ] && grep -rqa east "$DIR/2/log" && ! grep -rqa north "$DIR/2/log" || die "two histories were mixed"
rm -r "${DIR:?}/2"
run 2
vote 2
reads north 2
say "founding: a directory of another history keeps its data, and an empty one joins"

end 0 1 2
move 0 1 2
run 0 1 2
vote 0 1 2
reads north 0 1 2
for member in 0 1 2; do [ "$(counter "$member" readmissions)" = 0 ] || die "a moved directory was taken for an old copy"; done
say "founding: all directories move at once"

# Only member 0 sees the write that the copy lacks.
end 1 2
cp -a "$DIR/1" "$DIR/copy"
run 1
write 0 south
end 1
rm -r "${DIR:?}/1"
mv "$DIR/copy" "$DIR/1"
kill -STOP "${PIDS[0]}"
run 1 2
tells 1 'waits for member 0'
waits 1 2
kill -CONT "${PIDS[0]}"
ends_with_error 1 || die "an old copy runs on"
run 1
reads south 0 1 2
vote 0 1 2
say "founding: an old copy does not vote with a member that has missed a write"

end 1 2
move 1
run 1
tells 1 'delete the file origin'
end 1
rm "$DIR/1/origin"
run 1
write 1 moved
say "founding: the operator accepts a moved directory while a member is lost"

change() { eventually 60 "$TRIREME" member "$@" --data "$DIR/1" >"$WORK/member.log" 2>&1 || die "member $*: $(cat "$WORK/member.log")"; }
run 2
vote 2
change add --address 127.0.0.1
"$TRIREME" member file --data "$DIR/1" >"$DIR/grown.json"
start 3 grown --join
vote 3
change remove 0
"$TRIREME" member file --data "$DIR/1" >"$DIR/changed.json"
end 2
rm -r "${DIR:?}/2"
start 2 changed --format
reads moved 2
say "founding: after the members have changed, an empty one waits for the present ones only"
