#!/usr/bin/env bash
# With busyPollMicroseconds a replica takes datagrams from its card's queue itself. A veth pair with NAPI stands in for the card.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
source "$(dirname "$0")/hosts.sh"
if ! printf '6.9\n%s\n' "$(uname -r)" | sort -CV || [ ! -e /proc/sys/net/core/busy_poll ]; then skip_all "Linux 6.9 with busy polling"; fi

# ethtool_set NAMESPACE INTERFACE COMMAND VALUE
ethtool_set() {
    ip netns exec "$1" python3 -c 'import array, fcntl, socket, struct, sys
request = array.array("I", [int(sys.argv[2], 0), int(sys.argv[3])])
fcntl.ioctl(socket.socket(), 0x8946, struct.pack("16sP16x", sys.argv[1].encode(), request.buffer_info()[0]))' "${@:2}"
}
polled() { on "$1" nstat -asz TcpExtBusyPollRxPackets | awk '/BusyPoll/ { print $2 }'; }
has_polled() { answers 3 && [ "$(polled "$1")" -gt 50 ]; }

hosts 3
for host in 1 2 3; do
    # A veth has a queue once GRO is on, and uses it for a peer without TSO.
    ethtool_set "${PREFIX}n$host" eth0 0x2c 1
    ethtool_set "${PREFIX}s" "p$host" 0x1f 0
done
config plain.json 1 2 3
sed 's/"interface"/"busyPollMicroseconds": 2000, &/' "$WORK/plain.json" >"$WORK/polling.json"
serve 1 0 plain.json --format --placement latency
serve 2 1 polling.json --format
serve 3 2 plain.json --format
serving 1 2 3
for host in 1 2; do
    eventually 20 grep -q 'busy polling: each wait polls' "$WORK/host-$host.log" || die "host $host has not begun to poll"
    eventually 60 has_polled $host || die "host $host has got $(polled $host) datagrams by polling"
done
[ "$(cat /proc/sys/net/core/busy_read /proc/sys/net/core/busy_poll | sort -u)" != 0 ] || [ "$(polled 3)" = 0 ] || die "a host polls without the setting"
say "busy polling: $(polled 1) datagrams with the latency profile, $(polled 2) with the setting, $(polled 3) without"

# A link that comes up again has queues with other numbers.
on 2 sh -c 'ip link set eth0 down && ip link set eth0 up'
before=$(polled 2)
polls_again() { answers 2 && [ "$(polled 2)" -gt $((before + 50)) ]; }
eventually 60 polls_again || die "host 2 has not polled since its link came back"
say "busy polling goes on after a link flap"
