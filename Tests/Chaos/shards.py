#!/usr/bin/env python3
"""Transfers between accounts of three shards on four hosts, under faults that a seed draws. Needs root.

    make chaos ARGS="--shards --seconds 60 --seed S"

Ranges move all the time. Hosts are killed with the transactions and moves that they coordinate, stopped, and cut off. Then everything is
healed: no key may stay locked, the sum must be as it was, each key must be in one shard, and the history must be strictly serializable.
"""

import argparse
import concurrent.futures
import pathlib
import random
import signal
import subprocess
import sys
import tempfile
import threading
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent.parent / "Benchmarks/network"))
import namespaces  # noqa: E402
import resp  # noqa: E402
import transfers  # noqa: E402

HOSTS = 4
SHARDS = [[0, 1, 2], [1, 2, 3], [2, 3, 0]]
NODES = [(namespaces.address(host), 6379 + shard) for shard, hosts in enumerate(SHARDS) for host in hosts]
DELAY = 0.05


def found(network: namespaces.Network) -> None:
    network.build(HOSTS + 1, str(DELAY))
    network.write_file({
        "members": [{"id": host, "address": namespaces.address(host), "respPort": 6379, "clientPort": 7000} for host in range(HOSTS)],
        "shards": [{"id": shard, "members": hosts, "ranges": ranges} for shard, (hosts, ranges) in enumerate(zip(SHARDS, [[0, 8191], [8192, 16383], []]))]})
    for host in range(HOSTS):
        network.start(host, "--format")
    network.await_hosts()


def move(network: namespaces.Network, draw: random.Random, stop: threading.Event) -> int:
    """Returns how many moves have finished."""
    count = 0
    while not stop.wait(draw.random() * 0.3):
        ranges = ",".join(str(resp.range_of(account)) for account in draw.sample(transfers.ACCOUNTS, 3))
        command = network.command(draw.randrange(HOSTS), "shard", "move", "--ranges", ranges, "--to", str(draw.randrange(len(SHARDS))))
        try:
            count += b"moved " in subprocess.run(command, capture_output=True, timeout=4).stdout
        except subprocess.TimeoutExpired:
            pass
    return count


def disturb(network: namespaces.Network, draw: random.Random) -> str:
    kind, host, seconds = draw.choice(["killed", "killed", "stopped", "cut off", "deaf", "lossy"]), draw.randrange(HOSTS), draw.uniform(0.3, 3)
    others = [other for other in range(HOSTS) if other != host]
    paths = [(other, host) for other in others] + ([] if kind == "deaf" else [(host, other) for other in others])
    if kind == "killed":
        network.kill(host)
        time.sleep(seconds)
        network.start(host)
    elif kind == "stopped":
        network.hosts[host].send_signal(signal.SIGSTOP)
        time.sleep(seconds)
        network.hosts[host].send_signal(signal.SIGCONT)
    else:
        for loss in [20 if kind == "lossy" else 100, 0]:
            for source, target in paths:
                network.set_path(source, target, loss, DELAY)
            time.sleep(seconds if loss else 0)
    time.sleep(draw.uniform(0.5, 2))
    return kind


def read_all() -> tuple[dict[str, bytes], int]:
    """The accounts, and how many keys the shards have together."""
    end = time.monotonic() + 30
    while True:
        try:
            values = resp.Router(NODES[0]).ask("MGET", *transfers.ACCOUNTS)
            keys = sum(resp.Connection(NODES[3 * shard]).ask("DBSIZE") for shard in range(len(SHARDS)))
            return {account: value or b"" for account, value in zip(transfers.ACCOUNTS, values)}, keys
        except (resp.Refusal, OSError) as error:
            if time.monotonic() > end:
                raise RuntimeError(f"the accounts cannot be read 30 s after everything was healed: {error}") from error
            time.sleep(0.2)


def work(network: namespaces.Network, options: argparse.Namespace) -> None:
    draw, stop, faults = random.Random(options.seed), threading.Event(), []
    found(network)
    clients = [transfers.Client(f"c{number}", NODES, draw.randrange(1 << 30)) for number in range(4)]
    with concurrent.futures.ThreadPoolExecutor(8, initializer=network.enter, initargs=(HOSTS,)) as pool:
        movers = [pool.submit(move, network, random.Random(draw.random()), stop) for _ in range(2)]
        runs = [pool.submit(client.run, stop) for client in clients]
        try:
            end = time.monotonic() + options.seconds
            while time.monotonic() < end:
                faults.append(disturb(network, draw))
            network.await_hosts()
        finally:
            stop.set()
        moves = sum(mover.result() for mover in movers)
        for run in runs:
            run.result()
        # A transaction with an unknown outcome may commit until its deadline, and a move stops when its command is gone.
        time.sleep(7)
        final, keys = pool.submit(read_all).result()
    history = [operation for client in clients for operation in client.history]
    if fault := transfers.fault(history, final):
        raise RuntimeError(fault)
    if keys != sum(map(bool, final.values())):
        raise RuntimeError(f"the shards have {keys} keys, and {sum(map(bool, final.values()))} were written")
    done = [one for one in history if one.written and one.has_effect]
    if not done or not moves:
        raise RuntimeError(f"{len(done)} transfers and {moves} moves have finished, which shows nothing")
    # The check has to notice a read that misses a transfer which had ended.
    stale = transfers.Operation("stale", time.monotonic(), [], time.monotonic(), True, {done[0].written[0]: (0, 0)})
    if not transfers.fault([*history, stale], final):
        raise RuntimeError("the check does not notice a planted read of an old value")
    unknown = sum(1 for one in history if one.written and one.has_effect is None)
    print(f"chaos: {len(done)} transfers, {unknown} with an unknown outcome, and {moves} moves are strictly serializable; hosts were {', '.join(faults)}")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seconds", type=float, default=60, help="how long faults go on (60)")
    parser.add_argument("--seed", type=int, default=random.randrange(1 << 31), help="draws the faults")
    options = parser.parse_args([word for word in sys.argv[1:] if word != "--shards"])
    if not namespaces.is_possible():
        print("chaos: it needs root and /dev/net/tun")
        return 2
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    with tempfile.TemporaryDirectory(prefix="trireme-chaos-", dir="/var/tmp") as folder:
        network = namespaces.Network(pathlib.Path(folder))
        try:
            work(network, options)
            return 0
        except RuntimeError as failure:
            network.show_logs()
            print(f'chaos: FAILED: {failure}\nchaos: again: make chaos ARGS="--shards --seconds {options.seconds:g} --seed {options.seed}"')
            return 1
        finally:
            network.remove()


sys.exit(main())
