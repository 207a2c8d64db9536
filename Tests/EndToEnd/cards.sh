#!/usr/bin/env bash
# Hosts with shards whose cards have different names, and whose clients are in other networks. A client host then loads them.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
source "$(dirname "$0")/hosts.sh"
cd "$WORK"

# Host 4 is the client. It has no address in the members' network.
hosts 4
on 4 ip addr flush dev eth0
for host in 1 2 3 4; do
    on $host ip addr add 10.78.0.$host/24 dev eth0
    on $host ip addr add fd00::$host/64 dev eth0 nodad
done
on 3 sh -c 'ip link set eth0 down && ip link set eth0 name enp5s0 up && ip addr replace fd00::3/64 dev enp5s0 nodad'
on 2 sh -c 'ip link add office up type veth peer name wall && ip addr add 10.79.0.2/24 dev office'
member() { echo "{\"id\": $(($1 - 1)), \"address\": \"10.77.0.$1\", \"respPort\": 6379, \"clientPort\": 7000, \"clientAddresses\": [\"10.78.0.$1\", \"fd00::$1\"]}"; }
cat >cluster.json <<END
{"clusterID": "$ID", "members": [$(member 1), $(member 2), $(member 3)], "log": {"segmentMebibytes": 4, "segments": 8}, $TRUSTED_NETWORK,
 "shards": [{"id": 0, "members": [0, 1], "quorums": [2, 2, 2], "ranges": [0, 8191]}, {"id": 1, "members": [1, 2], "quorums": [2, 2, 2], "ranges": [8192, 16383]}]}
END

# exit_code HOST OPTION…: of member 0, as its unit would see it.
exit_code() { TRIREME_FINAL_EXIT_CODE=78 on "$1" "$TRIREME" serve --config cluster.json --replica 0 "${@:2}" >refused.log 2>&1 || echo $?; }
[ "$(exit_code 1 --data unformatted)" = 78 ] || die "an empty directory would be tried for ever"
sed 's/"encryption": "off"/"keyFile": "late.key"/' cluster.json >late.json
[ "$(exit_code 1 --data unformatted --config late.json)" = 1 ] || die "a key that comes late would not be tried again"
[ "$(exit_code 4 --data elsewhere --format)" = 1 ] || die "an address that comes late would not be tried again"

for host in 1 2 3; do serve $host $((host - 1)) cluster.json --format --placement throughput; done
has_both() { [ "$(on 4 timeout 5 redis-cli -h "$1" -c mset a 1 b 2 2>&1)" = OK ]; }
for address in 10.78.0.1 fd00::1; do eventually 60 has_both $address || die "no transaction through $address"; done
says 'MOVED 15495 10.78.0.[23]:6380' on 4 redis-cli -h 10.78.0.1 get a
says 'MOVED 15495 fd00::[23]:6380' on 4 redis-cli -h fd00::1 get a
refuses refused on 1 redis-cli -h 10.77.0.1 ping
says 'fd00::1.:7001' on 1 ss -ltn
says 'placement: reactor on CPU [0-9].*through enp5s0' "$TRIREME" status 3 --shard 1
planned=$(on 3 "$TRIREME" tune plan --config cluster.json --data 3 --profile throughput | sed -n 's/^shard 1: reactor on CPU \([0-9]*\).*/\1/p')
reactor=$(grep -lx shard1 /proc/"${PIDS[3]}"/task/*/comm | head -n 1)
says "Cpus_allowed_list:.$planned\$" cat "${reactor%comm}status"
checked() { on 3 "$TRIREME" tune check --profile throughput --interface enp5s0 || true; }
says 'enp5s0: the MTU is 1500; 9000' checked
says 'enp5s0: gro is off.*run ethtool -K enp5s0 gro on' checked
on 3 ethtool -K enp5s0 gro on
says 'enp5s0: gro is on' checked
on 3 ethtool -K enp5s0 tx off >/dev/null
read -ra advice <<<"$(checked | sed -n 's/.*tx-udp-segmentation is off.*; run //p')"
on 3 "${advice[@]}" >/dev/null
says 'enp5s0: tx-udp-segmentation is on' checked
say "cards: clients come over IPv4 and IPv6, and the reactor is on the planned CPU $planned"

"$TRIREME" keygen token
launch 4 daemon.log ip netns exec "${PREFIX}n4" "$TRIREME" bench-daemon --listen 10.78.0.4:7500 --token token
eventually 10 grep -q 'can be started' daemon.log || die "the client host does not listen"
load() { on 1 "$TRIREME" bench --client-hosts 10.78.0.4:7500 --token token --seconds 0.5 --warmup 0.2 --rate 500 "$@"; }
refuses 'Connection refused' load --target redis://10.78.0.1:6000
says 'load.pipeline  *16  *1' load --target 'redis://[fd00::1]:6379' --runs 1 --versus '--pipeline 1' --json sets.json
says '^commands/s' "$TRIREME" bench diff sets.json
for port in 6379 6380; do says trireme-bench: on 4 redis-cli -h 10.78.0.2 -p $port --scan; done
say "cards: a client host has loaded both shards"

(sleep 2 && kill -STOP "${PIDS[2]}") &
load --target redis://10.78.0.1:6379 --seconds 4 >frozen.log 2>&1 && passed=1
wait $!
kill -CONT "${PIDS[2]}"
[ -z "${passed:-}" ] || die "a run with unanswered commands has passed"

stop 2
serve 2 1 cluster.json --interface office
eventually 20 grep -q 'multicast commands leave by office' host-2.log || die "commands leave by another card without a word"
