"""Aeron Cluster and trireme bench, both with the counter service and one client over a socket."""
import json
import os
import pathlib
import shlex

import paired
from trial import GROUP, MEMBERS, SOURCES, Failure, Figures, Load, Missing, Trial, output, program

# A batch of Trireme holds 958 commands, and its remote client keeps 16,384 in flight.
LOADS = [
    Load("batched", "durable, counter, batching client", in_flight=17, batch=958),
    Load("latency", "durable, counter, 1,000 commands/s", in_flight=256, rate=1000),
    Load("nosync", "no sync, counter, batching client", in_flight=17, batch=958, durable=False),
    Load("nosync", "no sync, counter, 1,000 commands/s", in_flight=256, rate=1000, durable=False),
]
Properties = dict[str, object]


class TriremeCounter:
    name = "Trireme"

    def __init__(self, _build: pathlib.Path) -> None:
        self.version = output(paired.TRIREME, "--version").strip()

    def measure(self, trial: Trial, load: Load) -> Figures:
        try:
            # This fails unless the replicas agree. A smaller log would throttle the full load.
            found = paired.bench([
                "--clients", "remote", "--lanes", "one", "--durability", "disk" if load.durable else "memory",
                "--rate", str(load.rate or "max"), "--seconds", str(trial.seconds), "--data", str(trial.directory),
                "--group", f"{GROUP}:{trial.port}", *([] if load.rate else ["--log", "512"])])
        except SystemExit as error:
            raise Failure(str(error)) from error
        rate, latency = found["throughput"]["commandsPerSecond"], found["latencyMicroseconds"]
        if not 0 < rate * trial.seconds <= min(replica["executedCommands"] for replica in found["replicas"]):
            raise Failure("no command was acknowledged, or more than a replica has executed")
        return Figures(rate, latency["p50"], latency["p99"])


def find_jar() -> pathlib.Path:
    advice = "set AERON to the jar of io.aeron:aeron-all, or to a checkout of https://github.com/aeron-io/aeron that you have built"
    if not os.environ.get("AERON"):
        raise Missing(advice)
    named = pathlib.Path(os.environ["AERON"]).expanduser()
    if named.is_file():
        return named
    jars = [jar for jar in named.glob("aeron-all/build/libs/aeron-all-*.jar") if not jar.stem.endswith(("-sources", "-javadoc"))]
    if not jars:
        raise Missing(f"there is no jar at {named}; {advice}")
    return max(jars, key=lambda jar: jar.stat().st_mtime)


def common_properties(load: Load) -> Properties:
    buffer_bytes = min(4 << 20, *(int(pathlib.Path(f"/proc/sys/net/core/{name}").read_text()) for name in ("rmem_max", "wmem_max")))
    # Backing off sleeps for up to a millisecond in each thread. That pays only where the disk is the bottleneck.
    idle = "backoff" if load.durable and not load.rate else "yield"
    return {
        "threading.mode": "SHARED", "archive.threading.mode": "SHARED",
        "shared.idle.strategy": idle, "archive.idle.strategy": idle, "cluster.idle.strategy": idle,
        # A batch is one datagram, as it is for Trireme on loopback.
        "mtu.length": 65504, "socket.so_rcvbuf": buffer_bytes, "socket.so_sndbuf": buffer_bytes, "rcv.initial.window.length": buffer_bytes,
        "term.buffer.length": "4m", "ipc.term.buffer.length": "1m", "term.buffer.sparse.file": "false", "pre.touch.mapped.memory": "true",
        "cluster.ingress.channel": "aeron:udp"}


def endpoints(trial: Trial, member: int) -> list[str]:
    """For ingress, consensus, the log, catching up and the archive."""
    return [f"127.0.0.1:{trial.port + 5 * member + index}" for index in range(5)]


def member_properties(trial: Trial, load: Load, member: int) -> Properties:
    sync_level = 1 if load.durable else 0
    any_port = "aeron:udp?endpoint=127.0.0.1:0"
    return {
        "cluster.member.id": member, "cluster.members": "|".join(",".join([str(other), *endpoints(trial, other)]) for other in MEMBERS),
        "cluster.dir": trial.directory / f"cluster-{member}", "archive.dir": trial.directory / f"archive-{member}",
        "archive.file.sync.level": sync_level, "archive.catalog.file.sync.level": sync_level, "cluster.file.sync.level": sync_level,
        "cluster.log.channel": "aeron:udp?term-length=16m", "cluster.consensus.channel": "aeron:udp?term-length=64k|mtu=1408",
        "archive.control.channel": f"aeron:udp?endpoint={endpoints(trial, member)[4]}", "archive.control.mtu.length": 1408,
        "archive.replication.channel": any_port, "cluster.replication.channel": any_port}


class Aeron:
    name = "Aeron Cluster"

    def __init__(self, build: pathlib.Path) -> None:
        jar = find_jar()
        java, javac = (program(name, "install a JDK, 17 or later") for name in ("java", "javac"))
        output(javac, "-Xlint:all", "-proc:none", "-cp", jar, "-d", build, *SOURCES.glob("*.java"))
        self.java = [
            java, "-cp", f"{build}:{jar}", "--add-opens=java.base/jdk.internal.misc=ALL-UNNAMED", "--add-opens=java.base/java.util.zip=ALL-UNNAMED",
            "-Xms256m", "-XX:+UseSerialGC", "-XX:+UseTransparentHugePages", "-XX:-UsePerfData", "-Dagrona.disable.bounds.checks=true"]
        self.version = output(*self.java, "AeronClient", "--version").split()[-1]

    def command(self, load: Load, properties: Properties) -> list[str]:
        settings = [f"-Daeron.{name}={value}" for name, value in (common_properties(load) | properties).items()]
        return [*self.java, *settings, *shlex.split(os.environ.get("AERON_OPTIONS", ""))]

    def measure(self, trial: Trial, load: Load) -> Figures:
        buffers = trial.temporary(pathlib.Path("/dev/shm"))
        for member in MEMBERS:
            trial.start(*self.command(load, {"dir": buffers / str(member), **member_properties(trial, load, member)}), "AeronMember")
        trial.wait_for("a leader", lambda: all("leader " in trial.log(member) for member in MEMBERS))
        client = self.command(load, {
            "dir": buffers / "client", "cluster.message.timeout": "30s",
            "cluster.ingress.endpoints": ",".join(f"{member}={endpoints(trial, member)[0]}" for member in MEMBERS),
            "cluster.egress.channel": f"aeron:udp?endpoint={endpoints(trial, len(MEMBERS))[0]}"})
        text = output(
            *client, "AeronClient", load.batch, load.in_flight, load.rate, trial.jvm_warmup, trial.seconds, seconds=2 * (trial.jvm_warmup + trial.seconds))
        found = json.loads(text.splitlines()[-1])
        for member in MEMBERS:
            trial.wait_for(f"{found['state']} at member {member}", lambda: found["state"] in trial.log(member).splitlines())
        return Figures(found["rate"], found["p50"], found["p99"])
