#!/usr/bin/env -S python3 -B
"""The transport on a switch that loses, queues and limits packets, beside TCP. Prints a table in Mbit/s of payload. Needs root."""

import argparse
import dataclasses
import os
import re
import shutil
import signal
import statistics
import sys
import time
from collections.abc import Callable, Iterable
from typing import Any

import troubles
from switched import DEEP_QUEUE_BYTES, Cluster, Family, Load, Switch, TCPFlows, Traffic, megabits, multicast_match, set_command, wait_for

# A datagram's kind is the sixth byte after the UDP header.
KIND = "meta l4proto udp @th,104,8"


@dataclasses.dataclass
class Row:
    condition: str
    trireme: float | None
    tcp: float | None = None
    remark: str = ""

    def __str__(self) -> str:
        rates = ("" if rate is None else f"{rate:.1f}" for rate in (self.trireme, self.tcp))
        return "| " + " | ".join((self.condition, *rates, self.remark)) + " |"


@dataclasses.dataclass
class Conditions:
    link: int
    seconds: float
    settings: dict[str, Any]
    has_tcp: bool

    def cluster(self, switch: Switch, members: int = 3, **more: Any) -> Cluster:
        return Cluster(switch, members, **self.settings, **more)

    def rate(self, traffic: Traffic, after: float = 2) -> float:
        return megabits(traffic, seconds=self.seconds, after=after)[0]

    def tcp(self, switch: Switch, sources: Iterable[int] = (0,)) -> float | None:
        return self.rate(TCPFlows(switch, [(source, 1) for source in sources]), after=1) if self.has_tcp else None

    def full_load(self, condition: str, cluster: Cluster, origins: int = 1) -> Row:
        elections = cluster.total("elections")
        load = Load(cluster, range(origins))
        rate = self.rate(load)
        again = (cluster.total("bytesRepeated") + cluster.total("repairedBytes")) / max(1, cluster.total("ownPayloadBytes"))
        mishaps = {"elections": cluster.total("elections") - elections, "snapshots": cluster.total("snapshotsInstalled"), "errors": load.errors}
        cluster.end()
        return Row(condition, rate, remark=", ".join([f"{100 * again:.1f} % sent again", *(f"{n} {name}" for name, n in mishaps.items() if n)]))

    def rises(self, cluster: Cluster, origins: int) -> tuple[float, Callable[[str], list[float]]]:
        """The rate under full load, and by how much a counter of each member rises meanwhile in a second."""
        load = Load(cluster, range(origins))
        time.sleep(2)
        before = [(cluster.status(host), time.monotonic()) for host in cluster.members]
        rate = self.rate(load, after=0)
        after = [(cluster.status(host), time.monotonic()) for host in cluster.members]
        return rate, lambda name: [(new[name] - old[name]) / (end - start) for (old, start), (new, end) in zip(before, after)]

    def work(self, origins: int, percent: int) -> Row:
        with Switch(3, self.link) as switch:
            cluster = self.cluster(switch)
            if percent:
                switch.lose(percent)
            rate, rise = self.rises(cluster, origins)
            batches = sum(rise("ownBatches"))
            return Row(f"{origins} of 3 send, {percent} % of packets lost", rate, remark=(
                f"for a batch: {sum(rise('receiptsSent')) / batches:.1f} receipts, {rise('turns')[0] / batches:.1f} turns of the first origin, "
                f"{sum(rise('repairsAsked')) / batches:.3f} requests"))

    def paused_ring(self) -> Row:
        with Switch(5, self.link) as switch:
            cluster = self.cluster(switch, 5, dissemination="ring")
            cluster.pause_repeatedly(2, seconds=0.04, every=0.25)
            rate, rise = self.rises(cluster, 5)
            again = sum(rise("repairedBytes")) / sum(rise("ownPayloadBytes"))
            return Row("ring, 5 of 5 send, one pauses for 40 ms four times a second", rate, remark=f"{100 * again:.1f} % sent again")

    def many(self, origins: int) -> Row:
        with Switch(15, self.link) as switch:
            rate, rise = self.rises(self.cluster(switch, 15), origins)
            control = statistics.median(all_bytes - batches for all_bytes, batches in zip(rise("bytesReceived"), rise("batchBytesReceived")))
            return Row(f"{origins} of 15 send", rate, remark=(
                f"a member gets {8e-6 * control:.1f} of control messages, "
                f"{self.seconds * sum(rise('elections')):.0f} elections"))

    def loss(self, percent: int) -> Row:
        with Switch(3, self.link) as switch:
            cluster = self.cluster(switch)
            switch.lose(percent)
            return dataclasses.replace(self.full_load(f"{percent} % of packets lost", cluster), tcp=self.tcp(switch))

    def incast(self, queue: int) -> Row:
        with Switch(5, self.link, queue * 1000) as switch:
            row = self.full_load(f"five senders, queues of {queue} KB", self.cluster(switch, 5), origins=5)
            return dataclasses.replace(row, tcp=self.tcp(switch, (0, 2, 3, 4)))

    def faster_sender(self, queue: int) -> Row:
        with Switch(3, self.link, queue * 1000) as switch:
            switch.shape(0, 10 * self.link, queue * 1000)
            return dataclasses.replace(self.full_load(f"a ten times faster sender, queues of {queue} KB", self.cluster(switch)), tcp=self.tcp(switch))

    def way(self, name: str, members: int, origins: int = 1) -> Row:
        with Switch(members, self.link) as switch:
            return self.full_load(f"{name}, {origins} of {members} send", self.cluster(switch, members, dissemination=name), origins)

    def policed(self) -> Row:
        with Switch(3, self.link) as switch:
            cluster = self.cluster(switch)
            switch.drop(f'iifname "p0" limit rate over {self.link * 62_500} bytes/second', hook="prerouting")
            return dataclasses.replace(self.full_load("a policer at half of the link", cluster), tcp=self.tcp(switch))

    def broken_way(self, condition: str, match: Callable[[Switch], str]) -> Row:
        with Switch(3, self.link) as switch:
            cluster = self.cluster(switch)
            load = Load(cluster, [0])
            switch.drop(match(switch), hook="prerouting")
            rate = self.rate(load, after=3)
            return Row(condition + ", after 3 s", rate, remark="the log says why" if " loses " in cluster.log(0) else "the log is silent")

    def limited_multicast(self, _: Switch) -> str:
        return f'iifname "p0" {multicast_match()} limit rate over {self.link * 12_500} bytes/second'

    @staticmethod
    def flow_of_batches(switch: Switch) -> str:
        switch.bridge.run("nft -f -", text="table bridge seen {\nset ports { type inet_service; flags dynamic; }\n"
                          f"chain c {{ type filter hook prerouting priority 0; {multicast_match()} {KIND} 2 add @ports {{ udp sport }}; }}\n}}\n")
        time.sleep(1)
        port = re.findall(r"elements = \{ (\d+)", switch.bridge.run("nft list set bridge seen ports"))[0]
        return f"{multicast_match()} udp sport {port}"

    def slow_voter(self) -> Row:
        with Switch(3, self.link) as switch:
            cluster = self.cluster(switch)
            switch.shape(2, self.link // 5, 2 * DEEP_QUEUE_BYTES)
            load = Load(cluster, [0])
            time.sleep(4)
            before = cluster.status(2)["batchBytesReceived"]
            rate = self.rate(load, after=0)
            spare = (cluster.status(2)["batchBytesReceived"] - before) * 8e-6 / self.seconds
            standing = "voting" if cluster.status(1)["members"][2]["isVoting"] else "behind"
            cluster.stop(1)
            start = time.monotonic()
            wait_for("writes", lambda: megabits(load, seconds=0.2, after=0.1)[0] > 0, seconds=120)
            pause = f"writes pause for {time.monotonic() - start:.1f} s when another one dies"
            return Row("one voter at a fifth of the rate", rate, remark=f"that voter gets {spare:.1f}, and counts as {standing}; {pause}")

    def snapshot(self) -> Row:
        with Switch(3, 10_000) as switch:
            cluster = self.cluster(switch)
            cluster.stop(2)
            # More than the others keep of their batches, in memory or on disk.
            cluster.fill(0, 5000)
            switch.shape(2, self.link)
            cluster.start(2)
            wait_for("a snapshot", lambda: cluster.status(2).get("snapshotPiecesReceived"))
            start, before = time.monotonic(), cluster.status(2)["batchBytesReceived"]
            time.sleep(min(self.seconds, 1000 / self.link))
            rate = (cluster.status(2)["batchBytesReceived"] - before) * 8e-6 / (time.monotonic() - start)
            return Row("a snapshot over an idle link", rate * 1408 / 1472)

    def beside_tcp(self, queue: int, control: str = "cubic") -> Row:
        with Switch(3, self.link, queue * 1000) as switch:
            cluster = self.cluster(switch, 2)
            flow = TCPFlows(switch, [(2, 1)], control)
            own, other = megabits(Load(cluster, [0]), flow, seconds=2 * self.seconds, after=5)
            return Row(f"beside {control.upper()} into one port, queue of {queue} KB", own, other, f"{100 * own / (own + other):.0f} % of the link")

    def two_clusters(self) -> Row:
        with Switch(3, self.link, 150_000) as switch:
            clusters = [self.cluster(switch, number=number) for number in (0, 1)]
            rates = megabits(*(Load(cluster, [origin]) for origin, cluster in enumerate(clusters)), seconds=self.seconds)
            return Row("two clusters into one port, queue of 150 KB", sum(rates), remark=" and ".join(f"{rate:.1f}" for rate in rates))

    def trouble(self, measure: Callable[[dict[str, Any]], tuple[str, str]]) -> Row:
        condition, remark = measure(self.settings)
        return Row(condition, None, remark=remark)

    def lone_loss(self, what: str, kind: int, short_kind: int) -> Row:
        """Two voters, so that every loss matters. A fifth of the commands lose the message, so the 90th percentile is their median,
        and the 40th is that of the others. """
        with Switch(2, self.link) as switch:
            cluster, command = self.cluster(switch, 2), set_command(b"key", 8)
            sequencer = cluster.status(0)["sequencer"]
            origin = sequencer if what == "vote" else 1 - sequencer
            connection, sender = cluster.connect(origin), origin if what == "batch" else 1 - origin

            def microseconds() -> float:
                time.sleep(0.001)
                start = time.perf_counter()
                connection.sendall(command)
                connection.recv(100)
                return 1e6 * (time.perf_counter() - start)

            for _ in range(500):
                microseconds()
            switch.drop(*(f'iifname "p{sender}" {message} numgen inc mod 5 == 0' for message in (f"{multicast_match()} {KIND} {kind}", f"{KIND} {short_kind}")))
            found = statistics.quantiles([microseconds() for _ in range(1500)], n=10)
            return Row(f"a lone command's {what} is lost", None, remark=f"{found[8] - found[3]:.0f} µs more than {found[3]:.0f}")


ROWS: dict[str, Callable[[Conditions], Iterable[Row]]] = {
    "loss": lambda c: (c.loss(percent) for percent in (0, 1, 5)),
    "work": lambda c: (c.work(*load) for load in ((1, 0), (1, 1), (3, 0))),
    "many": lambda c: (c.many(origins) for origins in (1, 15)),
    "incast": lambda c: (c.incast(queue) for queue in (150, 16)),
    "faster": lambda c: (c.faster_sender(queue) for queue in (32, 16)),
    "ways": lambda c: [c.way("unicast", 3), c.broken_way("multicast limited to a tenth", c.limited_multicast),
                       c.broken_way("one flow of a bond lost", c.flow_of_batches)],
    "policer": lambda c: [c.policed()],
    "slow": lambda c: [c.slow_voter()],
    "ring": lambda c: (c.way(name, 5, origins) for origins in (1, 5) for name in ("multicast", "ring")),
    "pause": lambda c: [c.paused_ring()],
    "snapshot": lambda c: [c.snapshot()],
    "tcp": lambda c: (c.beside_tcp(queue) for queue in (40, 150, 1000)),
    "bbr": lambda c: (c.beside_tcp(queue, "bbr") for queue in (40, 1000)),
    "clusters": lambda c: [c.two_clusters()],
    "lone": lambda c: (c.lone_loss(*message) for message in (("batch", 1, 43), ("cut", 17, 43), ("vote", 16, 44))),
    "outage": lambda c: [c.trouble(troubles.distant_outage)],
    "distant-loss": lambda c: [c.trouble(troubles.distant_loss)],
    "cable": lambda c: [c.trouble(troubles.bad_cable)],
    "route": lambda c: [c.trouble(troubles.longer_route)],
    "small-log": lambda c: [c.trouble(troubles.small_log)],
}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("rows", nargs="*", metavar="ROWS", help="some of " + ", ".join(ROWS))
    parser.add_argument("--megabits", type=int, default=50, help="the rate of each link (50)")
    parser.add_argument("--seconds", type=float, default=6, help="of each measurement (6)")
    parser.add_argument("--durability", choices=("memory", "disk"), default="memory")
    parser.add_argument("--encryption", action="store_true")
    parser.add_argument("--ipv6", action="store_true", help="for the rows on the bridge")
    parser.add_argument("--no-tcp", action="store_true", help="leaves out TCP's own runs")
    options = parser.parse_args()
    if unknown := [name for name in options.rows if name not in ROWS]:
        parser.error(f"there are no rows {unknown[0]!r}; choose from {', '.join(ROWS)}")
    if options.megabits < 5 or options.seconds <= 0:
        parser.error("--megabits needs at least 5, and --seconds more than 0")
    if os.getuid() != 0 or not all(map(shutil.which, ("ip", "tc", "nft"))):
        sys.exit("bench-network: this needs root, ip, tc and nft: apt-get install iproute2 nftables, and run it with sudo")
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, lambda caught, _: sys.exit(128 + caught))
    Family.is_v6 = options.ipv6
    conditions = Conditions(options.megabits, options.seconds, {"durability": options.durability, "encrypts": options.encryption}, not options.no_tcp)
    print(f"Links of {options.megabits} Mbit/s at MTU 1500 carry {options.megabits * 1408 / 1514:.1f} of payload.\n")
    print("| condition | Trireme | TCP | |\n| --- | --- | --- | --- |")
    for name in options.rows or ROWS:
        for row in ROWS[name](conditions):
            print(row, flush=True)


if __name__ == "__main__":
    main()
