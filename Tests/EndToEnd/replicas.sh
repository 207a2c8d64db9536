# The cluster fixture of all shell tests: ports, cluster files, and replicas in DIR. lib.sh sources it.

# Sets BASE_PORT for TCP and GROUP for UDP to the first of 500 ports, which are this test's until it ends. They are below those that the
# suites, `trireme bench` and the kernel choose.
take_ports() {
    local lock
    for BASE_PORT in $(seq 1100 500 5600) $(seq 7500 500 9500); do
        [ -e "/tmp/trireme-ports-$BASE_PORT" ] || (umask 022 && : >"/tmp/trireme-ports-$BASE_PORT")
        exec {lock}<"/tmp/trireme-ports-$BASE_PORT"
        GROUP=$BASE_PORT
        flock -n "$lock" && [ -z "$(ss -Hlntu "sport >= $BASE_PORT and sport < $((BASE_PORT + 500))")" ] && return
        exec {lock}<&-
    done
    die "no 500 ports in a row are free below 10000: run fewer tests at a time"
}
take_ports
ID=$(od -An -N16 -tx1 /dev/urandom | tr -d ' \n')

# file NAME SETTINGS: three members in $DIR/NAME.json, from $BASE_PORT on, with more settings, which begin with a comma.
file() {
    cat >"$DIR/$1.json" <<END
{"clusterID": "${CLUSTER:-$ID}", "interface": "lo", "group": {"address": "239.77.11.1", "port": $GROUP},
 "members": [{"id": 0, "address": "127.0.0.1", "respPort": $BASE_PORT},
             {"id": 1, "address": "127.0.0.1", "respPort": $((BASE_PORT + 1))},
             {"id": 2, "address": "127.0.0.1", "respPort": $((BASE_PORT + 2))}${MORE_MEMBERS:-}]$2}
END
}

# The processes of a test's replicas, by the replica's number, or by its host's.
PIDS=()
# launch NUMBER LOG COMMAND...: in the background, until the test ends.
launch() {
    "${@:3}" >>"$2" 2>&1 &
    PIDS[$1]=$!
    CHILDREN+=($!)
}
# start REPLICA FILE [OPTION...]: in $DIR/REPLICA, or in $DIR/$DATA.
start() {
    launch "$1" "$WORK/replica-${DATA:-$1}.log" "$TRIREME" serve --config "$DIR/$2.json" --replica "$1" --data "$DIR/${DATA:-$1}" "${@:3}"
}
stop() { kill -TERM "${PIDS[$1]}" && wait "${PIDS[$1]}" || die "replica or host $1 did not end in order"; }
has_ended() { ! kill -0 "${PIDS[$1]}" 2>/dev/null; }
ends_with_error() { eventually 60 has_ended "$1" && ! wait "${PIDS[$1]}"; }
kill_it() {
    kill -KILL "${PIDS[$1]}"
    wait "${PIDS[$1]}" 2>/dev/null || true
    # Its last writes hold the ports until they are over.
    eventually 60 flock -n "$DIR/$1/lock" true || die "replica $1 still writes a minute after it was killed"
}
ready() { "$TRIREME" status --ready "$DIR/$1" >/dev/null 2>&1; }
counter() { "$TRIREME" status "$DIR/$1" | awk -v name="$2" '$1 == name { gsub(",", ""); print $2 }'; }
counts() { ready "$1" && [ "$(counter "$1" isForgetful)" = 0 ]; }
takes_writes() { [ "$(timeout 5 redis-cli -p $((BASE_PORT + $1)) set probe 1 2>/dev/null)" = OK ]; }

# start_cluster [OPTION...]: `trireme cluster` in DIR, as the process CLUSTER_PID. It prints to cluster.log.
start_cluster() {
    : >"$WORK/cluster.log"
    "$TRIREME" cluster --data "$DIR" --resp-port "$BASE_PORT" "$@" >>"$WORK/cluster.log" 2>&1 &
    CLUSTER_PID=$!
    CHILDREN+=("$CLUSTER_PID")
    eventually 120 grep -q 'shows how they fare' "$WORK/cluster.log" || die "the cluster did not start"
}

# One counter of all replicas of the cluster in DIR, as `trireme status` has it, in the order of their numbers.
status_row() { "$TRIREME" status "$DIR" | awk -v name="$1" '$1 == name { $1 = ""; gsub(",", ""); print }'; }

# Whether each of the three replicas shows a number for this counter, and all show the same.
all_equal() {
    local values
    read -ra values <<<"$(status_row "$1")"
    [[ ${#values[@]} = 3 && ${values[0]} =~ ^(0x)?[0-9a-f]+$ && ${values[0]} = "${values[1]}" && ${values[0]} = "${values[2]}" ]]
}
# Whether all replicas run, have executed the same and have the same state. One that has ended still shows its last counters.
states_agree() { [[ $(status_row process) != *ended* ]] && all_equal executedSlot && all_equal commitIndex && all_equal stateHash; }
stay_equal() { states_agree && sleep 0.3 && states_agree; }
