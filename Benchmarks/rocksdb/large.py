#!/usr/bin/env python3
"""Three members of Examples/RocksDB hold a state that is far larger than their memory. One is killed, and a fourth joins under writes.

It needs root, for the cgroups that cap the memory, and six times the state in /var/tmp.
"""
import argparse
import json
import os
import random
import statistics
import subprocess
import tempfile
import time
import uuid
from collections.abc import Callable
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[2]
PORT = 7450


def output(*words: object) -> str:
    return subprocess.run([str(word) for word in words], check=True, stdout=subprocess.PIPE, text=True).stdout.strip()


def trireme(*words: object) -> str:
    return output(ROOT / ".build/release/trireme", *words)


class Member:
    """A process of the store in a cgroup of its own. The cap counts its page cache too."""

    def __init__(self, number: int, work: Path, store: str, cap_mebibytes: int) -> None:
        self.number, self.work, self.store = number, work, store
        self.data = work / str(number)
        self.address = f"127.0.0.1:{PORT + number}"
        self.process: subprocess.Popen[bytes] | None = None
        groups = Path("/sys/fs/cgroup")
        is_unified = (groups / "cgroup.controllers").exists()
        self.group = (groups if is_unified else groups / "memory") / f"trireme-{os.getpid()}-{number}"
        self.group.mkdir()
        (self.group / ("memory.max" if is_unified else "memory.limit_in_bytes")).write_text(str(cap_mebibytes << 20))

    def start(self, *flags: str) -> None:
        def enter_group() -> None:
            (self.group / "cgroup.procs").write_text("0")

        with open(f"{self.data}.log", "ab") as log:
            command = [self.store, "serve", str(self.work / "cluster.json"), str(self.number), str(self.data), self.address, *flags]
            self.process = subprocess.Popen(command, stdout=log, stderr=log, preexec_fn=enter_group)

    def kill(self) -> None:
        if self.process:
            self.process.kill()
            self.process.wait()
        self.process = None

    def get(self, key: int) -> bytes:
        return subprocess.run([self.store, "ask", self.address, f"get {key:011}"], check=True, stdout=subprocess.PIPE).stdout

    def serves(self, slot: int = 0) -> bool:
        """Whether it is ready, and has executed that slot. A reply would not show that, since a client moves on to another member."""
        status = self.status()
        return bool(self.process and status.get("processID") == self.process.pid and status["isReady"] and status["executedSlot"] >= slot)

    def status(self) -> Any:
        return json.loads(subprocess.run([ROOT / ".build/release/trireme", "status", self.data, "--json"], capture_output=True).stdout or "{}")

    def figure(self, file: str, name: str) -> int:
        assert self.process
        return next(int(line.split()[1]) for line in Path(f"/proc/{self.process.pid}/{file}").read_text().splitlines() if line.startswith(name))

    def written_mebibytes(self) -> int:
        return self.figure("io", "write_bytes") >> 20


def seconds_until(is_done: Callable[[], bool], members: list[Member]) -> float:
    began = time.monotonic()
    while not is_done():
        for member in members:
            if member.process and member.process.poll() is not None:
                raise SystemExit(f"member {member.number} has ended with {member.process.returncode}:\n" + output("tail", f"{member.data}.log"))
        if time.monotonic() > began + 1800:
            raise SystemExit("it has taken half an hour:\n" + output("tail", *(f"{member.data}.log" for member in members if member.process)))
        time.sleep(0.2)
    return time.monotonic() - began


def row(name: str, figures: str) -> None:
    print(f"{name:44}{figures}", flush=True)


def measure(members: list[Member], load: list[str], work: Path, options: argparse.Namespace) -> None:
    founders, new, keys = members[:3], members[3], options.mebibytes << 10
    cluster = {
        "clusterID": uuid.uuid4().hex, "interface": "lo", "encryption": "off", "operable": True, "pollMicroseconds": 0,
        "group": {"address": "239.77.11.67", "port": PORT + 10}, "log": {"segmentMebibytes": options.log // 16, "segments": 16},
        "members": [{"id": member.number, "address": "127.0.0.1"} for member in founders]}
    (work / "cluster.json").write_text(json.dumps(cluster))
    for member in founders:
        member.start("--format")
    seconds_until(founders[0].serves, members)
    began = time.monotonic()
    output(*load)
    row("new keys", f"{keys / (time.monotonic() - began):.0f} a second")

    founders[2].kill()
    last = founders[0].status()["executedSlot"]
    founders[2].start()
    row("a killed member serves again, with replay", f"after {seconds_until(lambda: founders[2].serves(last), members):.1f} s")

    half: int = options.mebibytes // 2

    def snapshots() -> list[int]:
        return [member.status()["snapshots"] for member in founders]

    trireme("member", "add", "--id", 3, "--address", "127.0.0.1", "--data", founders[0].data)
    (work / "cluster.json").write_text(trireme("member", "file", "--data", founders[0].data))
    with subprocess.Popen([*load, str(options.rate)], stdout=subprocess.PIPE, text=True) as writes:
        try:
            before = snapshots()
            new.start("--join")
            seconds = seconds_until(lambda: new.written_mebibytes() > half, members)
            first = new.written_mebibytes()
            new.kill()
            new.start()
            seconds += seconds_until(lambda: new.serves(founders[0].status()["executedSlot"]), members)
            taken = min(after - former for after, former in zip(snapshots(), before))
        finally:
            has_failed = writes.poll() is not None
            writes.kill()
        rates = [int(line) for line in writes.communicate()[0].split()]
    if has_failed:
        raise SystemExit("a write has failed")
    row("a new member serves", f"after {seconds:.0f} s, and {taken} snapshots of each other member")
    row("it wrote before its kill, and after", f"{first} and {new.written_mebibytes()} MiB")
    row(f"writes meanwhile, of {options.rate} a second", f"{statistics.mean(rates):.0f}, and {min(rates)} in the worst second")
    row("the most resident memory of a member", f"{max(member.figure('status', 'VmHWM') for member in members) >> 10} MiB")
    for key in random.sample(range(keys), 100):
        if len({member.get(key) for member in members}) != 1:
            raise SystemExit(f"the members differ in key {key}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--mebibytes", type=int, default=4096, help="of state")
    parser.add_argument("--cap", type=int, default=512, help="MiB of memory for each member")
    parser.add_argument("--log", type=int, default=64, help="MiB of log")
    parser.add_argument("--rate", type=int, default=6000, help="writes a second while a member joins")
    options = parser.parse_args()
    store, load = (output(ROOT / "Examples/RocksDB/build", ROOT / source) for source in ["Examples/RocksDB/main.cpp", "Benchmarks/rocksdb/load.cpp"])
    with tempfile.TemporaryDirectory(prefix="trireme-rocksdb-", dir="/var/tmp") as work:
        members: list[Member] = []
        try:
            members.extend(Member(number, Path(work), store, options.cap) for number in range(4))
            measure(members, [load, members[0].address, str(options.mebibytes << 10)], Path(work), options)
        finally:
            for member in members:
                member.kill()
                member.group.rmdir()


if __name__ == "__main__":
    main()
