# Hosts on one bridge for tests with real processes: each replica has a network namespace of its own. Sourced after lib.sh; nothing of it is
# left at the end. Root only.
has_namespaces || skip_all "root, iproute2 and network namespaces"
PREFIX=trs$$
SUBNET=10.77.0
# The settings for a cluster without a key and users whose members and clients are on different hosts.
TRUSTED_NETWORK='"encryption": "off", "access": "open"'

# hosts COUNT [MTU]: host N is the namespace ${PREFIX}nN, with SUBNET.N on eth0. That is at the port pN of the bridge br0 in ${PREFIX}s.
hosts() {
    local said
    exec {said}< <(exec setpriv --pdeathsig TERM python3 -B "$ROOT/Benchmarks/network/topology.py" "$PREFIX" "$1" "${2:-1500}" "$SUBNET")
    CHILDREN+=($!)
    read -r -u "$said" || die "the namespaces cannot be made"
}
# on HOST COMMAND…
on() { ip netns exec "${PREFIX}n$1" "${@:2}"; }
# install_block SECTION N: the Nth block of commands in that section of the manual's page on installing.
install_block() {
    awk -v section="## $1" -v wanted="$2" '/^## /{ on = $0 == section } !on { next }
        /^    / { if (!inside) number++; inside = 1; if (number == wanted) print substr($0, 5); next } { inside = 0 }' "$ROOT/docs/operating/install.md"
}

# config FILE MEMBER…: the members, in their order, as "HOST" or "HOST FORMER-HOST".
config() {
    local file=$1 id=0 list="" former
    shift
    for member in "$@"; do
        former=${member#* }
        [ "$former" != "$member" ] && former=", \"formerAddress\": \"10.77.0.$former\"" || former=""
        list+="${list:+, }{\"id\": $id, \"address\": \"10.77.0.${member% *}\", \"respPort\": 6379$former}"
        id=$((id + 1))
    done
    cat >"$WORK/$file" <<JSON
{"clusterID": "5f0d7c3e9a1b4d2f8c6e0a9b7d5f3e11", "interface": "eth0", "members": [$list], $TRUSTED_NETWORK,
 "log": {"segmentMebibytes": 4, "segments": 8}}
JSON
}
# serve HOST REPLICA FILE [OPTION…]: its data lies in the host's directory, what it says in host-N.log.
serve() {
    local host=$1 replica=$2 file=$3
    shift 3
    # Not through a function: then the process that is ended would be a shell around this one.
    launch "$host" "$WORK/host-$host.log" ip netns exec "${PREFIX}n$host" "$TRIREME" serve --config "$WORK/$file" --replica "$replica" --data "$WORK/$host" "$@"
}
stop() {
    kill -TERM "${PIDS[$1]}"
    wait "${PIDS[$1]}" || true
}
# Whether the replica on a host executes a command of its own client.
answers() { [ "$(timeout 2 ip netns exec "${PREFIX}n$1" redis-cli -h "10.77.0.$1" set key "$1" 2>/dev/null)" = OK ]; }
serving() {
    local host
    for host in "$@"; do eventually 20 answers "$host" || die "the replica on host $host does not answer"; done
}
counter() { "$TRIREME" status "$WORK/$1" --json | sed -n "s/^ *\"$2\": \"\{0,1\}\([^\",]*\).*/\1/p"; }
# counter_is HOST NAME VALUE
counter_is() { [ "$(counter "$1" "$2")" = "$3" ]; }
