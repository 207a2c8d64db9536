#!/usr/bin/env python3
"""Three replicas on slow links, under more load than those carry. Needs root and iproute2.

Each request takes a connection of its own from a pool. It waits 2 s for its replies, closes the connection after that, and is tried three times.
A row fails if it answers less than 0.8 of its capacity in time, or has not recovered 5 s after a burst.
"""

import argparse
import asyncio
import collections
import contextlib
import dataclasses
import json
import os
import random
import resource
import struct
import subprocess
import sys
import time

from switched import TRIREME, Cluster, Switch, address, set_command, wait_for

TIMEOUT_SECONDS = 2
ATTEMPTS = 3
SETTLING_SECONDS = 5
# Enough to fill the batches and the links while the capacity is measured.
IN_FLIGHT_BYTES = 700_000
RESP_PORT, CLIENT_PORT = 6379, 7000
# Kinds of docs/reference/client-protocol.md.
COMMANDS, HELLO_TO_CLUSTER, HELLO_FOR_MAP, WELCOME, REPLIES, GOODBYE, MAP = 2, 9, 10, 16, 19, 24, 25
Stream = tuple[asyncio.StreamReader, asyncio.StreamWriter]


@dataclasses.dataclass(frozen=True)
class Row:
    """A request is a pipeline of SETs."""

    commands: int
    value_bytes: int
    has_shards: bool = False
    is_remote: bool = False


ROWS = {"large": Row(1, 40_000), "pipelines": Row(50, 100), "shards": Row(1, 5_000, True), "remote": Row(1, 5_000, True, True)}


class Hosts(Cluster):
    """With or without shards."""

    def start(self, host: int, *options: str, program: str = TRIREME) -> None:
        file = self.folder / "cluster.json"
        if host == 0 and "shards" in (settings := json.loads(file.read_text())):
            file.write_text(json.dumps(settings | {"members": [member | {"clientPort": CLIENT_PORT} for member in settings["members"]]}))
        super().start(host, *options, program=program)

    def ask_status(self, host: int, *options: str) -> subprocess.CompletedProcess[str]:
        if self.processes[host].poll() is not None:
            raise RuntimeError(f"replica {host} has ended: {self.log(host)}")
        return subprocess.run([TRIREME, "status", str(self.folder / str(host)), *options], capture_output=True, text=True)

    def await_ready(self) -> None:
        wait_for("the replicas", lambda: all(self.ask_status(host, "--ready").returncode == 0 for host in self.processes), 60)

    def says_overload(self) -> bool:
        return "overload: " in self.ask_status(0).stdout


class RedisPort:
    def __init__(self, row: Row) -> None:
        self.count, self.request = row.commands, set_command(b"key", row.value_bytes) * row.commands

    async def connect(self) -> Stream:
        return await asyncio.open_connection(address(0), RESP_PORT)

    async def is_answered(self, reader: asyncio.StreamReader) -> bool:
        return {await reader.readuntil() for _ in range(self.count)} == {b"+OK\r\n"}


def message(kind: int, body: bytes) -> bytes:
    return struct.pack("<II", len(body), kind) + body


async def next_message(reader: asyncio.StreamReader, *kinds: int) -> tuple[int, bytes]:
    while True:
        length, kind = struct.unpack("<II", await reader.readexactly(8))
        body = await reader.readexactly(length)
        if kind in kinds:
            return kind, body


class RemotePort:
    """Sends one SET in the encoding of the log."""

    def __init__(self, row: Row) -> None:
        command = struct.pack("<BBHII", 2, 0, 2, 3, row.value_bytes) + b"key" + os.urandom(row.value_bytes)
        self.request = message(COMMANDS, bytes(32) + struct.pack("<II", 1, len(command)) + command)
        self.shard = b""

    async def greet(self, kind: int, cluster: bytes) -> tuple[Stream, bytes]:
        reader, writer = await asyncio.open_connection(address(0), CLIENT_PORT + 1)
        writer.write(b"TRIREME\7" + message(kind, struct.pack("<III", 0, 0, 1000) + cluster))
        await reader.readexactly(8)
        return (reader, writer), (await next_message(reader, WELCOME, MAP))[1]

    async def connect(self) -> Stream:
        if not self.shard:
            (_, writer), shards = await self.greet(HELLO_FOR_MAP, b"")
            writer.close()
            self.shard = shards[24:40]
        return (await self.greet(HELLO_TO_CLUSTER, self.shard))[0]

    async def is_answered(self, reader: asyncio.StreamReader) -> bool:
        return (await next_message(reader, REPLIES, GOODBYE))[0] == REPLIES


class Clients:
    def __init__(self, port: RedisPort | RemotePort) -> None:
        self.port = port
        self.lag_seconds: float = 0
        self.pool: list[Stream] = []
        self.attempts: collections.Counter[str] = collections.Counter()
        self.requests: list[asyncio.Task[bool]] = []

    async def attempt(self, seconds: float) -> bool:
        outcome = "late"
        with contextlib.suppress(OSError, EOFError), contextlib.ExitStack() as unless_replied:
            async with asyncio.timeout(seconds):
                reader, writer = self.pool.pop() if self.pool else await self.port.connect()
                unless_replied.callback(writer.close)
                writer.write(self.port.request)
                outcome = "answered" if await self.port.is_answered(reader) else "refused"
            if outcome == "answered" or isinstance(self.port, RedisPort):
                unless_replied.pop_all()
                self.pool.append((reader, writer))
        self.attempts[outcome] += 1
        return outcome == "answered"

    async def request(self) -> bool:
        """Returns whether the first attempt was enough."""
        for number in range(ATTEMPTS):
            if await self.attempt(TIMEOUT_SECONDS):
                return number == 0
            await asyncio.sleep(random.random() * 0.1 * 2 ** number)
        return False

    async def offer(self, rate: float, seconds: float) -> list[asyncio.Task[bool]]:
        start, first = time.monotonic(), len(self.requests)
        for number in range(round(rate * seconds)):
            self.requests.append(asyncio.create_task(self.request()))
            if (early := start + (number + 1) / rate - time.monotonic()) > 0:
                await asyncio.sleep(early)
            self.lag_seconds = max(self.lag_seconds, -early)
        return self.requests[first:]

    async def capacity(self, seconds: float) -> float:
        """Requests a second of clients that wait for their replies."""
        async def repeat() -> None:
            while time.monotonic() < end:
                await self.attempt(60)

        end = time.monotonic() + 2 + seconds
        loops = asyncio.gather(*(repeat() for _ in range(IN_FLIGHT_BYTES // len(self.port.request))))
        await asyncio.sleep(2)
        self.attempts.clear()
        await asyncio.sleep(seconds)
        rate = self.attempts["answered"] / seconds
        await loops
        return rate


async def measure(name: str, hosts: Hosts, seconds: float) -> bool:
    clients = Clients(RemotePort(ROWS[name]) if ROWS[name].is_remote else RedisPort(ROWS[name]))
    if not (capacity := await clients.capacity(seconds)):
        raise RuntimeError(f"no request was answered: {hosts.log(0)}")

    await clients.offer(5 * capacity, 2)
    await clients.offer(capacity / 2, SETTLING_SECONDS)
    after = await asyncio.gather(*await clients.offer(capacity / 2, seconds / 2))
    recovered = sum(after) / len(after)

    await clients.offer(2 * capacity, SETTLING_SECONDS)
    clients.attempts.clear()
    start = time.monotonic()
    await clients.offer(2 * capacity, seconds)
    end = time.monotonic()
    answered, refused, late = (clients.attempts[outcome] / (end - start) for outcome in ("answered", "refused", "late"))
    is_told = await asyncio.to_thread(hosts.says_overload) and "overload: " in hosts.log(0)
    await asyncio.to_thread(wait_for, "the end of the overload", lambda: not hosts.says_overload())
    told = f"{time.monotonic() - end:.0f} s" if is_told else "never warns"

    print(f"| {name} | {capacity:.0f} | {recovered:.0%} | {answered / capacity:.2f} | {refused:.0f} | {late:.0f} | {told} |", flush=True)
    if clients.lag_seconds > TIMEOUT_SECONDS / 4:
        print(f"bench-overload: the clients of {name} lacked CPU time, and ran up to {clients.lag_seconds:.1f} s late: use an idle machine, or lower --megabits",
              file=sys.stderr)
    return answered >= 0.8 * capacity and recovered >= 0.95 and is_told


def run(name: str, megabits: int, seconds: float) -> bool:
    with Switch(3, megabits, queue_bytes=200_000) as switch:
        # Only the switch is slow. At these rates, a host's own queue would hold its heartbeats for seconds.
        for host in switch.hosts:
            host.run("tc qdisc del dev eth0 root")
        hosts = Hosts(switch, 3, shards=[{"id": 0, "members": [0, 1, 2], "ranges": [0, 16383]}]) if ROWS[name].has_shards else Hosts(switch, 3)
        # The clients run on the first host, so that only the replicas use the links.
        switch.hosts[0].enter()
        return asyncio.run(measure(name, hosts, seconds))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("rows", nargs="*", default=list(ROWS), help=", ".join(ROWS))
    parser.add_argument("--megabits", type=int, default=10, help="the rate of each link")
    parser.add_argument("--seconds", type=float, default=10, help="how long the capacity and twice that load are measured")
    options = parser.parse_args()
    if unknown := set(options.rows) - ROWS.keys():
        parser.error(f"there is no row {min(unknown)}: choose from {', '.join(ROWS)}")
    if os.getuid() != 0:
        sys.exit("bench-overload: network namespaces need root: run it with sudo")
    files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (files, files))
    print("| row | capacity, requests/s | first attempts that succeed after a burst | at twice the capacity: in time, of the capacity | refused/s | late/s "
          "| status warns after the load for |\n" + "| --- " * 7 + "|")
    if failed := [name for name in options.rows if not run(name, options.megabits, options.seconds)]:
        sys.exit(f"bench-overload: these rows miss their bounds: {', '.join(failed)}")


if __name__ == "__main__":
    main()
