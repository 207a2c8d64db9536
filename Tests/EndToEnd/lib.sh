# What tests with real processes share. Everything runs on loopback, in a temporary directory, and is ended by its own number.
# SUITE is what they are called in what they say.
SUITE=${SUITE:-end-to-end}
ROOT=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
TRIREME=$ROOT/.build/release/trireme
CLIENT=$ROOT/.build/release/acknowledged-writes
# Durable replicas refuse a file system in memory, and /tmp is one on many machines.
for PLACE in "${TMPDIR:-/tmp}" /var/tmp; do
    [[ $(stat -f -c %T "$PLACE") =~ ^(tmpfs|ramfs)$ ]] || break
done
WORK=$(mktemp -d "$PLACE/trireme-$SUITE-XXXXXX")
CHILDREN=()

say() { echo "$SUITE: $*"; }
die() {
    echo "$SUITE: FAILED: $*" >&2
    exit 1
}

# The ends of all logs. Progress that was written over itself counts as lines.
show_logs() {
    local log
    for log in "$WORK"/*.log; do
        [ -s "$log" ] || continue
        echo "--- $(basename "$log")"
        tail -c 4000 "$log" | tr '\r' '\n' | grep -v '^ *$' | cut -c 1-200 | tail -n 12
    done
}

# A test redefines it whose child lets no signal through to what it has started itself.
end_children_of() { :; }

# A test redefines it that has mounted something in its directory.
unmount() { :; }

# Ends what this test started, by number, and removes its files.
clean_up() {
    local status=$?
    trap - EXIT
    for pid in "${CHILDREN[@]}"; do
        end_children_of "$pid"
        kill -TERM "$pid" 2>/dev/null || true
    done
    for pid in "${CHILDREN[@]}"; do wait "$pid" 2>/dev/null || true; done
    [ "$status" = 0 ] || show_logs >&2
    unmount
    rm -rf "$WORK"
    exit "$status"
}
trap clean_up EXIT
trap 'exit 130' INT TERM

# eventually SECONDS COMMAND...: runs the command until it succeeds.
eventually() {
    local end=$((SECONDS + $1))
    shift
    until "$@"; do
        [ $SECONDS -lt $end ] || return 1
        sleep 0.1
    done
}

# Whether VENV has the usual Redis libraries. It is made once, where PyPI can be reached, and later runs use it again.
VENV=$ROOT/.build/resp-clients
has_resp_libraries() {
    local imports='import cachelib, django_redis, flask_caching, redis, valkey'
    "$VENV/bin/python" -c "$imports" 2>/dev/null || {
        python3 -m venv "$VENV" \
            && timeout 120 "$VENV/bin/pip" install -q --retries 1 redis valkey Flask-Caching django-redis cachelib \
            && "$VENV/bin/python" -c "$imports"
    } >"$WORK/venv.log" 2>&1
}

# One counter of all replicas of the cluster in DIR, as `trireme status` has it, in the order of their numbers.
status_row() { "$TRIREME" status "$DIR" | awk -v name="$1" '$1 == name { $1 = ""; gsub(",", ""); print }'; }

# Whether all replicas have executed the same and have the same state, and still do a moment later.
all_equal() { status_row "$1" | awk '{ for (i = 2; i <= NF; i++) if ($i != $1) exit 1 }'; }
states_agree() { all_equal executedSlot && all_equal commitIndex && all_equal stateHash; }
stay_equal() { states_agree && sleep 0.3 && states_agree; }

# The processes of a test's replicas, by the replica's number, or by its host's.
PIDS=()
# For replicas of PIDS whose directories in DIR have their numbers.
kill_it() {
    kill -KILL "${PIDS[$1]}"
    wait "${PIDS[$1]}" 2>/dev/null || true
    # Its last writes hold the ports until they are over.
    eventually 60 flock -n "$DIR/$1/lock" true || die "replica $1 still writes a minute after it was killed"
}
ready() { "$TRIREME" status --ready "$DIR/$1" >/dev/null 2>&1; }
counter() { "$TRIREME" status "$DIR/$1" | awk -v name="$2" '$1 == name { gsub(",", ""); print $2 }'; }
counts() { ready "$1" && [ "$(counter "$1" isForgetful)" = 0 ]; }

# For tests that write a cluster's file themselves: its identity and port.
ID=$(od -An -N16 -tx1 /dev/urandom | tr -d ' \n')
GROUP=$((20000 + RANDOM % 20000))

# file NAME SETTINGS: three members in $DIR/NAME.json, from $BASE_PORT on, with more settings, which begin with a comma.
file() {
    cat >"$DIR/$1.json" <<END
{"clusterID": "${CLUSTER:-$ID}", "interface": "lo", "group": {"address": "239.77.11.1", "port": $GROUP},
 "members": [{"id": 0, "address": "127.0.0.1", "respPort": $BASE_PORT},
             {"id": 1, "address": "127.0.0.1", "respPort": $((BASE_PORT + 1))},
             {"id": 2, "address": "127.0.0.1", "respPort": $((BASE_PORT + 2))}${MORE_MEMBERS:-}]$2}
END
}

# These write into the working directory.
# certificate NAME OPTIONS...
certificate() {
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj "/CN=$1" -out "$1.pem" -keyout "$1.key" "${@:2}" 2>openssl.log
}
# says TEXT COMMAND...; refuses TEXT COMMAND...
says() { "${@:2}" >said.log 2>&1 && grep -q -- "$1" said.log || die "${*:2}: no \"$1\" in $(cat said.log)"; }
refuses() { ! "${@:2}" >said.log 2>&1 && grep -q -- "$1" said.log || die "${*:2}: no refusal with \"$1\" in $(cat said.log)"; }
