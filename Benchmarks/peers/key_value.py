"""etcd, Valkey and trireme serve under the load of load.c."""
import abc
import contextlib
import json
import os
import pathlib
import re
import shlex
import uuid
from collections.abc import Sequence
from typing import Any

import paired
import resp
from trial import GROUP, MEMBERS, SOURCES, Failure, Figures, Load, Missing, Trial, output, program

LOADS = [
    Load("unbatched", "durable, 50 connections, 1 write a request", in_flight=50),
    Load("batched", "durable, 50 connections, 128 writes a request", in_flight=50, batch=128),
    Load("latency", "durable, 1,000 writes/s", in_flight=50, rate=1000),
    Load("latency", "durable, 8,000 writes/s", in_flight=50, rate=8000),
]
KEYS_PER_CONNECTION = 1024
WARMUP_SECONDS = 1
DRIVER_CPU_MAXIMUM = 0.9


def compile_c(*words: object) -> None:
    compiler = program(os.environ.get("CC", "cc"), "install a C compiler, or name one in CC")
    output(compiler, "-O2", "-Wall", "-Wextra", *words, *shlex.split(os.environ.get("CFLAGS", "")))


def version_of(binary: str) -> str:
    found = re.search(r"\d+\.\d+\.\d+", output(binary, "--version"))
    return found[0] if found else "unknown"


def final_state(acknowledged: list[int]) -> dict[str, str]:
    """The keys and values after so many writes of each connection: see send_request in load.c."""
    return {
        f"{connection * KEYS_PER_CONNECTION + number % KEYS_PER_CONNECTION:016x}": f"{number:048x}"
        for connection, count in enumerate(acknowledged)
        for number in range(max(0, count - KEYS_PER_CONNECTION), count)}


class Store(abc.ABC):
    """Member i serves clients at the trial's port + i."""
    name: str

    def __init__(self, binary: str, build: pathlib.Path, protocol: str, *flags: str) -> None:
        self.binary = binary
        self.version = version_of(binary)
        self.driver = build / protocol
        if not self.driver.exists():
            compile_c("-o", self.driver, SOURCES / "load.c", SOURCES / f"{protocol}.c", *flags)

    @abc.abstractmethod
    def start(self, trial: Trial) -> int:
        """Returns the port for the load, once all members are ready."""

    @abc.abstractmethod
    def read(self, port: int, keys: list[str]) -> dict[str, str]:
        """Reads from this member's own state."""

    def measure(self, trial: Trial, load: Load) -> Figures:
        port = self.start(trial)
        found = json.loads(output(
            self.driver, self.name, port, load.in_flight, load.batch, KEYS_PER_CONNECTION, load.rate, WARMUP_SECONDS, trial.seconds,
            seconds=trial.seconds))
        state = final_state(found["acknowledged"])
        for member in MEMBERS:
            trial.wait_for(f"the acknowledged writes at member {member}", lambda: self.read(trial.port + member, list(state)) == state)
        note = f"the driver used {found['cpuShare']:.0%} of a core"
        if found["cpuShare"] > DRIVER_CPU_MAXIMUM:
            raise Failure(f"{note}, so it may be the bottleneck")
        return Figures(found["rate"], found["p50"], found["p99"], note)


class RespStore(Store):
    @staticmethod
    def ask(port: int, *commands: Sequence[resp.Word]) -> list[Any]:
        with contextlib.closing(resp.Connection(("127.0.0.1", port))) as connection:
            try:
                return [connection.ask(*command) for command in commands]
            except resp.Refusal as refusal:
                raise Failure(str(refusal)) from refusal

    def read(self, port: int, keys: list[str]) -> dict[str, str]:
        replies = self.ask(port, *(["MGET", *keys[first:first + 512]] for first in range(0, len(keys), 512)))
        values = (value for reply in replies for value in reply)
        return {key: value.decode() for key, value in zip(keys, values) if value is not None}


class TriremeStore(RespStore):
    name = "Trireme"

    def __init__(self, build: pathlib.Path) -> None:
        super().__init__(paired.TRIREME, build, "load-resp")

    def start(self, trial: Trial) -> int:
        file = trial.directory / "cluster.json"
        file.write_text(json.dumps({
            "clusterID": uuid.uuid4().hex, "interface": "lo", "group": {"address": GROUP, "port": trial.port},
            "members": [{"id": member, "address": "127.0.0.1", "respPort": trial.port + member} for member in MEMBERS],
            "log": {"segmentMebibytes": 16, "segments": 16}}))
        for member in MEMBERS:
            trial.start(self.binary, "serve", "--config", file, "--replica", member, "--data", trial.directory / str(member), "--format")
        trial.wait_for("a first write", lambda: all(self.ask(trial.port + member, ["SET", "ready", 1]) for member in MEMBERS))
        return trial.port


class Valkey(RespStore):
    name = "Valkey"

    def __init__(self, build: pathlib.Path) -> None:
        advice = "install the package valkey-server or a release from https://valkey.io, and put it on PATH or name it in VALKEY"
        super().__init__(program(os.environ.get("VALKEY", "valkey-server"), advice), build, "load-resp")

    def start(self, trial: Trial) -> int:
        for member in MEMBERS:
            directory = trial.directory / str(member)
            directory.mkdir()
            trial.start(
                self.binary, "--bind", "127.0.0.1", "--port", trial.port + member, "--dir", directory, "--save", "",
                "--appendonly", "yes", "--appendfsync", "always", "--auto-aof-rewrite-percentage", 0, "--repl-diskless-sync-delay", 0,
                "--client-output-buffer-limit", "replica 0 0 0", *(["--replicaof", "127.0.0.1", trial.port] if member else []))
            trial.wait_for(f"member {member}", lambda: self.ask(trial.port + member, ["PING"]))
        trial.wait_for("three durable copies", lambda: self.ask(trial.port, ["SET", "ready", 1], ["WAITAOF", 1, 2, 100])[1] == [1, 2])
        return trial.port


class Etcd(Store):
    name = "etcd"

    def __init__(self, build: pathlib.Path) -> None:
        advice = "unpack a release from https://etcd.io, and put it on PATH or name its etcd in ETCD"
        binary = pathlib.Path(program(os.environ.get("ETCD", "etcd"), advice)).absolute()
        self.control = program(str(binary.with_name("etcdctl")), advice)
        prefix = binary.parent.parent
        flags = [f"-I{prefix}/include", f"-L{prefix}/lib", f"-Wl,-rpath,{prefix}/lib"] if (prefix / "include/nghttp2").is_dir() else []
        try:
            compile_c("-E", SOURCES / "load-grpc.c", *flags)
        except Failure as error:
            raise Missing("its driver needs nghttp2; install the package libnghttp2-dev, or give its -I and -L in CFLAGS") from error
        super().__init__(str(binary), build, "load-grpc", *flags, "-lnghttp2")

    def start(self, trial: Trial) -> int:
        ports = [trial.port + member for member in MEMBERS]
        peers = [f"http://127.0.0.1:{port + len(MEMBERS)}" for port in ports]
        for member in MEMBERS:
            clients = f"http://127.0.0.1:{ports[member]}"
            trial.start(
                self.binary, "--name", member, "--data-dir", trial.directory / str(member),
                "--listen-client-urls", clients, "--advertise-client-urls", clients,
                "--listen-peer-urls", peers[member], "--initial-advertise-peer-urls", peers[member],
                "--initial-cluster", ",".join(f"{other}={peers[other]}" for other in MEMBERS),
                "--quota-backend-bytes", 8 << 30, "--logger", "zap", "--log-level", "error")
        trial.wait_for("a first write", lambda: all(self.ask(port, "put", "ready", "1") for port in ports))
        for port in ports:
            status = json.loads(self.ask(port, "endpoint", "status", "--write-out", "json"))[0]["Status"]
            if status.get("leader") == status["header"]["member_id"]:
                return port
        raise Failure("no member is the leader")

    def ask(self, port: int, *words: str) -> str:
        return output(self.control, "--endpoints", f"127.0.0.1:{port}", *words)

    def read(self, port: int, keys: list[str]) -> dict[str, str]:
        lines = self.ask(port, "get", "--consistency", "s", min(keys), max(keys) + "0").split()
        return dict(zip(lines[::2], lines[1::2]))
