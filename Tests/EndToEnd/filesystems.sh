#!/usr/bin/env bash
# Three durable replicas on each kind of file system, which runs full and is freed again, under load. A replica goes on or tells its
# clients that its disk is full; one that is killed meanwhile starts again, or says why not; once there is room all go on by themselves;
# no acknowledged write is missing, and no process dies of a signal that nobody sent.
#   FILE_SYSTEMS="ext4 xfs btrfs overlayfs tmpfs" Tests/EndToEnd/filesystems.sh
set -euo pipefail
# Mounts end with this test.
[ -n "${OWN_MOUNTS:-}" ] || ! unshare --mount true 2>/dev/null || OWN_MOUNTS=yes exec unshare --mount --propagation private "$0" "$@"
source "$(dirname "$0")/lib.sh"
has_loops || skip_all "root and loop devices"
PORTS=("$BASE_PORT" $((BASE_PORT + 1)) $((BASE_PORT + 2)))
DISK=$WORK/disk
DIR=$DISK/cluster
# A backtrace would take longer than the rest.
export SWIFT_BACKTRACE=enable=no
unmount() {
    local place
    for place in "$DISK" "$WORK/layers"; do
        # What a process that was killed still holds goes with it.
        ! mountpoint -q "$place" || umount "$place" 2>/dev/null || umount -l "$place"
    done
}

# image KIND MIB PLACE: a new file system in a file. Fails where this machine has not got it.
image() {
    command -v "mkfs.$1" >/dev/null || return 1
    rm -f "$WORK/image"
    truncate -s "$2M" "$WORK/image"
    "mkfs.$1" -q "$WORK/image" >/dev/null 2>&1 && mkdir -p "$3" && mount -o loop "$WORK/image" "$3" 2>/dev/null
}
make_file_system() {
    mkdir -p "$DISK"
    case $1 in
        ext4 | btrfs) image "$1" 400 "$DISK" ;;
        xfs) image xfs 400 "$DISK" ;;
        tmpfs) mount -t tmpfs -o size=400m none "$DISK" ;;
        overlayfs)
            image ext4 400 "$WORK/layers" && mkdir -p "$WORK"/layers/{lower,upper,work} \
                && mount -t overlay -o "lowerdir=$WORK/layers/lower,upperdir=$WORK/layers/upper,workdir=$WORK/layers/work" none "$DISK"
            ;;
        *) die "FILE_SYSTEMS has \"$1\"; it must be ext4, xfs, btrfs, overlayfs or tmpfs" ;;
    esac
}

runs() { kill -0 "${PIDS[$1]}" 2>/dev/null; }
# What a replica answers to a write: OK, full, nothing, or something else. It answers nothing while its log has room and the others' have
# none: it took the write, and nobody can decide it. Some seconds later it calls that write's outcome unknown, and refuses new ones.
answer() {
    local said
    said=$(timeout 3 redis-cli -p "${PORTS[$1]}" set "probe:$1" 1 2>&1) || true
    case $said in
        OK) echo OK ;;
        *"disk is full"*) echo full ;;
        "" | "UNKNOWN nothing was decided here"* | *"no command of its clients is being decided"*) echo nothing ;;
        *) echo "\"$said\"" ;;
    esac
}
is_ok() { [ "$(answer "$1")" = OK ]; }
all_ok() { is_ok 0 && is_ok 1 && is_ok 2; }
answers_or_ended() { [[ $(answer "$1") =~ ^(OK|full|nothing)$ ]] || ! runs "$1"; }
# Waits for its end. CODE is its exit code; a signal would be 128 and more.
end() {
    CODE=0
    wait "${PIDS[$1]}" 2>/dev/null || CODE=$?
}

# Every byte that becomes free is taken, until the file is gone.
keep_full() {
    while [ -e "$WORK/full" ]; do
        cat /dev/zero >>"$DISK/filler" 2>/dev/null || true
        sleep 0.1
    done
    rm -f "$DISK/filler"
}

try_file_system() {
    local kind=$1 allow=false seen=() loads restarted since i answers
    if ! make_file_system "$kind"; then
        unmount
        skip "$kind" "a kernel that mounts it, and its mkfs (e2fsprogs, xfsprogs, btrfs-progs)"
        return
    fi
    mkdir "$DIR"
    if [ "$kind" = tmpfs ]; then
        write_configuration false
        start 0 cluster --format
        end 0
        [ "$CODE" = 1 ] && grep -q 'tmpfs.*memory.*allowMemoryFileSystem' "$WORK/replica-0.log" && [ ! -e "$DIR/0" ] \
            || die "tmpfs: a durable replica was not refused in a sentence"
        allow=true
    fi
    write_configuration "$allow"
    for i in 0 1 2; do start "$i" cluster --format; done
    eventually 60 all_ok || die "$kind: the replicas do not answer"
    if [ "$kind" = btrfs ]; then
        lsattr "$DIR/0/log/00000000.segment" "$DIR/0/superblock" | awk '$1 !~ /C/ { exit 1 }' \
            || die "btrfs: the log is written with copy-on-write"
    fi

    coproc WRITES { "$CLIENT" "${PORTS[@]}" 2>"$WORK/client.log"; }
    local client=$WRITES_PID
    CHILDREN+=("$client")
    sleep 1
    touch "$WORK/full"
    keep_full &
    local filler=$!
    CHILDREN+=("$filler")
    # More than the logs hold.
    loads=()
    for i in 0 1 2; do
        timeout 6 redis-benchmark -p "${PORTS[$i]}" -t set -n 30000 -d 1000 -P 16 -c 5 -r 100 -q >/dev/null 2>&1 &
        loads+=($!)
    done
    wait "${loads[@]}" || true
    for i in 0 1 2; do
        runs "$i" || { end "$i"; die "$kind, full: replica $i ended with code $CODE"; }
        seen+=("$(answer "$i")")
    done
    [[ " ${seen[*]} " =~ ^(\ (OK|full|nothing))+\ $ ]] && [ "${seen[*]}" != "nothing nothing nothing" ] \
        || die "$kind, full: the replicas answer ${seen[*]}"

    # Its counters are no part of what it has to keep; without room for new ones it does without.
    kill -KILL "${PIDS[2]}"
    end 2
    rm -f "$DIR/2/counters"
    start 2 cluster
    eventually 30 answers_or_ended 2 || die "$kind, full: the replica that was started again answers $(answer 2)"
    restarted="starts again"
    if ! runs 2; then
        end 2
        [ "$CODE" -lt 128 ] || die "$kind, full: the replica that was started again died of signal $((CODE - 128))"
        restarted="does not start again ($(tail -n 1 "$WORK/replica-2.log"))"
    fi

    rm "$WORK/full"
    wait "$filler" || true
    since=$SECONDS
    runs 2 || start 2 cluster
    eventually 60 all_ok || die "$kind, freed: the replicas answer $(answer 0), $(answer 1), $(answer 2)"
    say "$kind: full: the replicas answer ${seen[*]}, one that was killed $restarted; freed: all go on after $((SECONDS - since)) s"
    # bash forgets its end of the pipe when the client ends.
    exec {answers}<&"${WRITES[0]}"
    echo verify >&"${WRITES[1]}"
    while read -r -t 120 i <&"$answers"; do say "$kind: $i"; done || true
    exec {answers}<&-
    wait "$client" || die "$kind: acknowledged writes are missing, or no order explains what clients saw"
    for i in 0 1 2; do
        kill -TERM "${PIDS[$i]}"
        end "$i"
        [ "$CODE" = 0 ] || die "$kind: replica $i ended with code $CODE after SIGTERM"
    done
    unmount
}

write_configuration() {
    cat >"$DIR/cluster.json" <<J
{"clusterID": "$ID", "interface": "lo", "durability": "disk", "allowMemoryFileSystem": $1,
 "group": {"address": "239.77.11.1", "port": $GROUP}, "log": {"segmentMebibytes": 1, "segments": 8},
 "members": [$(for i in 0 1 2; do echo "{\"id\": $i, \"address\": \"127.0.0.1\", \"respPort\": ${PORTS[$i]}}"; done | paste -sd,)]}
J
}

for kind in ${FILE_SYSTEMS:-ext4 xfs btrfs overlayfs tmpfs}; do try_file_system "$kind"; done
