"""Hosts of `trireme serve` in network namespaces, joined by delay-switch. Needs root. It removes what it has made."""

import ctypes
import json
import os
import pathlib
import secrets
import subprocess
import time
from typing import Any

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
TRIREME = ROOT / ".build/release/trireme"
CLONE_NEWNET = 0x40000000


def is_possible() -> bool:
    return os.getuid() == 0 and os.path.exists("/dev/net/tun")


def address(port: int) -> str:
    return f"10.79.0.{port + 1}"


class Network:
    """One namespace for each port of the switch. The first ports are hosts, and the others are for clients."""

    def __init__(self, folder: pathlib.Path) -> None:
        self.folder = folder
        self.prefix = f"trs{os.getpid()}"
        self.namespaces: list[str] = []
        self.switch: subprocess.Popen[str] | None = None
        self.hosts: dict[int, subprocess.Popen[bytes]] = {}

    def build(self, ports: int, delays: str, seed: int = 1) -> None:
        subprocess.run(["cc", "-O2", "-o", self.folder / "switch", ROOT / "Benchmarks/network/delay-switch.c"], check=True)
        devices = [f"{self.prefix}v{port}" for port in range(ports)]
        self.switch = subprocess.Popen([self.folder / "switch", "-s", str(seed), delays, *devices], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        if self.switch.stdout is None or self.switch.stdout.readline() != "ready\n":
            raise RuntimeError("the switch did not start")
        for port, device in enumerate(devices):
            namespace = f"{self.prefix}n{port}"
            subprocess.run(["ip", "netns", "add", namespace], check=True)
            self.namespaces.append(namespace)
            # A burst of batches is longer than a TAP device's usual queue.
            subprocess.run(["ip", "link", "set", device, "txqueuelen", "20000", "netns", namespace], check=True)
            for change in (f"link set {device} name eth0", "link set lo up", "link set eth0 up",
                           f"addr add {address(port)}/24 dev eth0", "route add 239.0.0.0/8 dev eth0"):
                subprocess.run(["ip", "-n", namespace, *change.split()], check=True)

    def write_file(self, settings: dict[str, Any]) -> None:
        common = {"clusterID": secrets.token_hex(16), "interface": "eth0", "log": {"segmentMebibytes": 4, "segments": 12}}
        (self.folder / "cluster.json").write_text(json.dumps(common | settings))

    def start(self, host: int, *options: str) -> None:
        with open(self.folder / f"host-{host}.log", "ab") as log:
            self.hosts[host] = subprocess.Popen(
                ["ip", "netns", "exec", self.namespaces[host], TRIREME, "serve", "--config", self.folder / "cluster.json",
                 "--replica", str(host), "--data", self.folder / str(host), *options],
                stdout=log, stderr=log, stdin=subprocess.DEVNULL)

    def kill(self, host: int) -> None:
        process = self.hosts.pop(host)
        process.kill()
        process.wait()

    def command(self, host: int, *words: str) -> list[str]:
        return [str(TRIREME), *words, "--data", str(self.folder / str(host))]

    def await_hosts(self, seconds: float = 90) -> None:
        end = time.monotonic() + seconds
        for host, process in self.hosts.items():
            while subprocess.run([TRIREME, "status", self.folder / str(host), "--ready"], capture_output=True).returncode:
                if process.poll() is not None or time.monotonic() > end:
                    raise RuntimeError(f"host {host} does not become ready")
                time.sleep(0.2)

    def enter(self, port: int) -> None:
        """Puts the calling thread into a namespace."""
        with open(f"/run/netns/{self.namespaces[port]}") as file:
            if ctypes.CDLL(None).setns(file.fileno(), CLONE_NEWNET):
                raise RuntimeError("a namespace cannot be entered")

    def set_path(self, source: int, target: int, loss: int, delay: float) -> None:
        self.tell_switch(f"path {source} {target} {loss} 0 0 {delay}")

    def tell_switch(self, line: str) -> None:
        if self.switch and self.switch.stdin:
            self.switch.stdin.write(line + "\n")
            self.switch.stdin.flush()

    def show_logs(self) -> None:
        for log in sorted(self.folder.glob("*.log")):
            print(f"--- {log.name}", *log.read_text(errors="replace").splitlines()[-15:], sep="\n")

    def remove(self) -> None:
        for host in list(self.hosts):
            self.kill(host)
        if self.switch:
            self.switch.terminate()
            self.switch.wait()
        for namespace in self.namespaces:
            subprocess.run(["ip", "netns", "del", namespace])
