"""Moves one large range back and forth under writes. Each replica has a process of its own, so that its memory can be told."""

import concurrent.futures
import contextlib
import dataclasses
import itertools
import json
import pathlib
import random
import re
import secrets
import socket
import subprocess
import time
from collections.abc import Iterator

import namespaces
import resp

MOVING, STAYING = "{b}", ["{c}", "{a}"]
Span = tuple[float, float]


@dataclasses.dataclass(frozen=True)
class Case:
    name: str
    count: int
    value: str
    is_hash: bool = False

    def command(self, numbers: range) -> list[resp.Word]:
        pairs = [word for number in numbers for word in (f"{'' if self.is_hash else MOVING}{number}", self.value)]
        return ["HSET", MOVING, *pairs] if self.is_hash else ["MSET", *pairs]


CASES = [Case("20 MB", 100_000, "v" * 200), Case("200 MB", 1_000_000, "v" * 200), Case("2 million fields", 2_000_000, "v" * 10, is_hash=True)]


@dataclasses.dataclass
class Figures:
    """One number for each move. Memory counts in the first move alone, since later ones find memory that was used before."""

    seconds: list[float] = dataclasses.field(default_factory=list)
    longest_milliseconds: list[float] = dataclasses.field(default_factory=list)
    p99_ratios: list[float] = dataclasses.field(default_factory=list)
    calm_p99_milliseconds: list[float] = dataclasses.field(default_factory=list)
    range_mebibytes: float = 0
    target_ratio: float = 0
    source_mebibytes: float = 0


def free_ports(count: int) -> int:
    """The first of so many in a row, below those that the kernel hands out."""
    while True:
        first = random.randrange(10_000, 30_000)
        with contextlib.suppress(OSError), contextlib.ExitStack() as stack:
            for port in range(first, first + count):
                stack.enter_context(socket.socket()).bind(("127.0.0.1", port))
            return first


class Cluster:
    """Two shards. The first hosts have shard 0, and the others shard 1."""

    def __init__(self, folder: pathlib.Path, replicas: int) -> None:
        self.folder, self.replicas, self.port = folder, replicas, free_ports(16 * replicas + 100)
        self.hosts: list[subprocess.Popen[bytes]] = []

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        numbers = range(2 * self.replicas)
        (self.folder / "cluster.json").write_text(json.dumps({
            "clusterID": secrets.token_hex(16), "interface": "lo", "group": {"port": self.port + 16 * self.replicas},
            "allowSingleCopy": self.replicas == 1, "pollMicroseconds": 0, "log": {"segmentMebibytes": 32, "segments": 16},
            "members": [{"id": host, "address": "127.0.0.1", "respPort": self.port + 8 * host, "clientPort": self.port + 8 * host + 4} for host in numbers],
            "shards": [{"id": shard, "members": list(self.hosts_of(shard)), "ranges": [8192 * shard, 8192 * shard + 8191]} for shard in range(2)]}))
        try:
            for host in numbers:
                self.hosts.append(subprocess.Popen(
                    [namespaces.TRIREME, "serve", "--config", self.folder / "cluster.json", "--replica", str(host), "--data", self.folder / str(host), "--format"],
                    stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL))
            for host in numbers:
                while subprocess.run([namespaces.TRIREME, "status", self.folder / str(host), "--ready"], capture_output=True).returncode:
                    if self.hosts[host].poll() is not None:
                        raise RuntimeError(f"host {host} does not start")
                    time.sleep(0.2)
            yield
        finally:
            for process in self.hosts:
                process.kill()
                process.wait()

    def hosts_of(self, shard: int) -> range:
        return range(shard * self.replicas, (shard + 1) * self.replicas)

    def node(self, shard: int) -> resp.Address:
        return "127.0.0.1", self.port + 8 * self.hosts_of(shard)[0] + shard

    def used_bytes(self, shard: int) -> int:
        with contextlib.closing(resp.Connection(self.node(shard))) as connection:
            return int(re.findall(rb"used_memory:(\d+)", connection.ask("INFO", "memory"))[0])

    def peaks(self) -> list[int]:
        """Of each host, since the last call."""
        found = []
        for process in self.hosts:
            found.append(int(re.findall(r"VmHWM:\s+(\d+)", pathlib.Path(f"/proc/{process.pid}/status").read_text())[0]) << 10)
            pathlib.Path(f"/proc/{process.pid}/clear_refs").write_text("5")
        return found


def write(node: resp.Address, key: str, case: Case, stop: pathlib.Path) -> list[Span]:
    """When each write began and when it was acknowledged. An error other than MOVED ends the benchmark."""
    router, times = resp.Router(node), []
    while not stop.exists():
        number, begin = random.randrange(case.count), time.monotonic()
        name, first, *rest = case.command(range(number, number + 1)) if key == MOVING else ["INCR", key]
        router.ask(str(name), str(first), *rest)
        times.append((begin, time.monotonic()))
        time.sleep(0.001)
    return times


def fill(cluster: Cluster, case: Case) -> int:
    """Returns what the range occupies. Both shards get other keys, and enough writes to have used their buffers."""
    for shard, tag in enumerate(STAYING):
        connection = resp.Connection(cluster.node(shard), 60)
        for first in range(0, 800_000, 200):
            connection.ask("MSET", *(word for number in range(first, first + 200) for word in (f"{tag}{number % 100_000}", "v" * 200)))
    before, connection = cluster.used_bytes(0), resp.Connection(cluster.node(0), 60)
    for first in range(0, case.count, 200):
        connection.ask(*case.command(range(first, first + 200)))
    return cluster.used_bytes(0) - before


def waits(times: list[Span], span: Span) -> list[float]:
    return sorted(1000 * (end - begin) for begin, end in times if begin < span[1] and end > span[0])


def p99(times: list[Span], span: Span) -> float:
    found = waits(times, span)
    return found[len(found) * 99 // 100]


def move(cluster: Cluster, target: int, size: int, ranges: str = str(resp.range_of(MOVING))) -> Span:
    """It lasts until the source has removed the keys."""
    begin, before = time.monotonic(), cluster.used_bytes(1 - target)
    subprocess.run([namespaces.TRIREME, "shard", "move", "--ranges", ranges, "--to", str(target), "--data", cluster.folder / "0"],
                   check=True, stdout=subprocess.DEVNULL)
    while cluster.used_bytes(1 - target) > before - 0.99 * size:
        time.sleep(0.1)
    return begin, time.monotonic()


def measure(folder: pathlib.Path, case: Case, rounds: int, replicas: int) -> Figures:
    cluster, figures, spans = Cluster(folder, replicas), Figures(), []
    with cluster.running(), concurrent.futures.ProcessPoolExecutor(3) as pool:
        size = fill(cluster, case)
        writers = [pool.submit(write, cluster.node(0), key, case, folder / "stop") for key in [MOVING, *STAYING]]
        try:
            time.sleep(5)
            for number in range(rounds):
                cluster.peaks()
                before, moving = cluster.peaks(), move(cluster, 1 - number % 2, size)
                growth = [after - earlier for after, earlier in zip(cluster.peaks(), before)]
                if number == 0:
                    figures.range_mebibytes = size / 2**20
                    figures.source_mebibytes, figures.target_ratio = max(growth[:replicas]) / 2**20, max(growth[replicas:]) / size
                time.sleep(3)
                calm = time.monotonic()
                time.sleep(moving[1] - moving[0])
                spans.append((moving, (calm, time.monotonic())))
        finally:
            (folder / "stop").touch()
        own, *others = [writer.result() for writer in writers]
    for moving, resting in spans:
        figures.seconds.append(moving[1] - moving[0])
        figures.longest_milliseconds.append(waits(own, moving)[-1])
        figures.calm_p99_milliseconds.append(p99(others[0] + others[1], resting))
        figures.p99_ratios.append(p99(others[0] + others[1], moving) / figures.calm_p99_milliseconds[-1])
    return figures


def measure_idle(folder: pathlib.Path, tag: str, rounds: int, replicas: int) -> list[float]:
    """MB/s of each move of 200 MB without clients. Without a tag, the keys are in all 8,192 ranges of their shard."""
    cluster, rates = Cluster(folder, replicas), []
    keys = list(itertools.islice((key for key in map(lambda number: f"{tag}{number}", itertools.count()) if resp.range_of(key) < 8192), 1_000_000))
    with cluster.running():
        connection = resp.Connection(cluster.node(0), 60)
        for first in range(0, len(keys), 200):
            connection.ask("MSET", *(word for key in keys[first:first + 200] for word in (key, "v" * 200)))
        size = cluster.used_bytes(0)
        for number in range(rounds):
            time.sleep(3)
            begin, end = move(cluster, 1 - number % 2, size, str(resp.range_of(tag)) if tag else "0-8191")
            rates.append(200 / (end - begin))
    return rates
