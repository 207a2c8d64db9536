#!/usr/bin/env bash
# What happens to the files of a replica between two starts: a first start that was killed, missing files, another number of segments,
# a full disk. Each time the keys are there, or the replica says what is lost.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
DIR=$WORK/data
mkdir "$DIR"

write_configuration() { # segments, and more settings
    echo '{"clusterID":"cd1503e4363a5c729840eddf723e36c8","members":[{"id":0,"address":"127.0.0.1","respPort":'"$BASE_PORT"'}],
        "interface":"lo","group":{"port":'"$GROUP"'},"allowSingleCopy":true,"log":{"segmentMebibytes":1,"segments":'"$1"'}}' >"$WORK/cluster.json"
}
# Starts the replica in a directory, with more arguments if there are any, and waits until it answers. Returns 1 if it ends instead.
begin() {
    # What an earlier start has said must not pass for this one's.
    : >"$WORK/serve.log"
    "$TRIREME" serve --config "$WORK/cluster.json" --replica 0 --data "$@" >"$WORK/serve.log" 2>&1 &
    pid=$!
    CHILDREN+=("$pid")
    until grep -q '^replica 0 pid' "$WORK/serve.log"; do
        kill -0 "$pid" 2>/dev/null || return 1
        sleep 0.05
    done
}
end() {
    kill "-${1:-TERM}" "$pid"
    wait "$pid" 2>/dev/null || true
}
ask() { redis-cli -p "$BASE_PORT" "$@"; }
# So much that the log goes round several times.
fill() {
    redis-benchmark -p "$BASE_PORT" -n 4000 -c 4 -d 3000 -r 500 -t set -q >/dev/null
    ask set last "$1" >/dev/null
}
code() { local status=0; "$@" >"$WORK/code.log" 2>&1 || status=$?; echo "$status"; }

# A first start that was killed while it wrote the log's zeros.
write_configuration 2000
"$TRIREME" serve --config "$WORK/cluster.json" --replica 0 --data "$DIR/0" --format >"$WORK/killed.log" 2>&1 &
killed=$!
CHILDREN+=("$killed")
eventually 20 test -s "$DIR/0/log/00001990.segment" || die "files: the first start never began"
kill -KILL "$killed"
wait "$killed" 2>/dev/null || true
write_configuration 8
! begin "$DIR/0" || die "files: started without having been formatted"
grep -q 'start it again with --format' "$WORK/serve.log" || die "files: does not say how a first start goes on"
begin "$DIR/0" --format || die "files: a first start that was killed cannot be finished"
fill one
end

# Another number of segments, up and down, and a restart at once each time.
for segments in 16 15; do
    write_configuration $segments
    begin "$DIR/0" || die "files: log.segments cannot become $segments"
    [ "$(ask get last)" = one ] || die "files: a key is lost with $segments segments"
    [ "$(find "$DIR/0" -name '*.segment' | wc -l)" = $segments ] || die "files: not $segments segments"
    fill one
    end KILL
done
sed -i 's/"segmentMebibytes":1/"segmentMebibytes":2/' "$WORK/cluster.json"
! begin "$DIR/0" || die "files: log.segmentMebibytes may change"
grep -q 'set it back' "$WORK/serve.log" || die "files: does not say that log.segmentMebibytes has to be set back"
write_configuration 15

# Missing files. What verify says is what happens.
unnamed=snapshot/0
grep -q 'in snapshot/0' <("$TRIREME" log verify "$DIR/0") && unnamed=snapshot/1
rm "$DIR/0/$unnamed"
[ "$(code "$TRIREME" log verify "$DIR/0")" = 0 ] || die "files: verify misses a file that nothing needs"
begin "$DIR/0" || die "files: does not start without $unnamed"
[ "$(ask get last)" = one ] || die "files: a key is lost with $unnamed"
end
cp -a "$DIR/0" "$DIR/1"
rm "$DIR/1/superblock"
[ "$(code "$TRIREME" log verify "$DIR/1")" = 2 ] || die "files: verify accepts a directory without its superblock"
for format in "" --format; do
    ! begin "$DIR/1" $format || die "files: a replica that has run starts without its superblock $format"
    grep -q 'superblock is missing' "$WORK/serve.log" || die "files: does not say that the superblock is missing"
done
rm -rf "$DIR/1"

# A full disk, and no counters page on it.
if has_loops && command -v mkfs.ext4 >/dev/null; then
    cat >"$WORK/full.sh" <<'END'
set -e
truncate -s 64M "$1/disk"
mkfs.ext4 -q "$1/disk"
mkdir "$1/mount"
mount -o loop "$1/disk" "$1/mount"
serve() { SWIFT_BACKTRACE=enable=no timeout -s TERM 3 "$2" serve --config "$1/cluster.json" --replica 0 --data "$1/mount/0" $3; }
serve "$1" "$2" --format || [ $? = 124 ]
rm "$1/mount/0/counters"
dd if=/dev/zero of="$1/mount/filler" bs=64k 2>/dev/null || true
dd if=/dev/zero of="$1/mount/rest" bs=1k 2>/dev/null || true
status=0
serve "$1" "$2" || status=$?
# The kernel may hold the files of a replica that has just ended for a moment longer.
umount -l "$1/mount"
exit $status
END
    status=0
    unshare -m --propagation private bash "$WORK/full.sh" "$WORK" "$TRIREME" >"$WORK/full.log" 2>&1 || status=$?
    [ "$status" = 124 ] || die "files: on a full disk a replica ends with code $status instead of running"
    grep -q 'the disk is full' "$WORK/full.log" || die "files: does not say that there is no room for the counters page"
else
    skip "a full disk" "root, loop devices and mkfs.ext4"
fi
say "files: a first start finished, 16 and 15 segments, missing files, a full disk"
