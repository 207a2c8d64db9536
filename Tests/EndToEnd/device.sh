#!/usr/bin/env bash
# Three replicas with their logs on loop devices: sectors of 512 and of 4,096 bytes, and one without io_uring. They are killed, refused with
# the wrong device, inspected, replaced and recovered. Then the bench uses the devices. It touches only loop devices that it has made.
set -euo pipefail
# Mounts end with this test.
[ "$(id -u)" != 0 ] || [ -n "${OWN_MOUNTS:-}" ] || ! unshare --mount true 2>/dev/null \
    || OWN_MOUNTS=yes exec unshare --mount --propagation private "$0" "$@"
source "$(dirname "$0")/lib.sh"
source "$(dirname "$0")/loop.sh"
has_loops || skip_all "root and loop devices"
DIR=$WORK
cd "$WORK"
for sector in 512 4096 512; do new_loop 80 $sector; done

# devices NAME DEVICE...: a cluster file whose members have these devices.
devices() {
    file "$1" ', "log": {"segmentMebibytes": 1, "segments": 8}'
    sed -i -e "s|\"id\": 0,|& \"logDevice\": \"$2\", \"pollLogDevice\": true,|" -e "s|\"id\": 1,|& \"logDevice\": \"$3\",|" \
        -e "s|\"id\": 2,|& \"logDevice\": \"$4\",|" "$1.json"
}
start_on_device() { if [ "$1" = 2 ]; then TRIREME_IO=threads start "$1" cluster "${@:2}"; else start "$1" cluster "${@:2}"; fi; }
# refused WORDS ARGUMENT...: trireme fails with these words.
refused() {
    local words=$1
    shift
    ! timeout 60 "$TRIREME" "$@" >refused.log 2>&1 || die "trireme $* was not refused"
    grep -q -- "$words" refused.log || die "trireme $* does not say \"$words\": $(cat refused.log)"
}
counts_to() { [ "$(timeout 5 redis-cli -p $((BASE_PORT + $1)) get counter:__rand_int__ 2>&1)" = "$2" ]; }
add() { redis-benchmark -p "$BASE_PORT" -t incr,set -d 4000 -c 4 -P 10 -n 1600 -q >/dev/null; }

devices cluster "${LOOPS[@]}"
first=(serve --config cluster.json --replica 0 --data 0)
mkfs.ext4 -q "${LOOPS[0]}"
mkdir mounted
mount "${LOOPS[0]}" mounted
refused "it is in use" "${first[@]}" --format
umount mounted
refused "holds an ext4 file system" "${first[@]}" --format
erase "${LOOPS[0]}"

# A device in memory, and its partitions. Their nodes appear only where /dev is the kernel's.
mount -t tmpfs tmpfs mounted
new_loop 32 512 mounted/image
spare=${LOOPS[3]}
unset 'LOOPS[3]'
devices spare "$spare" "${LOOPS[1]}" "${LOOPS[2]}"
refused "a loop device on tmpfs" serve --config spare.json --replica 0 --data 0 --format
if addpart "$spare" 1 63 24000 && addpart "$spare" 2 32768 24000 && [ -b "${spare}p1" ]; then
    devices spare "${spare}p1" "${spare}p2" "${LOOPS[2]}"
    sed -i 's/"log":/"allowMemoryFileSystem": true, &/' spare.json
    refused "begins at byte 32256" serve --config spare.json --replica 0 --data 0 --format
    "$TRIREME" serve --config spare.json --replica 1 --data part --format >part.log 2>&1 &
    CHILDREN+=($!)
    eventually 60 "$TRIREME" log verify part >looked.log 2>&1 || die "a log on a partition does not verify"
    kill -KILL $! && { wait $! 2>/dev/null || true; }
fi

for id in 0 1 2; do start_on_device $id --format; done
for id in 0 1 2; do eventually 60 ready $id || die "replica $id does not start"; done
grep -q 'pollLogDevice has no effect' replica-0.log || die "nobody says that pollLogDevice has no effect"
add
cp "${LOOPS[1]}" during-the-run
for command in verify stat inspect; do "$TRIREME" log $command 0 >looked.log || die "log $command beside a replica"; done
add
stop 1
for id in 0 2; do kill_it $id; done

cp "${LOOPS[1]}" latest
dd if=during-the-run of="${LOOPS[1]}" bs=1M conv=fsync status=none
refused "older copy" serve --config cluster.json --replica 1 --data 1
dd if=latest of="${LOOPS[1]}" bs=1M conv=fsync status=none
devices swapped "${LOOPS[1]}" "${LOOPS[0]}" "${LOOPS[2]}"
refused "holds a log of replica 1" serve --config swapped.json --replica 0 --data 0
refused "holds a log of replica 1" log verify 0 --log-device "${LOOPS[1]}"
for id in 0 1 2; do start_on_device $id; done
for id in 0 1 2; do eventually 60 counts_to $id 3200 || die "replica $id has lost writes"; done

# A member loses its directory.
stop 1
rm -r 1
refused "then needs --join" serve --config cluster.json --replica 1 --data 1 --join
erase "${LOOPS[1]}"
start_on_device 1 --join
eventually 60 counts_to 1 3200 || die "the member that joined has not caught up"
for id in 0 1 2; do stop $id; done

# A new cluster begins with what one member holds.
"$TRIREME" recover --from 0 --config cluster.json rescue --accept-loss >recover.log 2>&1 || die "recover failed"
devices lost /dev/null "${LOOPS[1]}" "${LOOPS[2]}"
"$TRIREME" recover --from 0 --config lost.json snapshot-only --accept-loss >lost.log 2>&1 || die "recover fails without the device"
CLUSTER=$(grep -oP '"clusterID": ?"\K[0-9a-f]{32}' recover.log) devices cluster "${LOOPS[@]}"
rm -r 0 1 2
refused "holds a log of replica 0" restore --config cluster.json --replica 0 --data 0 rescue
for id in 0 1 2; do
    erase "${LOOPS[id]}"
    "$TRIREME" restore --config cluster.json --replica $id --data $id rescue >restore.log 2>&1 || die "restore failed"
    start_on_device $id
done
eventually 60 counts_to 2 3200 || die "the restored cluster has lost writes"
# Somebody erases a label during a run.
dd if=/dev/zero of="${LOOPS[2]}" bs=1M count=1 oflag=direct status=none
for id in 0 1 2; do stop $id; done
refused "somebody has written to its first MiB" serve --config cluster.json --replica 2 --data 2

bench=(bench --log 64 --seconds 0.3 --warmup 0.1 --data "$WORK" "${LOOPS[@]/#/--log-device=}")
refused "needs a blank device" "${bench[@]}"
"$TRIREME" log verify 0 >looked.log || die "the bench has touched a device that holds a log"
for loop in "${LOOPS[@]}"; do erase "$loop"; done
"$TRIREME" "${bench[@]}" --limits >bench.log 2>&1 || die "the bench failed"
grep -q 'durable writes' bench.log || die "--limits has not measured the devices"
for loop in "${LOOPS[@]}"; do cmp -s -n 1M "$loop" /dev/zero || die "the bench has not left $loop blank"; done
say "log devices: no acknowledged write is missing after kills, a join and a recovery, and wrong devices are refused"
