#!/usr/bin/env bash
# A container's defaults: io_uring is refused, 64 KiB of memory may be locked, and the user is an ordinary one without capabilities.
set -euo pipefail
source "$(dirname "$0")/lib.sh"

as_user=()
if [ "$(id -u)" = 0 ]; then
    as_user=(setpriv --reuid 65534 --regid 65534 --clear-groups --bounding-set -all --inh-caps -all)
    chmod 755 "$WORK"
    install -d -o 65534 -g 65534 "$WORK/home"
else
    mkdir "$WORK/home"
fi
# The program may lie where only its owner looks.
cp "$TRIREME" "$WORK/trireme"
install -D -m 755 "$ROOT/Tests/EndToEnd/no-uring.py" "$WORK/tools/no-uring.py"
# Takes the place of the shell that calls it, whose number is then the program's.
contained() {
    cd "$WORK/home"
    TMPDIR=$WORK/home HOME=$WORK/home exec prlimit --memlock=65536:65536 \
        "${as_user[@]}" "$WORK/tools/no-uring.py" "$WORK/trireme" "$@"
}

for durability in disk memory; do
    (contained bench --seconds 1 --warmup 0.5 --log 128 --durability $durability) >"$WORK/$durability.log" 2>&1 \
        || die "bench --durability $durability: exit code $?"
    grep -q 'agreement: all replicas' "$WORK/$durability.log" || die "bench --durability $durability: no agreement"
    [ "$(grep -c 'epoll and threads.*seccomp=unconfined' "$WORK/$durability.log")" = 1 ] \
        || die "bench --durability $durability: it does not say once what would allow io_uring"
    say "without io_uring, $durability: $(grep -m 1 'MB/s' "$WORK/$durability.log")"
done

status=0
(contained bench --io uring --seconds 1) >"$WORK/uring.log" 2>&1 || status=$?
if [ $status = 0 ] || ! grep -q 'io_uring is refused' "$WORK/uring.log"; then die "--io uring: started, or does not say why not"; fi

status=0
(contained tune check --profile throughput) >"$WORK/tune.log" 2>&1 || status=$?
[ $status -le 1 ] || die "tune check: exit code $status"

# One replica under the service that answers clients.
cat >"$WORK/home/cluster.json" <<END
{"clusterID": "$(tr -d - </proc/sys/kernel/random/uuid)", "interface": "lo", "allowSingleCopy": true,
 "group": {"address": "239.77.12.1", "port": $GROUP}, "log": {"segmentMebibytes": 4, "segments": 4},
 "members": [{"id": 0, "address": "127.0.0.1", "respPort": $BASE_PORT}]}
END
contained serve --config cluster.json --replica 0 --data data --format >"$WORK/serve.log" 2>&1 &
CHILDREN+=($!)
eventually 30 takes_writes 0 || die "a replica without io_uring does not answer"
say "a replica without io_uring serves"
