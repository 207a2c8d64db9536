#!/usr/bin/env bash
# Settings of the cluster's file change between starts, over data that other settings have written: first at one replica, then at all.
# Each change works, or the start is refused with a reason and leaves the data as it was.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
DIR=$WORK/cluster
mkdir -p "$DIR"
LOG=', "log": {"segmentMebibytes": 4, "segments": 12}'
file first "$LOG"
cp "$DIR/first.json" "$DIR/cluster.json"
file low "$LOG"',  "batchBytes": 4096, "windowBatches": 1, "sealAfterMicroseconds": 0, "catchUpPercent": 1, "ordering": "fast",
 "dissemination": "unicast"'
# From here on the log is longer.
LOG=', "log": {"segmentMebibytes": 4, "segments": 16}'
file high "$LOG"', "batchBytes": 61440, "windowBatches": 64, "catchUpPercent": 100,
 "sealAfterMicroseconds": 100000, "ordering": "adaptive", "announcedMembers": 2'
file back "$LOG"

restart() { # restart REPLICA FILE
    kill "${PIDS[$1]}"
    wait "${PIDS[$1]}" 2>/dev/null || true
    start "$1" "$2"
    eventually 30 takes_writes "$1" || die "replica $1 does not answer with the settings $2"
}
# Large commands fill large batches, also where the replica that receives them sends small ones.
load() { # load REPLICA BYTES
    timeout 120 redis-benchmark -p $((BASE_PORT + $1)) -t set -n 600 -d "$2" -P 4 -c 4 -r 200 -q >>"$WORK/redis.log" 2>&1 ||
        die "redis-benchmark met an error at replica $1"
}

for i in 0 1 2; do start "$i" first --format; done
for i in 0 1 2; do eventually 60 takes_writes "$i" || die "replica $i does not answer"; done
load 0 40000
for settings in low high back; do
    for i in 2 0 1; do
        restart "$i" "$settings"
        # The others still have the settings of before.
        [ "$i" = 2 ] && load 0 $([ "$settings" = low ] && echo 40000 || echo 3000)
        load "$i" 3000
    done
    eventually 60 stay_equal || die "the states differ with the settings $settings: $("$TRIREME" status "$DIR" | grep -E 'executedSlot|isStranded|isForgetful')"
    say "settings $settings: at one replica, then at all: they agree at slot $(status_row executedSlot | awk '{ print $1 }')"
done

# What cannot change is refused, and the data stays as it is.
kill "${PIDS[1]}"
wait "${PIDS[1]}" 2>/dev/null || true
content() { find "$DIR/1" -type f ! -name lock ! -name counters -print0 | sort -z | xargs -0 sha256sum; }
before=$(content)
refused() { # refused WHAT WANTED-TEXT
    "$TRIREME" serve --config "$DIR/refused.json" --replica 1 --data "$DIR/1" >"$WORK/refused.log" 2>&1 && die "$1 was not refused"
    grep -q "$2" "$WORK/refused.log" || die "$1 was refused without its reason: $(cat "$WORK/refused.log")"
    [ "$(content)" = "$before" ] || die "$1 was refused, and the data has changed"
}
CLUSTER=00000000000000000000000000000001 file refused "$LOG"
refused "another clusterID" "belongs to cluster [0-9a-f]\{32\}, .* not to cluster 00000000000000000000000000000001,"
file refused ', "log": {"segmentMebibytes": 8, "segments": 16}'
refused "another size of segments" "log.segmentMebibytes"
file refused "$LOG"', "quorums": [3, 2, 3]'
refused "other quorums" "quorums"
MORE_MEMBERS=', {"id": 3, "address": "127.0.0.1", "respPort": 6599}' file refused "$LOG"
refused "one more member" "members"
file refused "$LOG"', "durability": "memory"'
refused "durability memory over a log" "memory"
start 1 back
eventually 30 takes_writes 1 || die "it does not start any more with its own settings"
eventually 60 stay_equal || die "the states differ after the refused starts"
say "refused with a reason, the data untouched: clusterID, log.segmentMebibytes, quorums, members, durability"
