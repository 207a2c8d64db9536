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
# on_terminal COMMAND…: prints what a person would see.
on_terminal() { python3 -c 'import pty, sys; sys.exit(pty.spawn(sys.argv[1:]) != 0)' "$@" </dev/null; }
# skip WHAT NEED: a check that this machine cannot run. Tests/run lists these lines.
skip() { echo "SKIPPED: $1: it needs $2"; }
# skip_all NEED
skip_all() {
    skip "all of it" "$1"
    exit 0
}
# Root in a container may lack these rights, so both are tried.
has_namespaces() { command -v tc >/dev/null && unshare --net --mount true 2>/dev/null; }
has_loops() {
    local probe
    truncate -s 1M "$WORK/probe.image"
    unshare --mount true 2>/dev/null && probe=$(losetup --find --show "$WORK/probe.image" 2>/dev/null) && losetup --detach "$probe"
}
has_browser() { command -v chromium-headless-shell >/dev/null || command -v chromium >/dev/null; }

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

export PIP_CONSTRAINT=$ROOT/Tests/requirements.txt

# Whether VENV has the usual Redis libraries. It is made once, where PyPI can be reached, and later runs use it again. It reports the skip.
VENV=$ROOT/.build/resp-clients
has_resp_libraries() {
    local imports='import cachelib, django_redis, flask_caching, redis, valkey'
    {
        flock 9
        cmp -s "$PIP_CONSTRAINT" "$VENV/versions" || {
            python3 -m venv --clear --without-pip "$VENV" \
                && timeout 300 python3 -m pip --python "$VENV/bin/python" install -q --no-compile --retries 2 redis valkey Flask-Caching django-redis cachelib \
                && "$VENV/bin/python" -c "$imports" && cp "$PIP_CONSTRAINT" "$VENV/versions"
        }
    } 9>"$VENV.lock" >"$WORK/venv.log" 2>&1 && return
    skip "the Redis client libraries" "PyPI"
    return 1
}

# use_older [PROGRAM|COMMIT]: sets OLDER to that program, or to the one of that commit. By default, to that of the last release.
use_older() {
    OLDER=${1:-}
    [ -x "$OLDER" ] || OLDER=$("$ROOT/Tests/Compatibility/build-release" "$@") || die "the older program does not build"
}

source "$ROOT/Tests/EndToEnd/replicas.sh"

# These write into the working directory.
# certificate NAME OPTIONS...
certificate() {
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj "/CN=$1" -out "$1.pem" -keyout "$1.key" "${@:2}" 2>openssl.log
}
# says TEXT COMMAND...; refuses TEXT COMMAND...
says() { "${@:2}" >said.log 2>&1 && grep -q -- "$1" said.log || die "${*:2}: no \"$1\" in $(cat said.log)"; }
refuses() {
    local status=0
    "${@:2}" >said.log 2>&1 || status=$?
    # From 124 on, a timeout or a signal has ended it.
    ((status > 0 && status < 124)) && grep -q -- "$1" said.log || die "${*:2}: exit code $status, and no refusal with \"$1\" in $(cat said.log)"
}
