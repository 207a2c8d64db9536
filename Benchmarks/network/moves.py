#!/usr/bin/env python3
"""What moving a large range costs the writers and the memory of two durable shards, and what a key-value transaction takes.

The range goes back and forth. One client writes to it, and one to another range of each shard.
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

import large_moves
import namespaces
import resp

STAYING = ["c", "a"]


def spread(values: list[float]) -> str:
    return f"{statistics.median(values):.2f} ({min(values):.2f} to {max(values):.2f})"


def measure_moves(rounds: int, replicas: int, names: list[str]) -> None:
    print("| range | occupies, MiB | move, s | its longest write, ms | p99 of other ranges, in that without a move | that one, ms "
          "| target's memory, in the range's | source's, MiB more |\n" + "| --- " * 8 + "|")
    for case in [case for case in large_moves.CASES if case.name in names]:
        with tempfile.TemporaryDirectory(prefix="trireme-moves-", dir="/var/tmp") as folder:
            found = large_moves.measure(pathlib.Path(folder), case, rounds, replicas)
        print(f"| {case.name} | {found.range_mebibytes:.0f} | {spread(found.seconds)} | {spread(found.longest_milliseconds)} | {spread(found.p99_ratios)} "
              f"| {spread(found.calm_p99_milliseconds)} | {found.target_ratio:.2f} | {found.source_mebibytes:.0f} |", flush=True)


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
    names = [case.name for case in large_moves.CASES] + ["idle", "transactions"]
    parser.add_argument("--rounds", type=int, default=5, help="of each figure (5)")
    parser.add_argument("--replicas", type=int, default=1, choices=[1, 3], help="of each shard while ranges move (1)")
    parser.add_argument("--only", nargs="+", default=names, choices=names, metavar="PART", help=", ".join(names))
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    if any(case.name in options.only for case in large_moves.CASES):
        measure_moves(options.rounds, options.replicas, options.only)
    for tag in [large_moves.MOVING, ""] if "idle" in options.only else []:
        with tempfile.TemporaryDirectory(prefix="trireme-moves-", dir="/var/tmp") as folder:
            rates = large_moves.measure_idle(pathlib.Path(folder), tag, options.rounds, options.replicas)
        print(f"\n200 MB in {'one range' if tag else '8,192 ranges'} move at {spread(rates)} MB/s without clients", flush=True)
    if "transactions" not in options.only:
        return 0
    with tempfile.TemporaryDirectory(prefix="trireme-moves-", dir="/var/tmp") as folder:
        data = pathlib.Path(folder) / "cluster"
        with subprocess.Popen([namespaces.TRIREME, "cluster", "--shards", "2", "--data", data], stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True) as cluster:
            try:
                if not any("redis-cli -c" in line for line in cluster.stdout or []):
                    print("moves: trireme cluster does not start", file=sys.stderr)
                    return 1
                node = ("127.0.0.1", json.loads((data / "cluster.json").read_text())["members"][0]["respPort"])
                print("\n| figure | median (range) |\n| --- | --- |")
                measure_transactions(node, options.rounds, "durable on loopback")
            finally:
                cluster.terminate()
        if namespaces.is_possible():
            measure_transactions_apart(pathlib.Path(folder), options.rounds)
    return 0


if __name__ == "__main__":
    sys.exit(main())
