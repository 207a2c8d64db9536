#!/usr/bin/env python3
"""Kills clusters in the middle of their work, and stores what they leave, in the form that Data/check.sh opens. It needs a network namespace.

The expected answers come from what clients were told. Where nobody was told, `outcomes` lists what may happen.
Each recording proves that its work was in flight at the kill, and writes that proof to `notes`. If it cannot, it begins again.
"""
import argparse
import contextlib
import json
import re
import secrets
import shutil
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import gate
import local_cluster as cluster
import outcomes
from archives import DEADLINE_MILLISECONDS, MOVED, Command, bulk, encoded, pack, write_questions

sys.path.insert(0, str(cluster.ROOT / "Benchmarks/network"))
import resp  # noqa: E402

ATTEMPTS = 5
# The shards share no host, so every step from one to the other passes the gate.
HOSTS_OF_SHARDS = (range(0, 3), range(3, 6))
# Keys with these tags are in shard 0 and in shard 1.
TAGS = ("{b}", "{a}")
# Each value of the moving range contains this text.
MOVING_TEXT = "in the moving range"


class Missed(Exception):
    """The cluster was not in the wanted state at the kill."""


def require(condition: object, failure: str) -> None:
    if not condition:
        raise Missed(failure)


def wait_until(has_happened: Callable[[], object], failure: str) -> None:
    deadline = time.monotonic() + cluster.READY_SECONDS
    while not has_happened():
        require(time.monotonic() < deadline, failure)
        time.sleep(0.1)


def connect(host: int, shard: int = 0, seconds: float = 60) -> resp.Connection:
    return resp.Connection(("127.0.0.1", cluster.resp_port(host, shard)), seconds)


def try_ask(shard: int, *command: resp.Word, seconds: float = 60) -> Any:
    """Asks the shard's first host. Returns an error instead of raising it, also a timeout."""
    try:
        with contextlib.closing(connect(HOSTS_OF_SHARDS[shard][0], shard, seconds)) as connection:
            return connection.pipeline([list(command)])[0]
    except OSError as error:
        return error


def is_refused(reply: Any, code: str) -> bool:
    return isinstance(reply, resp.Refusal) and reply.code == code


def is_locked(shard: int, key: str) -> bool:
    """A read of a locked key waits. Before store version 6, it is refused."""
    reply = try_ask(shard, "GET", key, seconds=3)
    return isinstance(reply, TimeoutError) or is_refused(reply, "TRYAGAIN") or is_refused(reply, "LOCKED")


@dataclass
class Recording:
    """One cluster, and what its clients know."""

    folder: Path
    level: int | None
    acknowledged: dict[str, str] = field(default_factory=dict)
    # outcomes.py describes the groups, and Data/check.sh the facts.
    groups: list[dict[str, Any]] = field(default_factory=list)
    facts: list[str] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)
    cluster_id: str = field(default_factory=lambda: secrets.token_hex(16))
    has_shards: bool = False

    def replica(self, host: int) -> Path:
        return self.folder / str(host) / (f"shard-{host // 3}" if self.has_shards else "")

    def counter(self, host: int, name: str) -> Any:
        return outcomes.counter(cluster.PROGRAM, self.replica(host), name)

    def write_cluster_file(self, has_long_timeouts: bool) -> None:
        """The timeouts suit a busy machine. The releases before shards lack these settings, so they get them only for the check."""
        members = [{"id": host, "address": "127.0.0.1", "respPort": cluster.resp_port(host)} | ({"clientPort": 7000 + 10 * host} if self.has_shards else {})
                   for host in range(6 if self.has_shards else 3)]
        shards = [{"id": shard, "members": list(hosts), "ranges": [8192 * shard, 8192 * shard + 8191]} for shard, hosts in enumerate(HOSTS_OF_SHARDS)]
        (self.folder / "cluster.json").write_text(json.dumps({
            # Data/check.sh removes the line with `level`, so it must not be the last.
            "clusterID": self.cluster_id, **({"level": self.level} if self.level else {}), "interface": "lo", "members": members,
            "group": {"address": "239.77.1.1", "port": 7400}, "log": {"segmentMebibytes": 1, "segments": 32 if self.has_shards else 8},
            **({"refuseAfterMilliseconds": 0, "timeouts": {"suspicionMinMilliseconds": 250}} if has_long_timeouts else {}),
            **({"shards": shards} if self.has_shards else {})}, indent=1))

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        def takes_writes(_: Path, host: int) -> bool:
            shard = host // 3
            with contextlib.suppress(OSError), contextlib.closing(connect(host, shard)) as connection:
                return connection.pipeline([["SET", f"{TAGS[shard]}probe", "written"]]) == ["OK"]
            return False

        hosts = range(6 if self.has_shards else 3)
        self.write_cluster_file(has_long_timeouts=self.has_shards)
        with cluster.founded(self.folder, hosts, takes_writes):
            if self.level:
                wait_until(lambda: all(self.counter(host, "level") == self.level for host in hosts), "the cluster version does not reach `level`")
            yield
        if self.level:
            require(all(self.counter(host, "level") == self.level for host in hosts), "the cluster version has passed `level`")
            self.notes.append(f"At the kill, `level` held every replica at cluster version {self.level}.")

    @contextlib.contextmanager
    def running_shards(self) -> Iterator[gate.Gate]:
        """Both shards have acknowledged some transactions, which also opens the connection between them."""
        self.has_shards = True
        ports = [7001 + 10 * host + shard for shard, hosts in enumerate(HOSTS_OF_SHARDS) for host in hosts]
        with gate.before(ports) as between, self.running():
            for number in range(20):
                self.write_pair(f"{TAGS[0]}settled:{number}", f"{TAGS[1]}settled:{number}", f"value {number}")
                self.acknowledged |= {f"{tag}settled:{number}": f"value {number}" for tag in TAGS}
            yield between

    @staticmethod
    def write_pair(first: str, second: str, value: str) -> None:
        wait_until(lambda: try_ask(0, "MSET", first, value, second, value) == "OK", "the shards take no transaction")

    def take_snapshots(self) -> list[bytes]:
        """One replica of each shard takes a snapshot, and the others keep the same state in their logs. Returns the bytes of each shard's snapshot files."""
        def take(shard: int) -> bytes:
            host = HOSTS_OF_SHARDS[shard][1]
            with tempfile.TemporaryDirectory() as unused:
                cluster.trireme("backup", f"{unused}/backup", "--shard", shard, "--data", self.folder / str(host))
            return b"".join(file.read_bytes() for file in (self.replica(host) / "snapshot").iterdir())

        with ThreadPoolExecutor() as pool:
            return list(pool.map(take, (0, 1)))

    def write_files(self) -> None:
        self.write_cluster_file(has_long_timeouts=True)
        checks: list[tuple[Command, bytes]] = [(["GET", key], bulk(value.encode())) for key, value in self.acknowledged.items()]
        # A replica executes this write after all that it had taken before the kill. So the outcomes are final when outcomes.py reads them.
        checks += [(["SET", f"{tag}probe", "written"], b"+OK\r\n") for tag in TAGS]
        write_questions(self.folder, checks, self.has_shards, HOSTS_OF_SHARDS)
        (self.folder / "outcomes").write_text(json.dumps({"groups": self.groups}))
        (self.folder / "facts").write_text("".join(f"{fact}\n" for fact in self.facts))
        (self.folder / "notes").write_text("".join(f"{note}\n" for note in self.notes))


class Writer(threading.Thread):
    """Keeps a window of writes in flight on one connection, until the replica dies."""

    WINDOW = 16

    def __init__(self, number: int) -> None:
        super().__init__(daemon=True)
        self.prefix, self.connection = f"writer{number}", connect(number % 3)
        self.sent_count = self.acknowledged_count = 0
        self.refusal: resp.Refusal | None = None

    def step(self, index: int) -> tuple[Command, str, str]:
        """Returns a command, its key, and the key's value afterwards. The counter shows a write that is lost or executed twice."""
        if index % 2:
            return ["INCR", f"{self.prefix}:count"], f"{self.prefix}:count", str(index // 2 + 1)
        key, value = f"{self.prefix}:{index // 2 % 40}", f"write {index} " + "." * 4000
        return ["SET", key, value], key, value

    def state_after(self, count: int) -> dict[str, str]:
        return dict(self.step(index)[1:] for index in range(count))

    def run(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                while self.sent_count < self.acknowledged_count + self.WINDOW:
                    self.sent_count += 1
                    self.connection.socket.sendall(encoded(self.step(self.sent_count - 1)[0]))
                if isinstance(reply := self.connection.read(), resp.Refusal):
                    self.refusal = reply
                    return
                self.acknowledged_count += 1


def record_load(recording: Recording) -> None:
    """Two clients write at each replica. Of each client's unanswered writes, any prefix may have been executed."""
    with recording.running():
        if recording.level and subprocess.run([cluster.PROGRAM, "upgrade", "hold", "--data", recording.replica(0)], capture_output=True).returncode == 0:
            recording.facts.append("0\tstatus\ttriremeupgraderelease")
            recording.notes.append("Replica 0 also holds the upgrades of the service.")
        writers = [Writer(number) for number in range(6)]
        for writer in writers:
            writer.start()
        wait_until(lambda: all(recording.counter(host, "snapshotSlot") for host in cluster.HOSTS), "the load causes no snapshot")
        wait_until(lambda: all(writer.acknowledged_count > 100 for writer in writers), "a client gets no answers")
        require(all(writer.is_alive() for writer in writers), f"a client has stopped: {[writer.refusal for writer in writers]}")
    for writer in writers:
        writer.join()
        require(writer.sent_count > writer.acknowledged_count, "a client had no write in flight")
        states = [writer.state_after(count) for count in range(writer.acknowledged_count, writer.sent_count + 1)]
        open_keys = [key for key in states[-1] if states[0][key] != states[-1][key]]
        recording.acknowledged |= {key: value for key, value in states[0].items() if key not in open_keys}
        recording.groups.append({"reads": [["GET", key] for key in open_keys], "allowed": [[state[key] for key in open_keys] for state in states]})
    recording.notes.append(f"Killed after {sum(writer.acknowledged_count for writer in writers)} acknowledged writes, with "
                           f"{sum(writer.sent_count - writer.acknowledged_count for writer in writers)} more in flight. Each replica has a snapshot.")


def watch(has_happened: Callable[[], Any]) -> Callable[[], bool]:
    """Repeats a question that may block, in a thread. The result says at once whether the answer has been yes."""
    event = threading.Event()

    def repeat() -> None:
        with contextlib.suppress(Missed):
            while not has_happened():
                time.sleep(0.01)
            event.set()

    threading.Thread(target=repeat, daemon=True).start()
    return event.is_set


def read_at_shard_0(key: str) -> Any:
    reply = try_ask(0, "GET", key)
    require(not isinstance(reply, ConnectionError), "the host has ended")
    return reply


def record_transactions(recording: Recording) -> None:
    """Each transfer takes 30 from a key of shard 0, and adds it to a key of shard 1."""
    # A lock covers a whole tag, so these keys have none.
    names = [f"account:{number}" for number in range(100)]
    debits, credits = ([name for name in names if resp.range_of(name) // 8192 == shard] for shard in (0, 1))
    pairs = list(zip(debits, credits))[:8]
    early, late = pairs[:4], pairs[4:]
    clients: list[resp.Connection] = []

    def begin(transfers: list[tuple[str, str]]) -> None:
        for debit, credit in transfers:
            clients.append(connect(0))
            commands: list[Command] = [["MULTI"], ["DECRBY", debit, 30], ["INCRBY", credit, 30], ["EXEC"]]
            clients[-1].socket.sendall(b"".join(map(encoded, commands)))

    with recording.running_shards() as between, ThreadPoolExecutor(len(pairs)) as pool:
        for debit, credit in pairs:
            recording.write_pair(debit, credit, "100")
        between.close()
        begin(early)
        require(between.pass_until(watch(lambda: read_at_shard_0(early[0][0]) == b"70")), "shard 0 commits no transfer")
        begin(late)
        time.sleep(1)
        recording.take_snapshots()
        debited = [pair for pair in early if try_ask(0, "GET", pair[0], seconds=3) == b"70"]
        half_committed = sum(pool.map(lambda pair: is_locked(1, pair[1]), debited))
        half_prepared = sum(pool.map(lambda pair: is_locked(0, pair[0]) and bool(try_ask(1, "GET", pair[1]) == b"100"), late))
        require(half_committed and half_prepared, f"{half_committed} transfers are half committed, and {half_prepared} half prepared")
    for pair in pairs:
        recording.groups.append({"reads": [["GET", key] for key in pair], "allowed": [["70", "130"]] + ([] if pair in debited else [["100", "100"]])})
    recording.notes.append(f"At the kill, {half_committed} transfers were committed in shard 0, and still locked their keys in shard 1. "
                           f"Another {half_prepared} locked their keys in shard 0, and had not reached shard 1. Hosts 1 and 4 have that in snapshots.")


def fill_moving_range(value_bytes: int) -> dict[tuple[resp.Word, ...], str | int]:
    """Returns reads with their replies."""
    values = {f"{MOVED}{number}": f"{number} {MOVING_TEXT} ".ljust(value_bytes, ".") for number in range(48)}
    writes: list[Command] = [["SET", key, value] for key, value in values.items()]
    writes += [["HSET", f"{MOVED}hash", "field", MOVING_TEXT], ["SET", f"{MOVED}lease", MOVING_TEXT, "PXAT", DEADLINE_MILLISECONDS]]
    replies = connect(0).pipeline(writes)
    require(not any(isinstance(reply, resp.Refusal) for reply in replies), f"a write is refused: {replies}")
    reads: dict[tuple[resp.Word, ...], str | int] = {("GET", key): value for key, value in values.items()}
    return reads | {("HGET", f"{MOVED}hash", "field"): MOVING_TEXT, ("PEXPIRETIME", f"{MOVED}lease"): DEADLINE_MILLISECONDS}


def begin_move(recording: Recording, cleanup: contextlib.ExitStack) -> None:
    """The check repeats the command, which must finish the move."""
    words = f"shard move --ranges {resp.range_of(MOVED)} --to 1"
    command = cleanup.enter_context(subprocess.Popen([cluster.PROGRAM, *words.split(), "--data", recording.folder / "0"],
                                                     stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL))
    cleanup.callback(command.kill)
    recording.facts += [f"0\t{words}\t.", f"0\tshard list\t{resp.range_of(MOVED)},8192-16383"]


def record_copy(recording: Recording) -> None:
    """Shard 1 has a part of the range. Either shard may own the range afterwards."""
    with contextlib.ExitStack() as cleanup, recording.running_shards() as between:
        reads = fill_moving_range(value_bytes=64 << 10)
        between.close()
        begin_move(recording, cleanup)
        require(between.pass_until(lambda: between.passed_bytes > 1 << 20), "the copy does not begin")
        # A stream takes this write, and has to copy the key again. Before store version 6, the range is frozen for the whole copy.
        reply = try_ask(0, "SET", f"{MOVED}0", "written during the copy")
        require(reply == "OK" or is_refused(reply, "TRYAGAIN"), f"a write during the copy gets {reply!r}")
        if reply == "OK":
            reads["GET", f"{MOVED}0"] = "written during the copy"
        copied = recording.take_snapshots()[1].count(MOVING_TEXT.encode())
        require(0 < copied < len(reads), f"the snapshot of shard 1 has {copied} of {len(reads)} values")
        is_frozen = reply != "OK" and is_refused(try_ask(0, "SET", f"{MOVED}0", "never written"), "TRYAGAIN")
    is_streaming = all(recording.counter(host, "movingRanges") for host in (0, 3))
    require(is_frozen or is_streaming, "a shard has abandoned the move before the kill")
    recording.groups.append({"reads": list(reads), "allowed": [list(reads.values())]})
    recording.notes.append(f"At the kill, {'the range was frozen in shard 0' if is_frozen else 'both shards counted the range in movingRanges'}. "
                           f"The snapshot of host 4, in shard 1, has {copied} of its {len(reads)} values.")


def record_hand_over(recording: Recording) -> None:
    """Shard 0 has given the range away, and shard 1 has not taken it yet. So only the prepared hand-over in shard 1 has the keys."""
    key = f"{MOVED}0"
    with contextlib.ExitStack() as cleanup, recording.running_shards() as between:
        reads = fill_moving_range(value_bytes=100)
        between.close()
        begin_move(recording, cleanup)
        require(between.pass_until(watch(lambda: is_refused(read_at_shard_0(key), "MOVED"))), "shard 0 does not give the range away")
        require(MOVING_TEXT.encode() in recording.take_snapshots()[1], "the snapshot of shard 1 lacks the range")
        require(is_refused(try_ask(1, "GET", key, seconds=3), "MOVED") or is_locked(1, key), "shard 1 has taken the range")
    recording.groups.append({"reads": list(reads), "allowed": [list(reads.values())], "owner": 1})
    recording.notes.append("At the kill, shard 0 answered MOVED for the range, and shard 1 did not serve it yet. Hosts 1 and 4 have that in snapshots.")


# A kind that begins with "held" runs with the setting `level`.
KINDS = {"loaded": record_load, "held": record_load, "transactions": record_transactions, "held-transactions": record_transactions,
         "move-copy": record_copy, "move-hand-over": record_hand_over}


def record(directory: Path, kind: str, level: int) -> None:
    for _ in range(ATTEMPTS):
        directory.mkdir()
        recording = Recording(directory, level if kind.startswith("held") else None)
        try:
            KINDS[kind](recording)
        except Missed as reason:
            print(f"{directory.name}: {reason}, so the recording begins again", flush=True)
            shutil.rmtree(directory)
            continue
        recording.write_files()
        print(f"{directory.name}: {' '.join(recording.notes)}", flush=True)
        return
    sys.exit(f"{directory.name} was not recorded in {ATTEMPTS} attempts: try again on a machine with less load")


def main() -> None:
    newest_level = int(re.findall(r"newestLevel: UInt8 = (\d+)", next(cluster.ROOT.glob("Sources/**/Versions.swift")).read_text())[0])
    parser = argparse.ArgumentParser(prog="Tests/Compatibility/run record-in-flight", description=__doc__)
    parser.add_argument("folder", type=Path, help="gets RELEASE-KIND.tar.zst for each kind")
    parser.add_argument("release")
    parser.add_argument("--kinds", nargs="+", choices=KINDS, default=list(KINDS))
    parser.add_argument("--program", type=Path, default=cluster.PROGRAM, help="the binary of the release; by default today's")
    parser.add_argument("--level", type=int, default=newest_level, help="the cluster version to hold; by default today's")
    options = parser.parse_args()
    cluster.PROGRAM = options.program
    assert [resp.range_of(tag) // 8192 for tag in (*TAGS, MOVED)] == [0, 1, 0]
    with tempfile.TemporaryDirectory() as work:
        for kind in options.kinds:
            directory = Path(work, f"{options.release}-{kind}")
            record(directory, kind, options.level)
            pack(directory, options.folder)


if __name__ == "__main__":
    main()
