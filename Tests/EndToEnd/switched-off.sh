#!/usr/bin/env bash
# Hosts that are switched off answer no ARP, so Linux queues what is sent to them. Without multicast that must not hold up the others.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
source "$(dirname "$0")/hosts.sh"
hosts 7
config cluster.json 1 2 3 4 5 6 7
sed -i 's/"interface"/"dissemination": "unicast", "durability": "memory", &/' "$WORK/cluster.json"
for host in 1 2 3 4 5 6 7; do serve $host $((host - 1)) cluster.json --format; done
serving 1 2 3 4 5 6 7

for host in 5 6 7; do
    ip -n "${PREFIX}s" link set "p$host" down
    kill -KILL "${PIDS[$host]}"
    wait "${PIDS[$host]}" 2>/dev/null || true
done
# The kernel forgets the addresses by itself within a minute.
for host in 1 2 3 4; do ip -n "${PREFIX}n$host" neigh flush dev eth0; done
read -r acknowledged refused _ gap < <(on 1 python3 "$(dirname "$0")/writes.py" 10.77.0.1 5 4)
# The queues empty every 3 s, so a stall lasts for seconds.
[ "$refused" = 0 ] && [ "$gap" -lt 2000 ] ||
    die "switched-off: with 3 of 7 hosts off, $refused writes were refused, and clients waited for $gap ms"
say "switched-off: with 3 of 7 hosts off, $acknowledged writes were acknowledged, and the longest wait was $gap ms"
