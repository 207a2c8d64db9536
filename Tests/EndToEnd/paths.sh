#!/usr/bin/env bash
# Networks that carry less than they say: a switch whose MTU is smaller than the hosts', one that stops to forward multicast, and an
# interface that is made anew.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
source "$(dirname "$0")/hosts.sh"
hosts 3 9000
switch() { ip -n "${PREFIX}s" link set "$@"; }
# said HOST TEXT
said() { eventually 10 grep -qF "$2" "$WORK/host-$1.log" || die "paths: host $1 does not say: $2"; }
# A value that takes some datagrams even at MTU 9000, and one that takes a single one there.
written() {
    local bytes
    for bytes in 3000 40000; do
        head -c $bytes /dev/zero | tr '\0' x >"$WORK/value"
        [ "$(timeout 5 ip netns exec "${PREFIX}n$1" redis-cli -h "10.77.0.$1" -x set large <"$WORK/value")" = OK ] || return 1
    done
}
# longest HOST COMMAND…: the longest time in ms without an acknowledged write at a host, while the command runs.
longest() {
    local host=$1 gap
    shift
    ip netns exec "${PREFIX}n$host" python3 "$(dirname "$0")/writes.py" "10.77.0.$host" 5 >"$WORK/writes" &
    local pid=$!
    sleep 2
    "$@"
    wait $pid
    read -r _ _ _ gap <"$WORK/writes"
    echo "$gap"
}

config cluster.json 1 2 3
for host in 1 2 3; do switch "p$host" mtu 1500; done
for host in 1 2 3; do serve $host $((host - 1)) cluster.json --format; done
serving 1 2 3
written 1 || die "paths: a value of some kilobytes is never written where the switch carries 1500 and the hosts say 9000"
said 1 "datagrams for an MTU of 9000 do not reach replica"
[ "$(counter 1 pathMtuBytes)" = 1500 ] || die "paths: the MTU that was found is $(counter 1 pathMtuBytes)"
for host in 1 2 3; do switch "p$host" mtu 9000; done
said 1 "the paths carry an MTU of 9000 instead of 1500 again"
for host in 1 2 3; do switch "p$host" mtu 1400; done
written 2 || die "paths: a value of some kilobytes is never written where the switch's MTU falls to 1400"
for host in 1 2 3; do ip -n "${PREFIX}n$host" link set eth0 mtu 1300; done
written 3 || die "paths: a value of some kilobytes is never written where the hosts' own MTU falls to 1300"
say "paths: values of all sizes are written while the MTU changes between 9000 and 1300"

ip netns exec "${PREFIX}n3" nft 'table ip narrow { chain in { type filter hook input priority 0; udp length > 1000 drop; }; }'
# names HOST MEMBER
names() { [[ $("$TRIREME" status --ready "$WORK/$1") == *"between replica $2 and this replica carries short datagrams"* ]]; }
eventually 60 names 1 2 && eventually 60 names 3 1 || die "paths: a host does not notice that host 3 gets only short datagrams"
for host in 1 3; do
    (cd "$WORK" && refuses 'only short datagrams' "$TRIREME" member ok-to-stop 0 --data "$WORK/$host")
done
ip netns exec "${PREFIX}n3" nft delete table ip narrow
eventually 30 "$TRIREME" member ok-to-stop 0 --data "$WORK/1" >/dev/null || die "paths: the member does not count again"

# What a switch does that looks who joined, where nobody asks them.
forward() { for host in 1 2 3; do switch "p$host" type bridge_slave mcast_flood "$1"; done; }
gap=$(longest 2 forward off)
said 1 "does not receive this replica's multicast"
[ "$(counter 1 membersByUnicast)" = 2 ] || die "paths: multicast is gone, and $(counter 1 membersByUnicast) of 2 members are served by unicast"
[ "$gap" -lt 1000 ] || die "paths: clients waited for $gap ms when multicast stopped"
[[ $("$TRIREME" status "$WORK/1") == *"batches go by unicast, since multicast does not reach the others"* ]] || die "paths: the status does not say how batches go"
forward on
said 1 "receives this replica's multicast again"
say "paths: multicast stopped, the longest wait was $gap ms; it is used again"

# The interface is made anew: it has another number, and no groups.
renew() {
    ip -n "${PREFIX}n1" link del eth0
    ip -n "${PREFIX}s" link add p1 type veth peer name eth0 netns "${PREFIX}n1"
    ip -n "${PREFIX}s" link set p1 master br0 up
    ip -n "${PREFIX}n1" addr add "$SUBNET.1/24" dev eth0
    ip -n "${PREFIX}n1" link set eth0 up
}
renew
serving 1 2 3
for host in 1 2; do
    eventually 30 counter_is $host membersByUnicast 0 || die "paths: multicast does not return to a new interface"
done
say "paths: a new interface is used without a restart"
