#!/usr/bin/env bash
# Services in C, C++ and Rust, and clients in Python, all built outside the checkout against the installed library.
#   Tests/EndToEnd/languages.sh [PART]...   by default c, cpp, rust, gateway, header, traps, crate, sanitizer, clients, access and switched-off;
#                                           make test-long runs kit, book and gevent
# INSTALLED=PREFIX tests the library there, instead of installing one. NO_NAMESPACES=1 switches a host off with SIGSTOP, as without root.
# RELEASE=FOLDER takes the examples, and the Python clients of the gateway and the order books, from a release's files.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
# glibc frees a thread's last dlerror() only after the leak checker has stopped looking at that thread.
echo leak:_dlerror_run >"$WORK/leaks.txt"
export LSAN_OPTIONS=suppressions=$WORK/leaks.txt:print_suppressions=0
HERE=$(cd "$(dirname "$0")" && pwd)
[ $# != 0 ] || set -- c cpp rust gateway header traps crate sanitizer clients access switched-off
PATH=$PATH:${CARGO_HOME:-${HOME:-/root}/.cargo}/bin
cd "$WORK"

LIBRARY=${INSTALLED:-$WORK/prefix}
[ -n "${INSTALLED:-}" ] || make -C "$ROOT" --old-file=library install-library PREFIX="$LIBRARY" >install.log 2>&1 || die "languages: the library was not installed"
export PKG_CONFIG_PATH=$LIBRARY/lib/pkgconfig LD_LIBRARY_PATH=$LIBRARY/lib PYTHONDONTWRITEBYTECODE=1
PROGRAMS=${RELEASE:-$ROOT}
cp -r "$PROGRAMS"/Examples/{C,Cpp,Rust} .
sed -i "s|/usr/share/|$LIBRARY/share/|" Rust/Cargo.toml
for example in Cpp/counter.cpp Rust/src/main.rs; do [ "$(wc -l <$example)" -lt 60 ] || die "languages: $example has 60 lines or more"; done
read -ra FLAGS < <(pkg-config --cflags --libs trireme)
# A pip of the environment's own would take seconds to install.
{
    python3 -m venv --without-pip python && python3 -m pip --python python/bin/python install --quiet --no-index "$ROOT/Clients/Python"
} >pip.log 2>&1 &
INSTALLING=$!
CHILDREN+=($!)
{
    cc -O2 -Wall -Wextra -Werror C/counter.c "${FLAGS[@]}" -o c \
        && cc -g -fsanitize=address,undefined -fno-sanitize-recover=all C/counter.c "${FLAGS[@]}" -o sanitizer \
        && cmake -S Cpp -B Cpp/build -DCMAKE_PREFIX_PATH="$LIBRARY" && cmake --build Cpp/build && cp Cpp/build/counter cpp && cp Cpp/build/gateway . \
        && (cd Rust && cargo build --quiet --offline --target-dir target) && cp Rust/target/debug/counter rust
} >build.log 2>&1 || die "languages: an example does not build"
wait "$INSTALLING" || die "languages: pip does not install the Python package"
compgen -G 'python/lib/*/site-packages/trireme/py.typed' >/dev/null || die "languages: the installed package has no py.typed"
PYTHON=(timeout 180 "$WORK/python/bin/python")

# Each replica's address for members and for clients, and the command that runs a program on its host or on the client's.
MEMBERS=() ADDRESSES=() ON=() ON_CLIENT=()
# cluster NAME INTERFACE SETTINGS MEMBER...: makes DIR, with a cluster file.
cluster() {
    local id list=""
    DIR=$WORK/$1.cluster MEMBERS=("${@:4}") ADDRESSES=() PIDS=()
    BASE_PORT=$((BASE_PORT + 3)) GROUP=$((GROUP + 10))
    for id in "${!MEMBERS[@]}"; do
        list+="${list:+, }{\"id\": $id, \"address\": \"${MEMBERS[id]}\"}"
        ADDRESSES[id]=${MEMBERS[id]}:$((BASE_PORT + id))
    done
    mkdir "$DIR"
    echo "{\"clusterID\": \"$ID\", \"interface\": \"$2\", \"group\": {\"address\": \"239.77.11.62\", \"port\": $GROUP},
        \"log\": {\"segmentMebibytes\": 8, \"segments\": 8}, \"members\": [$list]$3}" >"$DIR/cluster.json"
}
has_begun() { grep -q '^replica . listens' "$1" || ! kill -0 "$2" 2>/dev/null; }
# start BINARY ID [OPTION]
start() {
    local log=${DIR%.cluster}-$2.log on
    read -ra on <<<"${ON[$2]:-}"
    : >"$log"
    launch "$2" "$log" "${on[@]}" "$WORK/$1" "$DIR/cluster.json" "$2" "$DIR/$2" "${ADDRESSES[$2]}" "${@:3}"
    eventually 60 has_begun "$log" $! && grep -q '^replica . listens' "$log" || die "languages: replica $2 of $1 does not listen"
}
start_all() {
    local id
    for id in "${!MEMBERS[@]}"; do start "$1" "$id" --format; done
}
# The sanitizer reports leaks through the exit status.
stop_all() {
    local pid
    kill -TERM "${PIDS[@]}"
    for pid in "${PIDS[@]}"; do wait "$pid" || die "languages: a replica in $DIR ended with the status $?"; done
}
# fail_over CLIENT FAULT: the function FAULT prints the command that breaks a replica. Sets VICTIM.
fail_over() {
    local id faults=()
    for id in 0 1 2; do eventually 60 ready $id || die "languages: replica $id in $DIR is not ready"; done
    for id in 0 1 2; do faults+=("${ADDRESSES[id]}" "$("$2" $id)"); done
    VICTIM=$("${ON_CLIENT[@]}" "${PYTHON[@]}" "$ROOT/Tests/Python/lost_replica.py" "$1" "${faults[@]}" 2>python.log) \
        || die "languages: the $1 client did not survive the fault $2 in $DIR"
}
# one_replica NAME BINARY SETTINGS: runs Tests/Python/test_NAME.py against it.
one_replica() {
    cluster "$1" lo ", \"allowSingleCopy\": true, \"durability\": \"memory\"$3" 127.0.0.1
    start_all "$2"
    ADDRESS=${ADDRESSES[0]} REPLICA=${PIDS[0]} CLUSTER=$ID PYTHONPATH=$ROOT/Tests/Python "${PYTHON[@]}" -m unittest "test_$1" 2>unittest.txt \
        || die "languages: $(cat unittest.txt)"
    stop_all
}

killed() { echo "kill -KILL ${PIDS[$1]}"; }
# kill_under BINARY CLIENT...
kill_under() {
    local client status
    cluster "$1" lo "" 127.0.0.1 127.0.0.1 127.0.0.1
    start_all "$1"
    for client in "${@:2}"; do
        status=0
        # Bash reports a killed child on its standard error.
        { fail_over "$client" killed 2>&3; wait "${PIDS[VICTIM]}" || status=$?; } 3>&2 2>/dev/null
        [ "$status" = 137 ] || die "languages: replica $VICTIM in $DIR had ended by itself"
        eventually 60 flock -n "$DIR/$VICTIM/lock" true || die "languages: replica $VICTIM still writes a minute after it was killed"
        start "$1" "$VICTIM"
    done
    stop_all
}

header() {
    local status=0
    g++ -std=c++20 -g -Wall -Wextra -Wconversion -Wshadow -Werror -fsanitize=address,undefined -fno-sanitize-recover=all \
        "$ROOT/Tests/Cpp/tests.cpp" "${FLAGS[@]}" -o header >header.log 2>&1 || die "languages: the tests of trireme.hpp do not build"
    timeout 180 ./header header.data $((GROUP + 100)) >header.log 2>&1 || die "languages: a test of trireme.hpp has failed"
    { (ulimit -c 0 && timeout 180 ./header header.data $((GROUP + 100)) throw 2>header.log) || status=$?; } 2>/dev/null
    [ $status = 134 ] && grep -q '^trireme: apply has thrown: a poisoned command' header.log || die "languages: an exception in apply gave $status"
}
traps() {
    local status=0
    g++ -std=c++20 -fno-exceptions -Wall -Wextra -Werror "$ROOT/Tests/Cpp/traps.cpp" "${FLAGS[@]}" -o traps >traps.log 2>&1 \
        || die "languages: trireme.hpp does not build without exceptions"
    timeout 180 ./traps traps.data $((GROUP + 100)) 2>traps.log || die "languages: a test in traps.cpp has failed"
    timeout 180 ./traps traps.data $((GROUP + 100)) exit 2>traps.log || die "languages: a state machine ran while exit destroyed its globals"
    timeout 180 ./traps traps.data $((GROUP + 100)) global 2>traps.log || die "languages: a global replica ran a callback after exit had destroyed a static"
    [ ! -s traps.dataglobal/executing ] || die "languages: the next start would report that exit as a crash"
    timeout 180 ./traps traps.data $((GROUP + 100)) slow 2>traps.log || die "languages: a long callback has ended exit's hold"
    timeout 180 ./traps traps.data $((GROUP + 100)) quit 2>traps.log || status=$?
    [ $status = 3 ] || die "languages: exit(3) in a global replica's apply gave $status"
    { (ulimit -c 0 && timeout 180 ./traps traps.data $((GROUP + 100)) free 2>traps.log) || status=$?; } 2>/dev/null
    [ $status = 134 ] && grep -q 'freed in a callback' traps.log || die "languages: freeing a replica in apply gave $status"
    g++ -std=c++20 -fsyntax-only -isystem "$LIBRARY/include" "$ROOT/Tests/Cpp/warnings.cpp" 2>traps.log || die "languages: warnings.cpp does not build"
    diff <(grep -n '// warns$' "$ROOT/Tests/Cpp/warnings.cpp" | cut -d: -f1) <(sed -nE 's/.*warnings\.cpp:([0-9]+):[0-9]+: warning.*/\1/p' traps.log | uniq) \
        || die "languages: the compiler warns of other lines than those that warnings.cpp marks"
}
kit() {
    local flags
    read -ra flags < <(pkg-config --cflags --libs trireme-testing)
    { g++ -std=c++20 -Wall -Wextra -Werror -fsanitize=address,undefined "$ROOT/Tests/Cpp/kit.cpp" "${flags[@]}" -o kit && timeout 180 ./kit; } >kit.log 2>&1 \
        || die "languages: a test in kit.cpp has failed"
    ! g++ -std=c++20 -fsyntax-only -DHIDES_INVARIANT "$ROOT/Tests/Cpp/kit.cpp" "${flags[@]}" 2>kit.log && grep -q 'no test would check' kit.log \
        || die "languages: a private invariant is ignored"
    { (ulimit -c 0 && TRIREME_SEED=7 ./kit abort 2>kit.log) || true; } 2>/dev/null
    grep -q 'TRIREME_SEED=7' kit.log || die "languages: a simulation that aborts names no seed"
}
book() {
    local id programs=(OrderBook/Cpp/build/book OrderBook/Rust/target/debug/book)
    cp -r "$PROGRAMS/Examples/OrderBook" .
    sed -i "s|/usr/share/|$LIBRARY/share/|" OrderBook/Rust/Cargo.toml
    {
        (cd OrderBook/Cpp && cmake -B build -DCMAKE_PREFIX_PATH="$LIBRARY" -DCMAKE_CXX_FLAGS="-O2 -Wall -Wextra -Werror" && cmake --build build && build/book-test) \
            && (cd OrderBook/Rust && cargo test --offline --target-dir target && cargo build --offline --target-dir target)
    } >book.log 2>&1 || die "languages: an order book fails its tests"
    ! grep -q trireme-testing <(ldd "${programs[@]}") || die "languages: a service carries the library for tests"
    cluster book lo ', "operable": true' 127.0.0.1 127.0.0.1 127.0.0.1
    for id in 0 1 2; do start "${programs[id % 2]}" $id --format; done
    "${PYTHON[@]}" "$PROGRAMS/Tests/Python/book.py" "${ADDRESSES[@]}" 2>python.log || die "languages: the order books differ"
    # A backup leaves a snapshot, which the other language then has to restore with the same digest.
    for id in 0 1; do "$TRIREME" backup --data "$DIR/$id" "$DIR/$id.backup" >book.log 2>&1 || die "languages: book $id writes no backup"; done
    stop_all
    for id in 0 1 2; do start "${programs[1 - id % 2]}" $id; done
    "${PYTHON[@]}" "$PROGRAMS/Tests/Python/book.py" "${ADDRESSES[@]}" 2>python.log || die "languages: the order books differ after they changed places"
    stop_all
}
green() {
    python3 -m pip --python python/bin/python install --quiet gevent >pip.log 2>&1 || { skip "Python under gevent" "PyPI"; return; }
    cluster gevent lo ', "allowSingleCopy": true' 127.0.0.1
    start_all c
    "${PYTHON[@]}" "$ROOT/Tests/Python/green.py" "${ADDRESSES[0]}" 2>python.log || die "languages: Python hangs or fails under gevent"
    stop_all
    say "languages: Python's client works under gevent"
}
crate() {
    cp -r "$LIBRARY/share/trireme/rust" crate && cp -r "$ROOT/Clients/Rust/tests" crate && mkdir crate.data
    (cd crate && ulimit -c 0 && BASE_PORT=$((GROUP + 10)) TMPDIR=$WORK/crate.data timeout 300 cargo test --offline --lib --tests) >crate.log 2>&1 \
        || die "languages: a test of the Rust crate has failed"
}

access() {
    local name key=(-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes)
    umask 077
    for name in ca other; do openssl req -x509 "${key[@]}" -subj "/CN=$name" -keyout $name.key -out $name.pem 2>/dev/null; done
    for name in server:ca client:ca foreign:other; do
        openssl req "${key[@]}" -subj "/CN=${name%:*}" -addext subjectAltName=IP:127.0.0.1 -keyout "${name%:*}.key" 2>/dev/null \
            | openssl x509 -req -copy_extensions copy -CA "${name#*:}.pem" -CAkey "${name#*:}.key" -days 90 -out "${name%:*}.pem" 2>/dev/null
    done
    "$TRIREME" user add users app --permission write >app.secret
    "$TRIREME" user add users viewer --permission read >viewer.secret
    one_replica access c ', "usersFile": "../users",
        "tls": {"certificate": "../server.pem", "privateKey": "../server.key", "clientAuthority": "../ca.pem"}'
}

# Neither fault closes a connection, so the client has to notice the silence.
unplugged() { echo "ip -n ${PREFIX}s link set p$(($1 + 1)) down"; }
frozen() { echo "kill -STOP ${PIDS[$1]}"; }
switched_off() {
    local id client fault=frozen
    if has_namespaces && [ -z "${NO_NAMESPACES:-}" ]; then
        fault=unplugged
        source "$HERE/hosts.sh"
        hosts 4
        for id in 0 1 2; do ON[id]="ip netns exec ${PREFIX}n$((id + 1))"; done
        ON_CLIENT=(ip netns exec "${PREFIX}n4")
        cluster switched-off eth0 ", $TRUSTED_NETWORK" 10.77.0.1 10.77.0.2 10.77.0.3
    else
        skip "an unplugged host (a frozen one stands in)" "root and network namespaces"
        cluster switched-off lo "" 127.0.0.1 127.0.0.1 127.0.0.1
    fi
    start_all rust
    for client in blocking asyncio; do
        fail_over $client $fault
        if [ $fault = frozen ]; then kill -CONT "${PIDS[VICTIM]}"; else ip -n "${PREFIX}s" link set "p$((VICTIM + 1))" up; fi
    done
    stop_all
    ON=() ON_CLIENT=()
    say "languages: both clients went on when their replica was $fault"
}
# A stopped replica takes no SIGTERM.
end_children_of() { kill -CONT "$1" 2>/dev/null || true; }

for part; do
    case $part in
        c | cpp | rust)
            kill_under "$part" blocking asyncio
            say "languages: the $part example lost a replica under each Python client, and every command executed once"
            ;;
        gateway)
            cluster gateway lo ', "refuseAfterMilliseconds": 60000' 127.0.0.1 127.0.0.1 127.0.0.1
            start_all gateway
            "${PYTHON[@]}" "$PROGRAMS/Tests/Python/orders.py" "${ADDRESSES[@]}" 2>python.log || die "languages: a gateway's report is wrong or missing"
            stop_all
            say "languages: three gateways answered orders on their replicas' threads"
            ;;
        header)
            header
            say "languages: trireme.hpp passes its tests under the address sanitizer, and an exception in apply aborts"
            ;;
        traps)
            traps
            say "languages: trireme.hpp works without exceptions, in callbacks and at exit, and warns of what it ignores"
            ;;
        kit)
            kit
            say "languages: the library for tests finds each planted bug"
            ;;
        book)
            book
            say "languages: the order books in C++ and Rust pass their tests, and share a cluster"
            ;;
        gevent) green ;;
        crate)
            crate
            say "languages: the Rust crate passes its $(grep -c '^test .* ok$' crate.log) tests"
            ;;
        sanitizer)
            kill_under sanitizer blocking
            say "languages: the c example did the same under the address sanitizer"
            ;;
        clients)
            one_replica clients rust ""
            say "languages: Python's clients: $(grep '^Ran' unittest.txt)"
            ;;
        access)
            access
            say "languages: TLS and users: $(grep '^Ran' unittest.txt)"
            ;;
        switched-off) switched_off ;;
        *) die "languages: there is no part \"$part\"; the head of this script lists them" ;;
    esac
done
