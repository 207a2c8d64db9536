#!/usr/bin/env bash
# The files of Tuning under the tools that will read them: tuned, sysctl, systemd-tmpfiles, systemd-sysusers, systemd-analyze; what
# `make install` puts where, and that `make uninstall` takes away just that;
# the unit's promises under a real replica: what it tells the service manager, and which system calls it makes; and an
# interrupted `tune measure`. Changes no setting of this machine. Needs the binaries and the C library. Run by `make tuning-test`.
set -euo pipefail
SUITE=tuning
source "$(dirname "$0")/../EndToEnd/lib.sh"
TUNING=$ROOT/Tuning
# strace lets no signal through to itself: what it traces is told first.
end_children_of() { kill -TERM $(cat "/proc/$1/task/$1/children" 2>/dev/null) 2>/dev/null || true; }

# quiet NAME COMMAND...: it succeeds, and says nothing: these tools warn about what they do not know, and go on.
quiet() {
    local name=$1 said
    shift
    said=$("$@" 2>&1) || die "$name: exit code $?: $said"
    [ -z "$said" ] || die "$name: $said"
}
# fails COMMAND...: it must complain; else the test above it could not fail.
fails() {
    local said
    ! said=$("$@" 2>&1) || [ -n "$said" ] || die "a file with a mistake passed: $*"
}

# unpack PACKAGE: into a folder of that name. It reports the skip.
unpack() {
    (cd "$WORK" && apt-get download -qq "$1" >/dev/null 2>&1) || { skip "the files for $1" "Debian's archive (apt-get update)"; return 1; }
    dpkg-deb -x "$WORK/$1"_*.deb "$WORK/$1" || die "the package $1 cannot be unpacked"
}

# tuned itself is only unpacked: installed, its daemon would start and change this machine.
tuned() {
    unpack tuned || return 0
    # Debian's own Python, which has the packages.
    /usr/bin/python3 "$ROOT/Tests/Tuning/tuned_profiles.py" "$TUNING/tuned" "$WORK/tuned/usr/lib/tuned" \
        "$WORK/tuned/usr/lib/python3/dist-packages" || die "tuned does not take the profiles"
}

sysctl_d() {
    local file=$TUNING/sysctl.d/60-trireme.conf
    if [ ! -e /proc/sys/net/core/busy_poll ]; then
        skip "the sysctl file" "the host's own network namespace"
        return
    fi
    # Prints what it would write; a setting that this kernel lacks is an error unless the file marks it with a dash.
    /usr/sbin/sysctl --dry-run --load="$file" >"$WORK/sysctl" 2>"$WORK/sysctl.err" || die "sysctl: $(cat "$WORK/sysctl.err")"
    local wanted
    wanted=$(grep -c '^[^#]' "$file")
    [ "$(id -u)" = 0 ] || skip "the number of settings that sysctl takes" root
    [ "$(grep -c ' = ' "$WORK/sysctl")" = "$wanted" ] || [ "$(id -u)" != 0 ] \
        || die "sysctl would set $(grep -c ' = ' "$WORK/sysctl") of $wanted settings: $(cat "$WORK/sysctl.err")"
    # The commented ones too.
    sed 's/^#\(net\.\)/\1/' "$file" >"$WORK/all.conf"
    quiet "sysctl, latency" sh -c "/usr/sbin/sysctl --dry-run --load='$WORK/all.conf' >/dev/null"
    echo 'net.core.rmem_maximum = 1' >"$WORK/bad.conf"
    fails sh -c "/usr/sbin/sysctl --dry-run --load='$WORK/bad.conf' >/dev/null"
    say "sysctl --dry-run takes sysctl.d/60-trireme.conf"
}

tmpfiles_and_sysusers() {
    local root=$WORK/root thp=sys/kernel/mm/transparent_hugepage halt=sys/module/haltpoll/parameters
    mkdir -p "$root/etc/tmpfiles.d" "$root/etc/sysusers.d" "$root/$thp" "$root/$halt"
    echo never >"$root/$thp/enabled"
    echo never >"$root/$thp/defrag"
    echo 0 >"$root/$halt/guest_halt_poll_ns"
    sed 's/^#w/w/' "$TUNING/tmpfiles.d/trireme.conf" >"$root/etc/tmpfiles.d/trireme.conf"
    quiet systemd-tmpfiles systemd-tmpfiles --create --root="$root" trireme.conf
    [ "$(cat "$root/$thp/enabled") $(cat "$root/$thp/defrag") $(cat "$root/$halt/guest_halt_poll_ns")" = "madvise madvise 200000" ] \
        || die "systemd-tmpfiles wrote other values than the file has"
    cp "$TUNING/sysusers.d/trireme.conf" "$root/etc/sysusers.d/"
    systemd-sysusers --root="$root" trireme.conf >/dev/null 2>&1 || die "systemd-sysusers: exit code $?"
    grep -q '^trireme:.*:/var/lib/trireme:' "$root/etc/passwd" || die "systemd-sysusers made no user trireme"
    say "systemd-tmpfiles and systemd-sysusers do what the files say"
}

units() {
    local root=$WORK/units unit drop
    mkdir -p "$root/etc/systemd/system" "$root/bin" "$root/usr/bin" "$root/usr/lib/systemd/system"
    cp /lib/systemd/system/*.target "$root/usr/lib/systemd/system/"
    cp "$TRIREME" "$root/usr/bin/trireme"
    cp /bin/kill "$root/bin/"
    unit=$root/etc/systemd/system/trireme@.service
    cp "$TUNING/systemd/trireme@.service" "$unit"
    local verify=(systemd-analyze verify --man=no --generators=no --root="$root" trireme@0.service)
    quiet "systemd-analyze verify" "${verify[@]}"
    cp "$TUNING/systemd/trireme-bench@.service" "$root/etc/systemd/system/"
    quiet "systemd-analyze verify, bench" systemd-analyze verify --man=no --generators=no --root="$root" trireme-bench@0.service
    for drop in "$TUNING"/systemd/*.conf; do
        rm -rf "$unit.d"
        mkdir "$unit.d"
        cp "$drop" "$unit.d/placement.conf"
        quiet "systemd-analyze verify with $(basename "$drop")" "${verify[@]}"
    done
    rm -rf "$unit.d"
    # 20 is 2.0 of 10. What is left open: the network, /proc beyond processes, a user namespace.
    systemd-analyze security --offline=yes --no-pager --threshold=20 --root="$root" trireme@0.service >"$WORK/security" 2>&1 \
        || die "systemd-analyze security: $(tail -1 "$WORK/security")"
    say "systemd-analyze: units are right;$(tail -1 "$WORK/security" | tr -d '→')"
    sed -i 's/^RestartSec=1/RestartSec=soon/' "$unit"
    fails "${verify[@]}"
}

installing() {
    local to=$WORK/installed unit=lib/systemd/system/trireme@.service left
    export PREFIX=/opt/trireme DESTDIR=$to
    "$TUNING/install.sh" install "$TRIREME" >"$WORK/install.log" || die "install: $(tail -1 "$WORK/install.log")"
    grep -q "^ExecStart=/opt/trireme/bin/trireme serve " "$to/opt/trireme/$unit" || die "install: the unit does not start the installed binary"
    # Its messages name the files that were installed with it.
    "$to/opt/trireme/bin/trireme" tune check --help | grep -F "$to/opt/trireme/share/trireme/profiles" >/dev/null \
        || die "install: the binary does not know where its profiles are"
    "$to/opt/trireme/bin/trireme" simulate --seeds 1 >/dev/null || die "install: the installed trireme does not simulate"
    [ -f "$to/opt/trireme/lib/libtrireme.so" ] && [ -f "$to/opt/trireme/include/trireme.h" ] || die "install: the C library or its header is missing"
    grep -qx 'prefix=/opt/trireme' "$to/opt/trireme/lib/pkgconfig/trireme.pc" || die "install: the pkg-config file does not name the PREFIX"
    touch "$to/opt/trireme/share/trireme/profiles/own.json"
    "$TUNING/install.sh" uninstall >"$WORK/install.log" || die "uninstall: $(tail -1 "$WORK/install.log")"
    left=$(cd "$to/opt/trireme" && find . ! -type d -o -path './share/trireme/*' -type d)
    [ "$left" = "$(printf './share/trireme/profiles\n./share/trireme/profiles/own.json')" ] || die "uninstall left: $left"
    export PREFIX='/opt/my trireme'
    ! "$TUNING/install.sh" install "$TRIREME" 2>"$WORK/install.log" || die "install accepts a PREFIX that no unit can name"
    grep -q 'PREFIX is "/opt/my trireme"; a path' "$WORK/install.log" || die "install does not say which PREFIX it needs"
    unset PREFIX DESTDIR
    say "install and uninstall agree on their files"
}

# The names of the system calls that the unit lets through, from the unit and systemd's own groups.
allowed_calls() {
    /usr/bin/python3 - "$TUNING/systemd/trireme@.service" <<'P'
import re, subprocess, sys
groups, name = {}, None
for line in subprocess.run(["systemd-analyze", "syscall-filter", "--no-pager"], capture_output=True, text=True).stdout.splitlines():
    line = re.sub(r"\x1b\[[0-9;]*m", "", line)
    if line.startswith("@"): name = line.strip(); groups[name] = []
    elif name and line.startswith("    ") and not line.strip().startswith("#"): groups[name].append(line.strip())
def expand(word): return {call for part in groups[word] for call in expand(part)} if word.startswith("@") else {word}
allowed = expand("@default")
for line in open(sys.argv[1]):
    match = re.match(r"SystemCallFilter=(~?)(.*)", line.strip())
    for word in match[2].split() if match else []:
        allowed = allowed - expand(word) if match[1] else allowed | expand(word)
print("\n".join(sorted(allowed)))
P
}

# A replica as the unit starts it, without privileges, under strace: it tells when it serves and when it ends, and makes no call
# that the unit forbids.
replica() {
    local own=$WORK/replica binary=$WORK/units/usr/bin/trireme plain=()
    mkdir "$own" "$own/data"
    if [ "$(id -u)" = 0 ]; then
        chmod 711 "$WORK"
        chown nobody "$own" "$own/data"
        plain=(setpriv --reuid nobody --regid nogroup --clear-groups)
    fi
    local port=$((BASE_PORT + 20)) group=$((GROUP + 20))
    cat >"$WORK/cluster.json" <<J
{"clusterID": "5f0d7c3e9a1b4d2f8c6e0a9b7d5f3e11", "interface": "lo", "group": {"address": "239.77.9.1", "port": $group},
 "members": [{"id": 0, "address": "127.0.0.1", "respPort": $port}], "log": {"segmentMebibytes": 16, "segments": 4},
 "allowSingleCopy": true}
J
    /usr/bin/python3 - "$WORK/notify" >"$WORK/heard" <<'P' &
import os, socket, sys
listener = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
listener.bind(sys.argv[1])
os.chmod(sys.argv[1], 0o777)
while True: print(repr(listener.recv(4096).decode()), flush=True)
P
    CHILDREN+=($!)
    eventually 10 [ -S "$WORK/notify" ] || die "the service manager's part did not start"
    NOTIFY_SOCKET=$WORK/notify "${plain[@]}" strace -f -qq -o "$own/strace" "$binary" serve --config "$WORK/cluster.json" \
        --replica 0 --data "$own/data" --format --placement throughput >"$WORK/serve.log" 2>&1 &
    local tracer=$!
    CHILDREN+=("$tracer")
    heard_or_ended() { grep -q 'READY=1' "$WORK/heard" || ! kill -0 "$tracer" 2>/dev/null; }
    eventually 60 heard_or_ended && grep -q 'READY=1' "$WORK/heard" || die "no READY=1; the replica said: $(tail -2 "$WORK/serve.log")"
    # Whoever is told so may use it at once.
    [ "$(timeout 10 redis-cli -p "$port" set a 1)" = OK ] || die "after READY=1 a client got no answer"
    timeout 60 redis-benchmark -p "$port" -t set,get -n 2000 -P 16 -c 5 -q >/dev/null 2>&1 || die "redis-benchmark failed"
    ! grep -q STOPPING "$WORK/heard" || die "STOPPING=1 came too early"
    kill -TERM "$(cat "/proc/$tracer/task/$tracer/children")"
    wait "$tracer" || die "the replica ended with code $?: $(tail -2 "$WORK/serve.log")"
    eventually 5 grep -q 'STOPPING=1' "$WORK/heard" || die "no STOPPING=1"
    say "type notify: $(tr '\n' ' ' <"$WORK/heard")"

    # The start of the process itself is the service manager's.
    sed -nE 's/^[0-9]+ +([a-z0-9_]+)\(.*/\1/p' "$own/strace" | sort -u | grep -vx execve >"$WORK/made"
    allowed_calls >"$WORK/allowed"
    [ "$(wc -l <"$WORK/made")" -gt 30 ] && [ "$(wc -l <"$WORK/allowed")" -gt 100 ] || die "the lists of system calls are too short"
    local forbidden
    forbidden=$(comm -23 "$WORK/made" <(sort "$WORK/allowed"))
    [ -z "$forbidden" ] || die "a replica makes calls that the unit forbids: $(echo $forbidden)"
    local families other
    families=$(sed -nE 's/^RestrictAddressFamilies=(.*)/\1/p' "$TUNING/systemd/trireme@.service" | tr ' ' '\n')
    other=$(grep -oE '(socket|socketpair)\(AF_[A-Z0-9]+' "$own/strace" | sed 's/.*(//' | sort -u | grep -vxF "$families" || true)
    [ -z "$other" ] || die "a replica opens sockets that the unit forbids: $(echo $other)"
    ! grep -E 'mmap\(.*PROT_WRITE\|PROT_EXEC|mprotect\(.*PROT_EXEC|personality\(' "$own/strace" \
        || die "a replica does what MemoryDenyWriteExecute or LockPersonality forbids"
    # It writes to its own directory only, and to its notes in /dev/shm, which stays writable.
    other=$(grep -E 'open(at)?\(.*(O_WRONLY|O_RDWR|O_CREAT)|(mkdir|rename|unlink)(at)?\(' "$own/strace" | grep -v ' = -1 ' \
        | grep -vE "\"($own/data|/dev/null|/dev/shm/trireme-|/proc/self/fd/)" || true)
    [ -z "$other" ] || die "a replica writes outside of its directory: $(head -2 <<<"$other")"
    say "seccomp: the $(wc -l <"$WORK/made") system calls that a replica makes are among the unit's $(wc -l <"$WORK/allowed")"
}

# The alert rules, and what a replica tells at /metrics, under promtool; the rest of its package is a server that nobody needs here.
prometheus() {
    local promtool=$WORK/prometheus/usr/bin/promtool port=$BASE_PORT
    unpack prometheus || return 0
    cp "$TUNING/prometheus/trireme.rules.yml" "$ROOT/Tests/Tuning/alerts.yml" "$WORK/"
    "$promtool" check rules "$WORK/trireme.rules.yml" >"$WORK/rules.log" 2>&1 || die "promtool check rules: $(cat "$WORK/rules.log")"
    "$promtool" test rules "$WORK/alerts.yml" >"$WORK/rules.log" 2>&1 || die "promtool test rules: $(cat "$WORK/rules.log")"
    cat >"$WORK/alone.json" <<JSON
{"clusterID": "$ID", "interface": "lo", "allowSingleCopy": true, "durability": "memory", "group": {"port": $GROUP},
 "members": [{"id": 0, "address": "127.0.0.1", "respPort": $port, "adminAddress": "127.0.0.1:$((port + 1))"}]}
JSON
    "$TRIREME" serve --config "$WORK/alone.json" --replica 0 --data "$WORK/alone" --format >"$WORK/alone.log" 2>&1 &
    CHILDREN+=($!)
    scrape() { python3 -c 'import sys, urllib.request; print(urllib.request.urlopen(sys.argv[1]).read().decode(), end="")' "$1" 2>/dev/null; }
    ready() { [ "$(scrape "http://127.0.0.1:$((port + 1))/readyz")" = ready ]; }
    eventually 20 ready || die "the replica to be scraped is not ready: $(tail -2 "$WORK/alone.log")"
    scrape "http://127.0.0.1:$((port + 1))/metrics" >"$WORK/metrics"
    quiet "promtool check metrics" "$promtool" check metrics <"$WORK/metrics"
    # Every metric that an alert asks for is there.
    for name in $(grep -oE 'trireme_[a-z_]+' "$TUNING/prometheus/trireme.rules.yml" | sort -u); do
        grep -q "^${name}[ {]" "$WORK/metrics" || die "an alert asks for $name, which no replica tells"
    done
    say "promtool: $(grep -c '^# TYPE' "$WORK/metrics") metrics and $(grep -c 'alert:' "$TUNING/prometheus/trireme.rules.yml") alerts are right"
}

# `tune measure` on a directory in place of "/", interrupted while the new value is in force: the old one comes back.
interrupted_measurement() {
    local root=$WORK/host halt=sys/module/haltpoll/parameters/guest_halt_poll_ns status=0
    mkdir -p "$root/$(dirname "$halt")"
    echo 7 >"$root/$halt"
    changed() { [ "$(cat "$root/$halt")" = 200000 ]; }
    "$TRIREME" tune measure haltpoll --root "$root" --user "$(id -un)" --pairs 2 --seconds 2 --warmup 0 -- \
        --replicas 1 --durability memory >"$WORK/measure.log" 2>&1 &
    local pid=$!
    CHILDREN+=("$pid")
    eventually 60 changed || die "tune measure never set the new value: $(tail -2 "$WORK/measure.log")"
    local bench
    bench=$(cat "/proc/$pid/task/$pid/children")
    sleep 0.5
    kill -INT "$pid"
    wait "$pid" || status=$?
    [ "$status" = 130 ] || die "an interrupted tune measure ended with code $status instead of 130: $(tail -2 "$WORK/measure.log")"
    [ "$(cat "$root/$halt")" = 7 ] || die "an interrupted tune measure left the value $(cat "$root/$halt")"
    for pid in $bench; do ! kill -0 "$pid" 2>/dev/null || die "an interrupted tune measure left process $pid behind"; done
    say "an interrupted tune measure puts the old value back and ends its bench"
}

[ -x "$TRIREME" ] || die "$TRIREME is missing: make build"
sysctl_d
tuned
tmpfiles_and_sysusers
units
installing
replica
prometheus
interrupted_measurement
