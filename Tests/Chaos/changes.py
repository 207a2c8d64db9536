#!/usr/bin/env python3
"""Planned changes of shards and hosts under redis-py and valkey-py, with cancels and kills that a seed draws. Needs root and both libraries.

    make chaos ARGS="--changes --seconds 120 --seed S"

Clients count, also in pipelines and across shards, and new ones start at any host's respPort. An error or a wrong count fails the run,
unless a host was down by a kill during that call. Every change has to end, and a move that exits with 0 has to have moved its ranges.
In the end, a host is removed while both libraries scan through it.
"""

import argparse
import itertools
import logging
import pathlib
import random
import re
import signal
import subprocess
import sys
import tempfile
import threading
import time

import redis
import valkey

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent.parent / "Benchmarks/network"))
import namespaces  # noqa: E402

HOSTS = 4
LIBRARIES = [(redis.RedisCluster, redis.Redis), (valkey.ValkeyCluster, valkey.Valkey)]
BALLAST = [f"ballast:{number}" for number in range(3000)]


class Client(threading.Thread):
    """It alone writes its keys, so it knows every reply."""

    def __init__(self, way, library, stop, seed):
        super().__init__(name=f"{library[0].__name__}.{way}", daemon=True)
        self.call, self.library, self.stop, self.draw = getattr(self, way), library, stop, random.Random(seed)
        self.cluster, self.node = library[0](**self.any_host()), library[1](**self.any_host())
        self.counts, self.calls, self.errors = {}, 0, []

    def any_host(self):
        return {"host": namespaces.address(self.draw.randrange(HOSTS)), "port": 6379}

    def single(self, keys):
        return [self.cluster.incr(key) for key in keys]

    def pipelined(self, keys):
        return self.count(self.cluster.pipeline(), keys)

    def transaction(self, keys):
        return self.count(self.node.pipeline(transaction=True), keys)

    def watching(self, keys):
        with self.node.pipeline(transaction=True) as pipeline:
            pipeline.watch(*keys)
            time.sleep(0.1)
            pipeline.multi()
            return self.count(pipeline, keys)

    def newcomer(self, keys):
        time.sleep(0.2)
        self.cluster.disconnect_connection_pools()
        self.cluster = self.library[0](**self.any_host())
        return self.single(keys)

    @staticmethod
    def count(pipeline, keys):
        for key in keys:
            pipeline.incr(key)
        return pipeline.execute()

    def run(self):
        while not self.stop.wait(0.01):
            keys, begin = [f"{self.name}:{number}" for number in self.draw.sample(range(30), 3)], time.monotonic()
            before = [self.counts.pop(key, None) for key in keys]
            try:
                replies = self.call(keys)
                self.counts.update(zip(keys, replies))
                assert all(old in (None, new - 1) for old, new in zip(before, replies)), f"{keys} went from {before} to {replies}"
                self.calls += 1
            except Exception as error:
                self.errors.append((begin, time.monotonic(), f"{self.name}: {error!r} {error}"))


class Operator:
    def __init__(self, network, seed):
        self.network, self.draw = network, random.Random(seed)
        # When hosts were down, and what was done.
        self.outages, self.history = [], []

    def command(self, *words):
        return self.network.command(self.draw.randrange(HOSTS), *map(str, words))

    def ask(self, *words, allowed=None):
        done = subprocess.run(self.command(*words), capture_output=True, text=True, timeout=120)
        if done.returncode and not (allowed and allowed in done.stderr):
            raise RuntimeError(f"{words} has failed: {done.stderr}")
        return done.stdout

    def owned(self):
        lines = re.findall(r"^shard (\d+).* has (?:no ranges|.*: (.*))$", self.ask("shard", "list"), re.M)
        return {int(shard): {one for first, last in re.findall(r"(\d+)(?:-(\d+))?", spans) for one in range(int(first), int(last or first) + 1)}
                for shard, spans in lines}

    def running(self):
        return re.findall(r"^(\S+): ", self.ask("change", "list"), re.M)

    def change(self):
        shards, host, first = list(self.owned()), self.draw.randrange(HOSTS), self.draw.randrange(12_000)
        target = self.draw.choice(shards)
        move = ["shard", "move", "--ranges", f"{first}-{first + 4000}", "--to", target, "--pace", self.draw.choice(["auto", "full", 1])]
        resize = ["shard", "remove", shards[0]] if len(shards) > 2 else ["shard", "add"]
        words = self.draw.choice([move, ["shard", "balance"], resize, resize, ["host", "drain", host], ["host", "drain", host]])
        ending = self.draw.choice(["finished", "finished", "finished", "cancelled", "interrupted", "command killed", "host killed"])
        self.history.append(f"{' '.join(map(str, words))}: {ending}")
        if ending == "finished":
            self.ask(*words)
            if words is move and not self.owned()[target].issuperset(range(first, first + 4001)):
                raise RuntimeError("a move has exited with 0, and its ranges are elsewhere")
        else:
            self.disturb(words, ending)
        self.await_changes()
        self.ask("host", "drain", host, "--cancel")

    def disturb(self, words, ending):
        process = subprocess.Popen(self.command(*words), stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        time.sleep(self.draw.uniform(0.2, 2))
        if ending == "cancelled":
            for name in self.running():
                self.ask("change", "cancel", name, allowed="remove" if name.startswith("remove") else "no running change")
        elif ending == "host killed":
            victim, begin = self.draw.randrange(HOSTS), time.monotonic()
            self.network.kill(victim)
            time.sleep(self.draw.uniform(0.3, 3))
            self.network.start(victim)
            self.network.await_hosts()
            # The transactions that it has left hold their locks for up to three seconds.
            time.sleep(3)
            self.outages.append((begin, time.monotonic()))
        else:
            process.send_signal(signal.SIGINT if ending == "interrupted" else signal.SIGKILL)
        process.wait(120)

    def await_changes(self):
        end = time.monotonic() + 120
        while self.running():
            if time.monotonic() > end:
                raise RuntimeError(f"a change does not end: {self.ask('change', 'list')}")
            time.sleep(0.3)


def found(network):
    network.build(HOSTS + 1, "0.05")
    network.write_file({
        "pollMicroseconds": 0, "log": {"segmentMebibytes": 2, "segments": 12},
        "members": [{"id": host, "address": namespaces.address(host), "respPort": 6379} for host in range(HOSTS)],
        "shards": [{"id": 0, "members": [0, 1, 2], "ranges": [0, 8191]}, {"id": 1, "members": [1, 2, 3], "ranges": [8192, 16383]}]})
    for host in range(HOSTS):
        network.start(host, "--format")
    network.await_hosts()
    network.enter(HOSTS)
    redis.RedisCluster(host=namespaces.address(0)).mset_nonatomic({key: key * 100 for key in BALLAST})


def remove_host_under_scans(operator):
    """A library sends all pages of a SCAN to one node. These scans begin before the removal, and end after it."""
    operator.ask("shard", "add", "--hosts", "0,1,2")
    for shard in sorted(operator.owned())[:-1]:
        operator.ask("shard", "remove", shard)
    nodes = redis.RedisCluster(host=namespaces.address(0)).execute_command("CLUSTER NODES")
    port = next(int(name.split(":")[1]) for name, node in nodes.items() if node["slots"])
    scans = [library(host=namespaces.address(0), port=port).scan_iter(match="ballast:*", count=10) for _, library in LIBRARIES]
    found = [{next(scan)} for scan in scans]
    removal = subprocess.Popen(operator.network.command(1, "host", "remove", "0"), stdout=subprocess.DEVNULL)
    while removal.poll() is None:
        time.sleep(5)
        for keys, scan in zip(found, scans):
            keys.update(itertools.islice(scan, 20))
    if removal.returncode or any(keys.union(scan) != {key.encode() for key in BALLAST} for keys, scan in zip(found, scans)):
        raise RuntimeError("the removal of a host has failed, or a SCAN has missed keys")


def work(operator, options):
    found(operator.network)
    stop, end = threading.Event(), time.monotonic() + options.seconds
    clients = [Client(way, library, stop, operator.draw.random()) for way in ("single", "pipelined", "transaction", "watching", "newcomer") for library in LIBRARIES]
    for client in clients:
        client.start()
    while not stop.is_set():
        operator.change()
        if time.monotonic() > end:
            stop.set()
            for client in clients:
                client.join(30)
        errors = [error for client in clients for error in client.errors]
        if unexplained := [text for begin, last, text in errors if not any(begin < up and last > down for down, up in operator.outages)]:
            raise RuntimeError(f"{len(unexplained)} errors without a fault: {sorted(set(unexplained))[:5]}")
    if stuck := [client.name for client in clients if client.is_alive() or client.calls < 10]:
        raise RuntimeError(f"these clients hang, or have done too little: {stuck}")
    if clients[0].cluster.mget_nonatomic(BALLAST) != [key.encode() * 100 for key in BALLAST]:
        raise RuntimeError("keys that nobody has changed are lost")
    remove_host_under_scans(operator)
    print(f"chaos: {len(operator.history)} changes under {sum(client.calls for client in clients)} calls; "
          f"all {len(errors)} errors came during the {len(operator.outages)} kills of hosts")


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seconds", type=float, default=120, help="how long changes go on (120)")
    parser.add_argument("--seed", type=int, default=random.randrange(1 << 31), help="draws the changes")
    options = parser.parse_args([word for word in sys.argv[1:] if word != "--changes"])
    logging.disable()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    with tempfile.TemporaryDirectory(prefix="trireme-chaos-", dir="/var/tmp") as folder:
        operator = Operator(namespaces.Network(pathlib.Path(folder)), options.seed)
        try:
            work(operator, options)
            return 0
        except (RuntimeError, subprocess.TimeoutExpired) as failure:
            operator.network.show_logs()
            print(*operator.history, f"chaos: FAILED: {failure}", sep="\n")
            print(f'chaos: again: make chaos ARGS="--changes --seconds {options.seconds:g} --seed {options.seed}"')
            return 1
        finally:
            operator.network.remove()


sys.exit(main())
