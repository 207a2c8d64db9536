"""Hosts on a bridge that behaves like a real switch, with clusters, loads and TCP flows on them. Needs root, iproute2 and nftables.

Three things keep the bridge from flattering. Hosts segment before they send, so that single packets get lost. The bridge is promiscuous,
so that a queued packet is no longer charged to its sender's socket. And only the switch's ports have shallow queues.

No namespace has a name, so all of them go with the process.
"""

import contextlib
import json
import os
import pathlib
import secrets
import shutil
import signal
import socket
import struct
import subprocess
import tempfile
import threading
import time
from collections.abc import Callable, Iterable
from typing import Any, Literal

from topology import TRUSTED_NETWORK, Bridge, Namespace

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
TRIREME = os.environ.get("TRIREME", str(ROOT / ".build/release/trireme"))
TCP_CONGESTION = 13
DEEP_QUEUE_BYTES = 1_000_000
VALUE_BYTES = 10_000


def wait_for(what: str, is_done: Callable[[], object], seconds: float = 30) -> None:
    end = time.monotonic() + seconds
    while not is_done():
        if time.monotonic() > end:
            raise TimeoutError(f"after {seconds} s, still waiting for {what}")
        time.sleep(0.05)


class Family:
    """Set `is_v6` before the first switch is made."""

    is_v6 = False


def address(host: int) -> str:
    return f"fd81::{host + 1}" if Family.is_v6 else f"10.81.0.{host + 1}"


def new_socket(host: Namespace) -> socket.socket:
    return host.new_socket(socket.AF_INET6 if Family.is_v6 else socket.AF_INET)


def multicast_match() -> str:
    return "ip6 daddr ff15::/16" if Family.is_v6 else "ip daddr 239.0.0.0/8"


class Switch(contextlib.ExitStack):
    """Host H has its address on eth0, behind the port pH. Leaving the context ends everything that was started on the switch."""

    def __init__(self, hosts: int, megabits: int, queue_bytes: int = DEEP_QUEUE_BYTES) -> None:
        super().__init__()
        self.bridge = Bridge(self)
        self.hosts: list[Namespace] = []
        for number in range(hosts):
            host = self.add_host()
            self.bridge.plug(host, number, address(number))
            host.run("ip link set eth0 gso_max_segs 1")
            self.shape(number, megabits, queue_bytes)

    def add_host(self) -> Namespace:
        self.hosts.append(Namespace(self))
        return self.hosts[-1]

    def __exit__(self, *failure: Any) -> Literal[False]:
        super().__exit__(*failure)
        return False

    def shape(self, host: int, megabits: int, queue_bytes: int = DEEP_QUEUE_BYTES) -> None:
        bucket = f"root tbf rate {megabits}mbit burst {max(4500, megabits * 60)} limit"
        self.hosts[host].run(f"tc qdisc replace dev eth0 {bucket} {2 * DEEP_QUEUE_BYTES}")
        self.bridge.run(f"tc qdisc replace dev p{host} {bucket} {queue_bytes}")

    def drop(self, *matches: str, hook: str = "forward") -> None:
        """Replaces the rules. The hook `forward` decides for each receiver, and `prerouting` once for all."""
        rules = "".join(f"{match} drop\n" for match in matches)
        self.bridge.run("nft -f -", text=f"flush ruleset\ntable bridge t {{\nchain c {{ type filter hook {hook} priority 0;\n{rules}}}\n}}\n")

    def lose(self, percent: float) -> None:
        self.drop(f"{'meta l4proto { tcp, udp }' if Family.is_v6 else 'ether type ip'} numgen random mod 10000 < {round(percent * 100)}")


def set_command(key: bytes, size: int) -> bytes:
    return b"*3\r\n$3\r\nSET\r\n$%d\r\n%s\r\n$%d\r\n%s\r\n" % (len(key), key, size, os.urandom(size))


class Cluster:
    """`trireme serve` on the first hosts, by default in memory. Clusters on one switch need different numbers."""

    def __init__(self, switch: Switch, members: int, number: int = 0, encrypts: bool = False, program: str = TRIREME,
                 sites: list[str] | None = None, **settings: Any) -> None:
        self.switch, self.port, self.members = switch, 6379 + number, range(members)
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="trireme-switch.", dir=os.environ.get("TMPDIR", "/var/tmp")))
        self.processes: dict[int, subprocess.Popen[bytes]] = {}
        switch.callback(self.end)
        if members == 2:
            settings["quorums"] = [2, 2, 2]
        # An older release refuses the setting `access`, and needs neither.
        if program == TRIREME:
            settings = TRUSTED_NETWORK | settings
        if encrypts:
            subprocess.run([program, "keygen", self.folder / "key"], check=True, capture_output=True)
            settings |= {"encryption": "require", "keyFile": str(self.folder / "key")}
        (self.folder / "cluster.json").write_text(json.dumps({
            "clusterID": secrets.token_hex(16), "interface": "eth0", "durability": "memory", "pollMicroseconds": 0,
            "group": {"address": f"239.81.{number}.1", "port": 7400 + 100 * number}, "log": {"segmentMebibytes": 16, "segments": 12},
            "members": [{"id": host, "address": address(host), "respPort": self.port} | ({"site": sites[host]} if sites else {})
                        for host in self.members]} | settings))
        for host in self.members:
            self.start(host, "--format", program=program)
        self.await_ready()

    def start(self, host: int, *options: str, program: str = TRIREME) -> None:
        with open(self.folder / f"{host}.log", "ab") as log:
            self.processes[host] = subprocess.Popen(
                [*self.switch.hosts[host].prefix, "setpriv", "--pdeathsig", "KILL", program, "serve", "--config", str(self.folder / "cluster.json"),
                 "--replica", str(host), "--data", str(self.folder / str(host)), *options], stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def stop(self, host: int, how: signal.Signals = signal.SIGKILL) -> None:
        process = self.processes.pop(host)
        process.send_signal(how)
        process.wait()

    def pause_repeatedly(self, host: int, seconds: float, every: float) -> None:
        """Stops a replica again and again, as a busy host does, until the replica ends."""
        def run(process: subprocess.Popen[bytes]) -> None:
            while process.poll() is None:
                time.sleep(every)
                process.send_signal(signal.SIGSTOP)
                time.sleep(seconds)
                process.send_signal(signal.SIGCONT)

        threading.Thread(target=run, args=(self.processes[host],), daemon=True).start()

    def end(self) -> None:
        for host in list(self.processes):
            self.stop(host)
        shutil.rmtree(self.folder, ignore_errors=True)

    def await_ready(self) -> None:
        def is_ready(status: dict[str, Any]) -> bool:
            return bool(status.get("isReady")) and status["level"] == min(member["level"] for member in status["members"]) > 1

        wait_for("the replicas", lambda: all(is_ready(self.status(host)) for host in self.processes), 60)

    def log(self, host: int) -> str:
        return (self.folder / f"{host}.log").read_text()

    def status(self, host: int) -> dict[str, Any]:
        if self.processes[host].poll() is not None:
            raise RuntimeError(f"replica {host} has ended: {self.log(host)}")
        return dict(json.loads(subprocess.run([TRIREME, "status", self.folder / str(host), "--json"], capture_output=True).stdout or "{}"))

    def total(self, counter: str) -> int:
        return sum(self.status(host).get(counter, 0) for host in self.processes)

    def connect(self, host: int, source: int | None = None) -> socket.socket:
        """By default the client is on the replica's own host."""
        connection = self.switch.enter_context(new_socket(self.switch.hosts[host if source is None else source]))
        connection.settimeout(60)
        connection.connect((address(host), self.port))
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return connection

    def fill(self, host: int, values: int, size: int = 50_000) -> None:
        connection = self.connect(host)
        for key in range(values):
            connection.sendall(set_command(b"%d" % key, size))
            if (reply := connection.recv(4096)) != b"+OK\r\n":
                raise RuntimeError(f"a SET at replica {host} got {reply!r}")


class Traffic:
    """Threads that count the bytes which have arrived, until `stop`."""

    def __init__(self, switch: Switch) -> None:
        self.counts: dict[socket.socket, int] = {}
        switch.callback(self.stop)

    def repeat(self, connection: socket.socket, step: Callable[[socket.socket], int]) -> None:
        def run() -> None:
            with contextlib.suppress(OSError):
                while True:
                    self.counts[connection] += step(connection)

        self.counts[connection] = 0
        threading.Thread(target=run, daemon=True).start()

    def stop(self) -> None:
        for connection in self.counts:
            with contextlib.suppress(OSError), connection:
                connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
                connection.shutdown(socket.SHUT_RDWR)


class Load(Traffic):
    """Keeps SETs of 10 KB in flight at each origin."""

    def __init__(self, cluster: Cluster, origins: Iterable[int], depth: int = 100) -> None:
        super().__init__(cluster.switch)
        self.errors = 0
        self.command = set_command(b"key", VALUE_BYTES)
        self.due = {cluster.connect(origin): depth for origin in origins}
        self.rest = dict.fromkeys(self.due, b"")
        for connection in self.due:
            self.repeat(connection, self.step)

    def step(self, connection: socket.socket) -> int:
        connection.sendall(self.command * self.due[connection])
        if not (received := connection.recv(65536)):
            raise ConnectionError
        *replies, self.rest[connection] = (self.rest[connection] + received).split(b"\r\n")
        self.due[connection], done = len(replies), replies.count(b"+OK")
        if done < len(replies):
            self.errors += len(replies) - done
            time.sleep(0.1)
        return done * VALUE_BYTES


class TCPFlows(Traffic):
    def __init__(self, switch: Switch, pairs: Iterable[tuple[int, int]], control: str = "cubic") -> None:
        super().__init__(switch)
        for source, target in pairs:
            with new_socket(switch.hosts[target]) as listener:
                listener.bind((address(target), 0))
                listener.listen()
                sender = new_socket(switch.hosts[source])
                sender.setsockopt(socket.IPPROTO_TCP, TCP_CONGESTION, control.encode())
                sender.connect(listener.getsockname())
                self.repeat(listener.accept()[0], lambda receiver: len(receiver.recv(65536, socket.MSG_WAITALL)))
                self.repeat(sender, self.send)

    @staticmethod
    def send(connection: socket.socket) -> int:
        connection.sendall(bytes(65536))
        return 0


def megabits(*traffic: Traffic, seconds: float, after: float = 2) -> list[float]:
    time.sleep(after)
    start, before = time.monotonic(), [sum(one.counts.values()) for one in traffic]
    time.sleep(seconds)
    return [(sum(one.counts.values()) - count) * 8e-6 / (time.monotonic() - start) for one, count in zip(traffic, before)]
