#!/usr/bin/env bash
# SIGTERM to the sequencer while clients write at it: each command is answered before the end, and another replica orders on.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
source "$(dirname "$0")/hosts.sh"
hosts 3
config cluster.json 1 2 3
for host in 1 2 3; do serve $host $((host - 1)) cluster.json --format; done
serving 1 2 3

ready() { "$TRIREME" status --ready "$WORK/$1" >/dev/null; }
sequencer() {
    local host
    for host in 1 2 3; do ! counter_is "$host" isSequencer 1 || SEQUENCER=$host; done
    [ -n "$SEQUENCER" ]
}
for round in 1 2 3; do
    SEQUENCER=
    eventually 20 sequencer || die "ending: there is no sequencer"
    host=$SEQUENCER
    on "$host" python3 "$(dirname "$0")/writes.py" "10.77.0.$host" 3 10 >"$WORK/writes" &
    load=$!
    sleep 1
    stop "$host"
    wait $load
    read -r acknowledged refused unknown _ <"$WORK/writes"
    [ "$acknowledged" -gt 0 ] && [ "$unknown" = 0 ] \
        || die "ending: $acknowledged writes were acknowledged, $refused refused, and $unknown connections were cut with a command under way"
    ! ready "$host" || die "ending: status calls a replica ready that has ended"
    serve "$host" $((host - 1)) cluster.json
    eventually 20 ready "$host" || die "ending: the replica on host $host is not ready again"
done
say "ending: three sequencers ended while ten clients wrote at them, and no command was cut"

# A deep pipeline pauses only once its replies are held back. Another one still arrives in parts, and its library would send it again if it were cut.
count() { on 2 redis-cli -h 10.77.0.2 get deep; }
has_begun() { [[ $(count) =~ ^[0-9]{5,}$ ]]; }
on 1 python3 "$(dirname "$0")/pipeline.py" 10.77.0.1 deep >"$WORK/replies" &
load=$!
on 1 python3 "$(dirname "$0")/pipeline-in-parts.py" 10.77.0.1 &
parts=$!
has_parts() { [ -n "$(on 2 redis-cli -h 10.77.0.2 get parts)" ]; }
eventually 20 has_parts || die "ending: the pipeline in parts does not run"
eventually 20 has_begun || die "ending: the pipeline does not run"
stop 1
wait $load
wait $parts || die "ending: a pipeline that still arrived was cut"
serving 2
[ "$(count)" = "$(cat "$WORK/replies")" ] || die "ending: $(count) commands of a deep pipeline were executed, and $(cat "$WORK/replies") got their reply"
say "ending: each executed command of a deep pipeline got its reply, and one that came in parts was finished"
