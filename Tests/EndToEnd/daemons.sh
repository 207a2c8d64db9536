#!/usr/bin/env bash
# `trireme bench --cluster` over daemons in namespaces: a sequencer that is killed, limits, a second controller, a controller that vanishes.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
has_namespaces || skip_all "root, iproute2 and network namespaces"

"$ROOT/Benchmarks/network/run" --daemons --seconds 3 --warmup 1 --log 128 --kill sequencer@1 --limits --data "$WORK" \
    --json "$WORK/result.json" --report "$WORK/report.html" >"$WORK/daemons.log" 2>&1 || die "daemons: exit code $?"
grep -q '"agreement": true' "$WORK/result.json" || die "daemons: no agreement"
[ "$(grep -c '"driver"' "$WORK/result.json")" = 3 ] || die "daemons: the report does not describe three hosts"
[ "$(grep -c '"durableWriteMegabytesPerSecond": [0-9]*\.' "$WORK/result.json")" -ge 4 ] || die "daemons: the hosts' limits are missing"
grep -q '<h2>Hosts</h2>' "$WORK/report.html" || die "daemons: the page has no hosts"
say "daemons: $(grep -m 1 'MB/s' "$WORK/daemons.log")"

# On loopback, where this test holds the daemons itself.
DIR=$WORK
"$TRIREME" keygen "$WORK/token"
sed 's/"respPort": \([0-9]*\)/"benchAddress": "127.0.0.1:\1"/' <<<"$(file cluster ', "durability": "memory"'; cat "$WORK/cluster.json")" >"$WORK/hosts.json"
for id in 0 1 2; do
    "$TRIREME" bench-daemon --config "$WORK/hosts.json" --replica $id --data "$WORK/host-$id" --token "$WORK/token" --replicas-here 3 \
        >"$WORK/daemon-$id.log" 2>&1 &
    CHILDREN+=($!)
done
for id in 0 1 2; do eventually 10 grep -q 'can be measured' "$WORK/daemon-$id.log" || die "daemon $id does not listen"; done
measure() { "$TRIREME" bench --cluster "$WORK/hosts.json" --token "$WORK/token" --warmup 0.2 "$@"; }
# Not through the function: then the process that is killed would be a shell around this one.
"$TRIREME" bench --cluster "$WORK/hosts.json" --token "$WORK/token" --seconds 60 >"$WORK/vanishing.log" 2>&1 &
pid=$!
CHILDREN+=($pid)
eventually 20 grep -q 'commands/s   p50' "$WORK/vanishing.log" || die "the run that is to vanish never began"
! measure --seconds 1 >"$WORK/second.log" 2>&1 || die "a daemon served two runs at a time"
grep -q 'busy with a run' "$WORK/second.log" || die "a second controller is not told why: $(cat "$WORK/second.log")"
kill -9 $pid
wait $pid 2>/dev/null || true
is_clean() { [ -z "$(find "$WORK" -maxdepth 2 -name 'run-*')" ]; }
eventually 20 is_clean || die "the daemons kept files of a controller that vanished"
# This run passes through a relay, which must not see the cluster file or the requests.
python3 "$ROOT/Tests/EndToEnd/relay.py" "$WORK/capture" $BASE_PORT,$((BASE_PORT + 1)),$((BASE_PORT + 2)) \
    "$TRIREME" bench --cluster "$WORK/hosts.json" --token "$WORK/token" --warmup 0.2 --seconds 1 --json "$WORK/next.json" >"$WORK/next.log" 2>&1 \
    || die "no run after one that vanished: $(tail -n 3 "$WORK/next.log")"
[ "$(stat -c %s "$WORK/capture")" -gt 10000 ] || die "the run did not pass through the relay"
! grep -aqE "$ID|clusterFile|beginMeasuring" "$WORK/capture" || die "the connection to a daemon shows plaintext"
grep -q '^commands/s' <("$TRIREME" bench diff "$WORK/result.json" "$WORK/next.json") || die "bench diff shows no figures"
say "daemons: one run at a time, no plaintext, and nothing is left of a controller that vanished"

"$TRIREME" bench-daemon --listen 127.0.0.1:$((BASE_PORT + 3)) --token "$WORK/token" >"$WORK/clients.log" 2>&1 &
CHILDREN+=($!)
eventually 10 grep -q 'can be started' "$WORK/clients.log" || die "the client host does not listen"
sed 's/"durability"/"waitForSlowMembers": true, &/' "$WORK/hosts.json" >"$WORK/other.json"
cd "$WORK"
says 'settings.waitForSlowMembers' measure --client-hosts 127.0.0.1:$((BASE_PORT + 3)) --group 239.77.9.1:$((BASE_PORT + 2)) --rate 1000 --seconds 0.3 --runs 1 --versus '--cluster other.json'
say "daemons: two cluster files under a client host's load, without a restart"
