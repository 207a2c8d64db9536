#!/usr/bin/env python3
"""Each site's own latency, and its pause when another site dies: in one shard, in home shards, and with registers. Needs root.

Each site has one host, which makes its own calls. Every member is killed in turn, each in a new cluster. Times are milliseconds.
Five home shards are 25 replicas, which queue for the cores of a small machine. The kind one-home loads one site at a time while the other
shards rest. It shows what hosts with cores of their own would get. Its gap is that of the site whose majority moves farthest.
"""

import argparse
import contextlib
import pathlib
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from typing import Any, NamedTuple

import namespaces

SITES = range(5)
MATRICES: dict[str, list[list[float]]] = {
    "regions": [[0, 72, 88, 80, 145], [72, 0, 19, 153, 102], [88, 19, 0, 137, 89], [80, 153, 137, 0, 212], [145, 102, 89, 212, 0]],
    "near": [[0 if a == b else 10 for b in SITES] for a in SITES],
}
KINDS = ["classic", "rotating", "homes", "one-home", "registers"]
# The suspicion timeout and the sequencer's place need so long to settle.
WARMUP_SECONDS = 5
SECONDS_BEFORE, SECONDS_AFTER = 2, 4


class Call(NamedTuple):
    begin: float
    end: float


def cpu_ticks() -> list[int]:
    """By state. The fourth and the fifth are idle."""
    return [int(word) for word in pathlib.Path("/proc/stat").read_text().split()[1:9]]


class Cluster:
    def __init__(self, network: namespaces.Network) -> None:
        self._network = network
        self._processes: dict[int, subprocess.Popen[bytes]] = network.hosts
        # Of all CPUs, during the last load up to its kill.
        self.idle_percent = 0.0

    def start(self, kind: str) -> None:
        settings: dict[str, Any] = {
            "durability": "memory", "members": [{"id": site, "address": namespaces.address(site), "site": f"site{site}"} for site in SITES]}
        if kind != "homes":
            shard = {"id": 0, "members": list(SITES), "ranges": [0, 16383], "sequencer": "site1"}
            settings |= {"ordering": "rotating" if kind == "rotating" else "classic", "shards": [shard]}
        self._network.write_file(settings)
        folder = self._network.folder
        for site in SITES:
            with open(folder / f"host-{site}.log", "ab") as log:
                self._processes[site] = subprocess.Popen(
                    ["ip", "netns", "exec", self._network.namespaces[site], namespaces.TRIREME.with_name("site-load"), folder / "cluster.json",
                     str(site), folder / str(site), "--format", *["--homes"] * (kind == "homes")],
                    stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, bufsize=1 << 20)
        for site in SITES:
            self.hear(site)
        self.shares(0)

    def tell(self, site: int, line: str) -> None:
        if pipe := self._processes[site].stdin:
            pipe.write(line.encode() + b"\n")
            pipe.flush()

    def hear(self, site: int) -> list[str]:
        pipe = self._processes[site].stdout
        if not pipe or not (line := pipe.readline()):
            raise RuntimeError(f"host {site} has ended")
        return line.decode().split()

    def shares(self, site: int) -> list[int]:
        self.tell(site, "view")
        return [int(word) for word in self.hear(site)]

    def calls(self, site: int) -> list[Call]:
        pairs = [word.split(":") for word in self.hear(site)]
        if failures := [end for _, end in pairs if not end.isdigit()]:
            raise RuntimeError(f"{len(failures)} calls of site {site} have failed, the first with {failures[0]}")
        return [Call(int(begin) / 1000, int(end) / 1000) for begin, end in pairs]

    def load(self, line: str, victim: int | None = None, seconds: float = 0, only: int | None = None) -> tuple[dict[int, list[Call]], float]:
        """Returns the survivors' calls, and the time of the kill. `line` may name each {site}."""
        sites = list(self._processes) if only is None else [only]
        for site in sites:
            self.tell(site, line.format(site=site))
        before = cpu_ticks()
        time.sleep(seconds)
        ticks = [now - then for now, then in zip(cpu_ticks(), before)]
        self.idle_percent = 100 * sum(ticks[3:5]) / max(sum(ticks), 1)
        death = time.monotonic() * 1000
        if victim is not None:
            self._network.kill(victim)
        return {site: self.calls(site) for site in sites if site != victim}, death


@contextlib.contextmanager
def cluster(kind: str, trips: list[list[float]]) -> Iterator[Cluster]:
    with tempfile.TemporaryDirectory(prefix="trireme-pauses-", dir="/var/tmp") as folder:
        network = namespaces.Network(pathlib.Path(folder))
        try:
            network.build(len(SITES), ";".join(",".join(str(trip / 2) for trip in row) for row in trips))
            hosts = Cluster(network)
            hosts.start(kind)
            yield hosts
        except (RuntimeError, OSError, subprocess.CalledProcessError):
            network.show_logs()
            raise
        finally:
            network.remove()


def median(calls: list[Call], first: float = 0, last: float = float("inf")) -> float:
    return statistics.median(call.end - call.begin for call in calls if first <= call.begin and call.end <= last)


def longest_gap(calls: list[Call], death: float) -> float:
    ends = sorted(call.end for call in calls if death - 100 <= call.end <= death + 2000)
    return max(later - earlier for earlier, later in zip(ends, ends[1:]))


def bound(trips: list[list[float]], site: int, victim: int | None = None) -> float:
    """The round trip to the nearest majority."""
    return sorted(trips[site][other] for other in SITES if other != victim)[len(SITES) // 2]


def row(*cells: object) -> None:
    print("| " + " | ".join(f"{cell:.1f}" if isinstance(cell, float) else str(cell) for cell in cells) + " |", flush=True)


def measure_commands(kind: str, trips: list[list[float]], victim: int, rate: float) -> None:
    with cluster(kind, trips) as hosts:
        seconds = WARMUP_SECONDS + SECONDS_BEFORE
        calls, death = hosts.load(f"count {seconds + SECONDS_AFTER} {rate / len(SITES)}", victim, seconds)
        shares = hosts.shares(min(calls))
    if kind == "homes" and (wrong := [site for site in calls if shares[site] != len(calls[site])]):
        raise RuntimeError(f"the share of site {wrong[0]} is {shares[wrong[0]]}, after {len(calls[wrong[0]])} commands")
    before = statistics.mean(median(own, death - 1000 * SECONDS_BEFORE, death) - bound(trips, site) for site, own in calls.items())
    after = statistics.mean(median(own, death + 2000) - bound(trips, site, victim) for site, own in calls.items())
    row(kind, victim, hosts.idle_percent, before, after, *(longest_gap(calls[site], death) if site in calls else "" for site in SITES))


def measure_one_home(trips: list[list[float]], victim: int, rate: float) -> None:
    survivors = [site for site in SITES if site != victim]
    worst = max(survivors, key=lambda site: bound(trips, site, victim) - bound(trips, site))

    def above_bounds(hosts: Cluster, dead: int | None) -> float:
        calls = {site: hosts.load(f"count 1.5 {rate / len(SITES)}", only=site)[0][site] for site in survivors}
        return statistics.mean(median(own, min(own).begin + 600) - bound(trips, site, dead) for site, own in calls.items())

    with cluster("homes", trips) as hosts:
        hosts.load(f"count {WARMUP_SECONDS} 20")
        before = above_bounds(hosts, None)
        calls, death = hosts.load(f"count 3.5 {rate / len(SITES)}", victim, 1.5, only=worst)
        idle, after = hosts.idle_percent, above_bounds(hosts, victim)
    row("one-home", victim, idle, before, after, *(longest_gap(calls[site], death) if site in calls else "" for site in SITES))


def measure_registers(trips: list[list[float]], victims: list[int]) -> None:
    row("registers", *(f"site {site}" for site in SITES))
    row(*["---"] * 6)
    row("the bound", *(float(bound(trips, site)) for site in SITES))
    delays = [0.0 for _ in SITES]
    for victim in victims:
        with cluster("registers", trips) as hosts:
            hosts.load("change 1 own{site}")
            if victim == victims[0]:
                measure_without_deaths(hosts)
            # After 10 s the directory replaces a silent keeper.
            calls, death = hosts.load(f"change {15 if victim == victims[0] else 4} own{{site}}", victim, 1)
        for site, own in calls.items():
            delays[site] = max(delays[site], *(call.end - call.begin - bound(trips, site, victim) for call in own if call.end > death))
    row("after a death: the longest renewal, above the survivors' bound", *delays)


def measure_without_deaths(hosts: Cluster) -> None:
    row("a renewal, median", *map(median, hosts.load("change 2 own{site}")[0].values()))
    row("a read, median", *map(median, hosts.load("read 2 own0")[0].values()))
    turns: list[list[Call]] = [[] for _ in SITES]
    for site in list(SITES) * 5:
        hosts.tell(site, "once 0 common")
        turns[site] += hosts.calls(site)
        time.sleep(0.1)
    row("a change after another site's, median", *map(median, turns))
    contended = hosts.load("change 20 common")[0].values()
    row("all contend: the longest change", *(max(call.end - call.begin for call in own) for own in contended))
    row("all contend: changes a second", *(len(own) / 20 for own in contended))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--sites", choices=MATRICES, default="regions", help="five regions, or sites that are 5 ms apart (regions)")
    parser.add_argument("--kinds", nargs="+", choices=KINDS, default=KINDS, help="what to measure (all)")
    parser.add_argument("--kill", nargs="+", type=int, choices=SITES, default=list(SITES), help="the members to kill (all)")
    parser.add_argument("--rate", type=float, default=5000, help="commands a second of all sites together (5000)")
    options = parser.parse_args()
    if not namespaces.is_possible():
        print("pauses: it needs root and /dev/net/tun", file=sys.stderr)
        return 2
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    trips = MATRICES[options.sites]
    if kinds := [kind for kind in options.kinds if kind != "registers"]:
        print(f"The mean of the bounds is {statistics.mean(bound(trips, site) for site in SITES):.1f} while all live.\n")
        row("", "killed", "idle CPU, %", "the survivors' medians above their bounds, mean", "the same after the death",
            *(f"gap at site {site}" for site in SITES))
        row(*["---"] * 10)
        for kind in kinds:
            for victim in options.kill:
                if kind == "one-home":
                    measure_one_home(trips, victim, options.rate)
                else:
                    measure_commands(kind, trips, victim, options.rate)
        print()
    if "registers" in options.kinds:
        measure_registers(trips, options.kill)
    return 0


sys.exit(main())
