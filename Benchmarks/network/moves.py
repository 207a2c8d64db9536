#!/usr/bin/env python3
"""What a move of 1 MiB costs the writers of a durable local cluster with two shards, and what a key-value transaction takes.

One range has 10,000 keys with 100 bytes each. It goes back and forth. One client writes to it, and one to another range of each shard.
"""

import argparse
import concurrent.futures
import json
import pathlib
import signal
import statistics
import subprocess
import sys
import tempfile
import time

import namespaces
import resp

MOVING, STAYING = "{b}", ["c", "a"]


def write(node: resp.Address, key: str, end: float) -> list[tuple[float, float]]:
    """When each write began and when it was acknowledged, with all its attempts."""
    router, times = resp.Router(node), []
    while (begin := time.monotonic()) < end:
        router.insist("INCR", key)
        times.append((begin, time.monotonic()))
        time.sleep(0.001)
    return times


def fill(node: resp.Address, others: int) -> None:
    connection = resp.Connection(node, 60)
    own = (key for key in map("key:{}".format, range(4 * others + 1)) if resp.range_of(key) < 8192 and resp.range_of(key) != resp.range_of(MOVING))
    keys = [f"{MOVING}{number}" for number in range(10_000)] + [key for _, key in zip(range(others), own)]
    for first in range(0, len(keys), 400):
        connection.ask("MSET", *(word for key in keys[first:first + 400] for word in (key, "v" * 100)))


def spread(values: list[float]) -> str:
    return f"{statistics.median(values):.2f} ({min(values):.2f} to {max(values):.2f})"


def longest(times: list[tuple[float, float]], spans: list[tuple[float, float]]) -> list[float]:
    return [1000 * max(end - begin for begin, end in times if begin < last and end > first) for first, last in spans]


def measure_moves(node: resp.Address, data: pathlib.Path, rounds: int) -> None:
    end = time.monotonic() + 3 * rounds + 2
    moves: list[tuple[float, float]] = []
    rests = []
    with concurrent.futures.ProcessPoolExecutor(3) as pool:
        writers = [pool.submit(write, node, key, end) for key in [MOVING, *STAYING]]
        time.sleep(1)
        while len(moves) < rounds and (begin := time.monotonic()) < end - 3:
            subprocess.run([namespaces.TRIREME, "shard", "move", "--ranges", str(resp.range_of(MOVING)), "--to", str(1 - len(moves) % 2),
                            "--data", data], check=True, capture_output=True)
            took = time.monotonic() - begin
            moves.append((begin, begin + took))
            rests.append((begin + took + 0.2, begin + 2 * took + 0.2))
            time.sleep(took + 0.4)
        moving, *staying = [writer.result() for writer in writers]
    print(f"| the longest write to the range that moves, ms | {spread(longest(moving, moves))} |")
    print(f"| the longest write to another range meanwhile, ms | {spread(longest(staying[0] + staying[1], moves))} |")
    print(f"| the same for as long without a move, ms | {spread(longest(staying[0] + staying[1], rests))} |")


def measure_transactions(node: resp.Address, rounds: int, where: str) -> None:
    connection, ratios = resp.Connection(node), []

    def seconds(*command: resp.Word) -> float:
        begin = time.monotonic()
        connection.ask(*command)
        return time.monotonic() - begin

    for _ in range(rounds):
        pairs = [(seconds("SET", STAYING[0], 1), seconds("MSET", STAYING[0], 1, STAYING[1], 1)) for _ in range(100)]
        ratios.append(statistics.median(two for _, two in pairs) / statistics.median(one for one, _ in pairs))
    print(f"| MSET over two shards, in SETs, {where} | {spread(ratios)} |")


def measure_transactions_apart(folder: pathlib.Path, rounds: int) -> None:
    """Here the network takes the time. On loopback the six replicas wait for each other's cores and for one disk."""
    network = namespaces.Network(folder)
    try:
        network.build(3, "2.5")
        network.write_file({
            "durability": "memory",
            "members": [{"id": host, "address": namespaces.address(host), "respPort": 6379, "site": f"site-{host}"} for host in range(3)],
            "shards": [{"id": shard, "members": [0, 1, 2], "ranges": [8192 * shard, 8192 * shard + 8191], "sequencer": "site-0"} for shard in range(2)]})
        for host in range(3):
            network.start(host, "--format")
        network.await_hosts()
        time.sleep(15)
        with concurrent.futures.ThreadPoolExecutor(1, initializer=network.enter, initargs=(0,)) as pool:
            pool.submit(measure_transactions, (namespaces.address(0), 6379), rounds, "in memory with round trips of 5 ms").result()
    finally:
        network.remove()


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=10, help="moves (10)")
    parser.add_argument("--keys", type=int, default=500_000, help="other keys in the first shard (500000)")
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    with tempfile.TemporaryDirectory(prefix="trireme-moves-", dir="/var/tmp") as folder:
        data = pathlib.Path(folder) / "cluster"
        with subprocess.Popen([namespaces.TRIREME, "cluster", "--shards", "2", "--data", data], stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True) as cluster:
            try:
                if not any("redis-cli -c" in line for line in cluster.stdout or []):
                    print("moves: trireme cluster does not start", file=sys.stderr)
                    return 1
                node = ("127.0.0.1", json.loads((data / "cluster.json").read_text())["members"][0]["respPort"])
                fill(node, options.keys)
                print("| figure | median (range) |\n| --- | --- |")
                measure_moves(node, data / "0", options.rounds)
                measure_transactions(node, options.rounds, "durable on loopback")
            finally:
                cluster.terminate()
        if namespaces.is_possible():
            measure_transactions_apart(pathlib.Path(folder), options.rounds)
    return 0


if __name__ == "__main__":
    sys.exit(main())
