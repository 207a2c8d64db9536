#!/usr/bin/env python3
"""Network namespaces, and the two kinds of switch between them. Every test and benchmark with several hosts builds on it. Needs root.

    topology.py PREFIX HOSTS MTU SUBNET     for shell scripts: holds namespaces PREFIXn1… on a bridge in PREFIXs, until SIGTERM
"""

import concurrent.futures
import contextlib
import ctypes
import functools
import os
import pathlib
import signal
import socket
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterable
from typing import TypeVar

CLONE_NEWNS, CLONE_NEWNET = 0x20000, 0x40000000
LIBC = ctypes.CDLL(None, use_errno=True)
Result = TypeVar("Result")
# The settings for a cluster without a key and users whose members and clients are on different hosts.
TRUSTED_NETWORK = {"encryption": "off", "access": "open"}


def in_thread(work: Callable[[], Result]) -> Result:
    """A thread may change its namespace without affecting the others."""
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        return pool.submit(work).result()


@functools.cache
def hide_names() -> None:
    """From now on only this process and its children see the namespaces that it names. So they end with it, also after kill -9.

    The main thread calls it, before it starts other threads.
    """
    if LIBC.unshare(CLONE_NEWNS):
        raise OSError(ctypes.get_errno(), "network namespaces need root")
    os.makedirs("/run/netns", exist_ok=True)
    for line in ("mount --make-rslave /", "mount -t tmpfs names /run/netns"):
        subprocess.run(line.split(), check=True)


class Namespace:
    """It ends with the stack. It needs a name only for programs that take one, such as `ip -n`."""

    def __init__(self, stack: contextlib.ExitStack, name: str | None = None) -> None:
        def make() -> int:
            if LIBC.unshare(CLONE_NEWNET):
                raise OSError(ctypes.get_errno(), "network namespaces need root")
            return os.open("/proc/thread-self/ns/net", os.O_RDONLY)

        if name:
            subprocess.run(["ip", "netns", "add", name], check=True)
            stack.callback(subprocess.call, ["ip", "netns", "del", name])
        self.file = os.open(f"/run/netns/{name}", os.O_RDONLY) if name else in_thread(make)
        stack.callback(os.close, self.file)
        self.path = f"/proc/{os.getpid()}/fd/{self.file}"
        self.prefix = ["nsenter", f"--net={self.path}"]
        self.run("ip link set lo up")

    def run(self, *lines: str, text: str | None = None) -> str:
        return "".join(subprocess.run(self.prefix + line.split(), input=text, text=True, check=True, stdout=subprocess.PIPE).stdout for line in lines)

    def enter(self) -> None:
        """Puts the calling thread into it."""
        if LIBC.setns(self.file, CLONE_NEWNET):
            raise OSError(ctypes.get_errno(), "a namespace cannot be entered")

    def new_socket(self, family: socket.AddressFamily) -> socket.socket:
        def make() -> socket.socket:
            self.enter()
            return socket.socket(family)

        return in_thread(make)

    def take_address(self, address: str, device: str) -> None:
        self.run(f"ip addr add {address}" + (f"/64 dev {device} nodad" if ":" in address else f"/24 dev {device}"), f"ip link set {device} up")


class Bridge(Namespace):
    """The bridge br0, in a namespace of its own. It sends multicast to every port, since without a querier snooping would forget the members."""

    def __init__(self, stack: contextlib.ExitStack, name: str | None = None, is_promiscuous: bool = True) -> None:
        """A promiscuous bridge forwards copies. Otherwise a queued packet stays charged to its sender's socket, which no switch does."""
        super().__init__(stack, name)
        self.run("ip link add br0 type bridge mcast_snooping 0", f"ip link set br0 promisc {'on' if is_promiscuous else 'off'} up")

    def plug(self, host: Namespace, port: int, address: str, mtu: int = 1500, device: str = "eth0") -> None:
        """The host's device is behind the port with the name p and that number."""
        self.run(f"ip link add p{port} mtu {mtu} type veth peer name {device} mtu {mtu} netns {host.path}", f"ip link set p{port} master br0 up")
        host.take_address(address, device)


class DelaySwitch(Namespace):
    """delay-switch.c, whose head explains the delays, the options and the lines that change a path. Its ports have no limit of their rate."""

    def __init__(self, stack: contextlib.ExitStack, ports: int, delays: str, options: Iterable[str] = ()) -> None:
        super().__init__(stack)
        program = stack.enter_context(tempfile.TemporaryDirectory()) + "/switch"
        subprocess.run(["cc", "-O2", "-o", program, pathlib.Path(__file__).with_name("delay-switch.c")], check=True)
        self._process = stack.enter_context(subprocess.Popen(
            [*self.prefix, program, *options, delays, *(f"t{port}" for port in range(ports))], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True))
        stack.callback(self._process.kill)
        if self._process.stdout is None or self._process.stdout.readline() != "ready\n":
            raise RuntimeError("the switch did not start: it needs /dev/net/tun")

    def plug(self, host: Namespace, port: int, address: str, mtu: int = 1500) -> None:
        # A burst of batches is longer than a TAP device's usual queue.
        self.run(f"ip link set t{port} mtu {mtu} txqueuelen 20000 netns {host.path}")
        host.run(f"ip link set t{port} name eth0")
        host.take_address(address, "eth0")
        host.run("ip route add 239.0.0.0/8 dev eth0")

    def tell(self, line: str) -> None:
        print(line, file=self._process.stdin, flush=True)

    def stop(self) -> str:
        """Returns what it has passed on and dropped."""
        self._process.terminate()
        return self._process.communicate()[0]


def hold(prefix: str, hosts: str, mtu: str, subnet: str) -> None:
    for ending in (signal.SIGTERM, signal.SIGINT):
        signal.signal(ending, lambda *_: sys.exit())
    with contextlib.ExitStack() as stack:
        bridge = Bridge(stack, prefix + "s", is_promiscuous=False)
        for host in range(1, int(hosts) + 1):
            bridge.plug(Namespace(stack, f"{prefix}n{host}"), host, f"{subnet}.{host}", int(mtu))
        print("ready", flush=True)
        try:
            signal.pause()
        finally:
            # A second signal must not interrupt the removal.
            for ending in (signal.SIGTERM, signal.SIGINT):
                signal.signal(ending, signal.SIG_IGN)


if __name__ == "__main__":
    hold(*sys.argv[1:])
