"""What the transport does on a lossy switch, judged by counters and log lines. Benchmarks/network/conditions.py has the rates."""

import json
import signal
import sys

from conditions import Conditions
from switched import Cluster, Load, Switch, address, multicast_match, wait_for
from topology import TRUSTED_NETWORK


def await_writes(load: Load, megabytes: int) -> None:
    wanted = sum(load.counts.values()) + megabytes * 1_000_000
    wait_for(f"{megabytes} MB of writes", lambda: sum(load.counts.values()) >= wanted, 120)


def packets_are_repaired_with_encryption_on_disk() -> None:
    with Switch(3, 50, 32_000) as switch:
        switch.shape(0, 500)
        cluster = Cluster(switch, 3, encrypts=True, durability="disk")
        switch.lose(2)
        cluster.fill(0, 100)
        # Whole batches would be sent again more often than once.
        assert cluster.total("repairsSent") < 50 < cluster.total("packetsRepeated"), cluster.status(0)
        assert cluster.status(0)["members"][1]["windowBytes"] > 0


def a_lost_flow_gets_another_port_and_limited_multicast_gives_way() -> None:
    with Switch(3, 20) as switch:
        cluster = Cluster(switch, 3)
        load = Load(cluster, [0], depth=10)
        await_writes(load, 1)
        first = Conditions.flow_of_batches(switch)
        switch.drop(first)
        wait_for("another port", lambda: "multicast packets, so they leave from another source port" in cluster.log(0))
        assert Conditions.flow_of_batches(switch) != first
        switch.drop(f'iifname "p0" {multicast_match()} udp length > 1400 numgen random mod 10 < 8')
        wait_for("unicast", lambda: "storm control" in cluster.log(0))
        await_writes(load, 1)


def the_route_decides_the_mtu() -> None:
    with Switch(3, 100) as switch:
        for number, host in enumerate(switch.hosts):
            host.run("ip addr flush dev eth0", f"ip addr add {address(number)}/32 dev lo", "ip route add default dev eth0")
        cluster = Cluster(switch, 3, interface="lo")
        cluster.fill(0, 10)
        wait_for("the card's MTU", lambda: cluster.status(0)["pathMtuBytes"] == 1500)
        names, values = (line.split() for line in switch.hosts[0].run("cat /proc/net/snmp").splitlines()[:2])
        assert values[names.index("FragCreates")] == "0"
        switch.hosts[0].run("ip route change default dev eth0 mtu 1420")
        cluster.fill(0, 10)
        wait_for("the route's MTU", lambda: cluster.status(0)["pathMtuBytes"] == 1420)


def an_upgrade_works_under_loss() -> None:
    with Switch(3, 50) as switch:
        cluster = Cluster(switch, 3, program=sys.argv[1], durability="disk")
        switch.lose(1)
        cluster.fill(0, 20)
        file = cluster.folder / "cluster.json"
        for host in cluster.members:
            load = Load(cluster, [(host + 1) % 3], depth=2)
            await_writes(load, 1)
            assert cluster.total("droppedKind") == 0
            cluster.stop(host, signal.SIGTERM)
            # The step of docs/operating/upgrade.md for a cluster without a key and users. The older replicas have read their file already.
            file.write_text(json.dumps(json.loads(file.read_text()) | TRUSTED_NETWORK))
            cluster.start(host)
            await_writes(load, 1)
            cluster.await_ready()
            await_writes(load, 1)
            load.stop()
        wait_for("equal states", lambda: len({cluster.status(host)["stateHash"] for host in cluster.members}) == 1)
        assert cluster.total("packetsRepeated") > 0
        connection = cluster.connect(2, source=0)
        connection.sendall(b"DBSIZE\r\n")
        assert connection.recv(100) == b":21\r\n"


CHECKS = [packets_are_repaired_with_encryption_on_disk, a_lost_flow_gets_another_port_and_limited_multicast_gives_way, the_route_decides_the_mtu]
for check in [an_upgrade_works_under_loss] if sys.argv[1:] else CHECKS:
    check()
    print(check.__name__.replace("_", " "), flush=True)
