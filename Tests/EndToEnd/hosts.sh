# Hosts on one bridge for tests with real processes: each replica has a network namespace of its own. Sourced after lib.sh; nothing of it is
# left at the end. Root only.
has_namespaces || skip_all "root, iproute2 and network namespaces"
PREFIX=trs$$
SUBNET=10.77.0
HOSTS=0
# The names go first; the namespaces follow when the last process in them has ended.
end_network() {
    local status=$? host
    set +e
    for host in $(seq $HOSTS); do ip netns del "${PREFIX}n$host" 2>/dev/null; done
    ip netns del "${PREFIX}s" 2>/dev/null
    (exit $status)
    clean_up
}
trap end_network EXIT

# plug HOST [MTU]: its interface eth0, with SUBNET.HOST, at the port pHOST of the bridge.
plug() {
    local host=$1 name=${PREFIX}n$1 mtu=${2:-1500}
    ip -n "${PREFIX}s" link add "p$host" mtu "$mtu" type veth peer name eth0 mtu "$mtu" netns "$name"
    ip -n "${PREFIX}s" link set "p$host" master br0 up
    ip -n "$name" addr add "$SUBNET.$host/24" dev eth0
    ip -n "$name" link set eth0 up
}
# hosts COUNT [MTU]: the bridge lies in a namespace, too.
hosts() {
    local host
    HOSTS=$1
    ip netns add "${PREFIX}s"
    ip -n "${PREFIX}s" link add br0 type bridge mcast_snooping 0
    ip -n "${PREFIX}s" link set br0 up
    for host in $(seq "$HOSTS"); do
        ip netns add "${PREFIX}n$host"
        ip -n "${PREFIX}n$host" link set lo up
        plug "$host" "${2:-}"
    done
}
# on HOST COMMAND…
on() { ip netns exec "${PREFIX}n$1" "${@:2}"; }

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
{"clusterID": "5f0d7c3e9a1b4d2f8c6e0a9b7d5f3e11", "interface": "eth0", "members": [$list],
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
