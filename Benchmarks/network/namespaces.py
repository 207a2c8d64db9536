"""Hosts of `trireme serve` in network namespaces, joined by delay-switch. Needs root. The namespaces end with the process."""

import contextlib
import json
import os
import pathlib
import secrets
import subprocess
import time
from typing import Any

from topology import TRUSTED_NETWORK, DelaySwitch, Namespace, hide_names

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
TRIREME = ROOT / ".build/release/trireme"


def is_possible() -> bool:
    return os.getuid() == 0 and os.path.exists("/dev/net/tun")


def address(port: int) -> str:
    return f"10.79.0.{port + 1}"


class Network:
    """One namespace for each port of the switch. The first ports are hosts, and the others are for clients."""

    def __init__(self, folder: pathlib.Path) -> None:
        self.folder = folder
        self._stack = contextlib.ExitStack()
        self._ports: list[Namespace] = []
        self.prefix = f"trs{os.getpid()}"
        self.namespaces: list[str] = []
        self._switch: DelaySwitch | None = None
        self.hosts: dict[int, subprocess.Popen[bytes]] = {}

    def build(self, ports: int, delays: str, seed: int = 1) -> None:
        hide_names()
        self._switch = DelaySwitch(self._stack, ports, delays, ["-s", str(seed)])
        self.namespaces = [f"{self.prefix}n{port}" for port in range(ports)]
        self._ports = [Namespace(self._stack, name) for name in self.namespaces]
        for port, namespace in enumerate(self._ports):
            self._switch.plug(namespace, port, address(port))

    def write_file(self, settings: dict[str, Any]) -> None:
        common = {"clusterID": secrets.token_hex(16), "interface": "eth0", "log": {"segmentMebibytes": 4, "segments": 12}}
        (self.folder / "cluster.json").write_text(json.dumps(common | TRUSTED_NETWORK | settings))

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
        self._ports[port].enter()

    def set_path(self, source: int, target: int, loss: int, delay: float) -> None:
        self.tell_switch(f"path {source} {target} {loss} 0 0 {delay}")

    def tell_switch(self, line: str) -> None:
        if self._switch:
            self._switch.tell(line)

    def show_logs(self) -> None:
        for log in sorted(self.folder.glob("*.log")):
            print(f"--- {log.name}", *log.read_text(errors="replace").splitlines()[-15:], sep="\n")

    def remove(self) -> None:
        for host in list(self.hosts):
            self.kill(host)
        self._stack.close()
