#!/usr/bin/env python3
"""Replaces every host under load, in ways that a seed draws. Registers, a consumer's hold and a held version must outlast that. Needs root.

    make chaos ARGS="--kept --seed S"

The operator waits for nothing but ok-to-stop. In the end a shard is added, and the consumer gets the commands of both shards.
"""

import argparse
import json
import os
import pathlib
import random
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
sys.dont_write_bytecode = True
sys.path[:0] = [str(ROOT / "Benchmarks/network"), str(ROOT / "Clients/Python")]
os.environ.setdefault("TRIREME_LIBRARY", str(ROOT / ".build/release/libtrireme.so"))
import namespaces  # noqa: E402
import trireme  # noqa: E402

FOUNDERS, PORTS = 3, 7
LEASES = [f"lease-{number}" for number in range(40)]


def until(test, what, seconds=90):
    end = time.monotonic() + seconds
    while not (found := test()):
        if time.monotonic() > end:
            raise RuntimeError(f"{what} has not happened in {seconds} s")
        time.sleep(0.1)
    return found


def register(host, *words):
    """The words of the outcome; none where the call has failed."""
    return subprocess.run(
        [sys.executable, "-B", ROOT / "Tests/EndToEnd/register-client.py", f"{namespaces.address(host)}:7000", *words],
        capture_output=True, text=True).stdout.split()


def write(host, key, port=6379):
    try:
        with socket.create_connection((namespaces.address(host), port), timeout=5) as connection:
            connection.sendall(f"SET {key} 1\r\n".encode())
            return connection.recv(5) == b"+OK\r\n"
    except OSError:
        return False


class Load(threading.Thread):
    """Takes one fencing token after the other, and writes a key for each."""

    def __init__(self, network, seed):
        super().__init__(daemon=True)
        self.network, self.draw, self.stop = network, random.Random(seed), threading.Event()
        self.tokens, self.keys = [], []

    def run(self):
        token = "-"
        while not self.stop.wait(0.2):
            host = self.draw.choice(list(self.network.hosts))
            outcome = register(host, "fence", token, "taken", "3000")
            token = outcome[2] if len(outcome) == 3 else token
            if outcome[:1] == ["applied"]:
                self.tokens.append(int(token))
                if write(host, f"<{token}>"):
                    self.keys.append(f"<{token}>")


class Operator:
    def __init__(self, network, seed):
        self.network, self.draw, self.history = network, random.Random(seed), []
        self.next_host = FOUNDERS

    def run(self, host, *words):
        return subprocess.run(self.network.command(host, *map(str, words)), capture_output=True, text=True, timeout=120)

    def ask(self, host, *words):
        if (done := self.run(host, *words)).returncode:
            raise RuntimeError(f"{words} has failed: {done.stderr}")
        return done.stdout

    def other(self, host):
        return self.draw.choice([other for other in self.network.hosts if other != host])

    def await_verdict(self, host):
        until(lambda: self.run(host, "member", "ok-to-stop", host).returncode == 0, f"a yes for host {host}")

    def start_empty(self, host, asked):
        (self.network.folder / "cluster.json").write_text(self.ask(asked, "member", "file"))
        self.network.start(host, "--join")

    def wipe(self, host):
        self.network.kill(host)
        shutil.rmtree(self.network.folder / str(host))
        self.start_empty(host, self.other(host))

    def remove(self, host, is_cut_off=False):
        asked, new = self.other(host), self.next_host
        self.next_host += 1
        until(lambda: self.run(asked, "host", "add", "--address", namespaces.address(new)).returncode == 0, "a new host")
        self.start_empty(new, asked)
        until(lambda: f"host {new} at {namespaces.address(new)} runs" in self.run(asked, "host", "list").stdout, "its start")
        if is_cut_off:
            self.ask(host, "member", "hand-over", "--to", self.member_number(host), "--shard", 0)
            rule = "table ip f { chain in { type filter hook input priority 0; udp dport 7417-7431 drop; }; }"
            subprocess.run(["ip", "netns", "exec", self.network.namespaces[host], "nft", rule], check=True)
            until(lambda: "does not answer" in self.run(asked, "host", "list").stdout, "its silence")
        self.ask(asked, "host", "remove", host)
        self.network.kill(host)

    def cut_off(self, host):
        """Removes the sequencer's host while a firewall drops its gossip."""
        self.remove(host, is_cut_off=True)

    def status(self, host, *options):
        return subprocess.run([namespaces.TRIREME, "status", self.network.folder / str(host), *options], capture_output=True, text=True).stdout

    def holds_upgrades(self, host):
        return "holds upgrades" in self.status(host, "--shard", "0")

    def member_number(self, host):
        return json.loads(self.status(host, "--json"))["shards"][0]["replica"]


def settings(network):
    return trireme.Settings([f"{namespaces.address(host)}:7000" for host in network.hosts], by_key=True)


def found(network):
    network.build(PORTS, "10")
    network.write_file({
        "pollMicroseconds": 0, "log": {"segmentMebibytes": 2, "segments": 12}, "timeouts": {"suspicionMinMilliseconds": 200},
        "members": [{"id": host, "address": namespaces.address(host), "respPort": 6379, "clientPort": 7000} for host in range(FOUNDERS)],
        "shards": [{"id": 0, "members": list(range(FOUNDERS)), "ranges": [0, 16383]}]})
    for host in range(FOUNDERS):
        network.start(host, "--format")
    network.await_hosts()
    network.enter(PORTS - 1)
    # Without a hold, the replicas keep no commands.
    trireme.Hold(settings(network), "audit", bound_bytes=64 << 20, feed=trireme.Feed.COMMANDS).keep()
    for name in LEASES:
        until(lambda: register(0, name, "-", name)[1:2] == [name], "a new register")


def check_consumer(network, keys):
    missing = set(keys)
    with trireme.Client(settings(network)) as client, client.subscribe(trireme.Start.OLDEST_KEPT, feed=trireme.Feed.COMMANDS) as commands:
        while missing and (entry := commands.get(20)):
            missing = {key for key in missing if key.encode() not in entry.value}
    if missing:
        raise RuntimeError(f"the consumer lacks {len(missing)} of {len(keys)} commands")


def work(operator):
    network = operator.network
    found(network)
    operator.ask(operator.draw.randrange(FOUNDERS), "upgrade", "hold")
    load = Load(network, operator.draw.random())
    load.start()
    # First each founder gets an empty disk, and then each gives way to another host.
    removals = operator.draw.sample([operator.remove, operator.remove, operator.cut_off], FOUNDERS)
    for ways in [operator.wipe] * FOUNDERS, removals:
        for host, way in zip(operator.draw.sample(range(FOUNDERS), FOUNDERS), ways):
            operator.history.append(f"{way.__name__} host {host}")
            operator.await_verdict(host)
            way(host)
    load.stop.set()
    load.join()

    host = operator.other(None)
    if lost := [name for name in LEASES if register(host, name)[1:2] != [name]]:
        raise RuntimeError(f"{len(lost)} registers are lost")
    if len(load.keys) < 10 or load.tokens != sorted(set(load.tokens)):
        raise RuntimeError(f"the tokens are too few, or do not rise: {load.tokens}")
    if not all(map(operator.holds_upgrades, network.hosts)) or "upgrades are held" not in operator.run(host, "shard", "add").stderr:
        raise RuntimeError("the hold of upgrades is lost")
    operator.ask(host, "upgrade", "release")
    until(lambda: not any(map(operator.holds_upgrades, network.hosts)), "the release")
    operator.ask(host, "shard", "add")
    operator.ask(host, "shard", "move", "--ranges", "8192-16383", "--to", 1)
    # The tag is in range 12182.
    until(lambda: write(host, "{foo}late", port=6380), "a write in the new shard")
    check_consumer(network, load.keys + ["{foo}late"])
    print(f"chaos: {len(operator.history)} hosts replaced under {len(load.tokens)} tokens; the registers, the hold and the held version are kept")


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seed", type=int, default=random.randrange(1 << 31), help="draws the order and the ways")
    options = parser.parse_args([word for word in sys.argv[1:] if word != "--kept"])
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    with tempfile.TemporaryDirectory(prefix="trireme-chaos-", dir="/var/tmp") as folder:
        operator = Operator(namespaces.Network(pathlib.Path(folder)), options.seed)
        try:
            work(operator)
            return 0
        except (RuntimeError, subprocess.TimeoutExpired, trireme.Error) as failure:
            operator.network.show_logs()
            print(*operator.history, f"chaos: FAILED: {failure}", sep="\n")
            print(f'chaos: again: make chaos ARGS="--kept --seed {options.seed}"')
            return 1
        finally:
            operator.network.remove()


sys.exit(main())
