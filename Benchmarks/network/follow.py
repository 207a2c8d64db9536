#!/usr/bin/env python3
"""What ranges that follow their users gain in three sites, beside one shard over all sites. Needs root.

Each site has two hosts and some Redis clients. Each key gets 90 % of its commands from one site. Every shard has a member on every host.
The one shard decides with a majority. Each of the three shards decides with the hosts of one site.
"""

import argparse
import concurrent.futures
import pathlib
import random
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from typing import Any

import namespaces
import resp

SITES = ["virginia", "california", "ireland"]
ROUND_TRIPS = [[0.1, 72, 80], [72, 0.1, 153], [80, 153, 0.1]]
HOSTS_OF_SITE = 2
HOSTS = 3 * HOSTS_OF_SITE
KEYS_OF_SITE = 3
CLIENTS_OF_SITE = 4
WINDOW_SECONDS = 20


def site_of(port: int) -> int:
    return port // HOSTS_OF_SITE if port < HOSTS else port - HOSTS


def settings(follows: bool) -> dict[str, Any]:
    hosts = list(range(HOSTS))
    members = [{"id": host, "address": namespaces.address(host), "site": SITES[site_of(host)], "respPort": 6379} for host in hosts]
    common: dict[str, Any] = {"members": members, "durability": "memory"}
    if not follows:
        return common | {"shards": [{"id": 0, "members": hosts, "ranges": [0, 16383], "sequencer": SITES[0]}]}
    quorums = {"classic": {"atLeast": 1, "of": [{"atLeast": 2, "of": [host for host in hosts if site_of(host) == site]} for site in range(3)]}}
    shards = [{"id": site, "members": hosts, "ranges": [] if site else [0, 16383], "sequencer": SITES[site], "quorums": quorums}
              for site in range(3)]
    return common | {"shards": shards, "rangesFollowSeconds": WINDOW_SECONDS}


def use(network: namespaces.Network, site: int, seed: int, seconds: float) -> list[float]:
    """Writes five times a second, and returns the latencies in milliseconds."""
    network.enter(HOSTS + site)
    router, draw, latencies = resp.Router((namespaces.address(HOSTS_OF_SITE * site), 6379)), random.Random(seed), []
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        home = site if draw.random() < 0.9 else (site + draw.randint(1, 2)) % 3
        begin = time.monotonic()
        router.insist("INCR", f"{SITES[home]}:{draw.randrange(KEYS_OF_SITE)}")
        latencies.append((time.monotonic() - begin) * 1000)
        time.sleep(max(0, begin + draw.uniform(0.1, 0.3) - time.monotonic()))
    return latencies


def load(network: namespaces.Network, seconds: float) -> list[list[float]]:
    with concurrent.futures.ThreadPoolExecutor(3 * CLIENTS_OF_SITE) as pool:
        runs = [[pool.submit(use, network, site, random.randrange(1 << 30), seconds) for _ in range(CLIENTS_OF_SITE)] for site in range(3)]
        return [[latency for run in of_site for latency in run.result()] for of_site in runs]


def ranges(network: namespaces.Network) -> str:
    """Without the sizes, which change with every write."""
    listed = subprocess.run(network.command(0, "shard", "list"), capture_output=True, text=True, check=True).stdout
    return "\n".join(line for line in listed.splitlines() if "size:" not in line)


def measure(follows: bool, seconds: float) -> float:
    with tempfile.TemporaryDirectory(prefix="trireme-follow-", dir="/var/tmp") as folder:
        network = namespaces.Network(pathlib.Path(folder))
        try:
            ports = range(HOSTS + 3)
            network.build(len(ports), ";".join(",".join(str(ROUND_TRIPS[site_of(a)][site_of(b)] / 2) for b in ports) for a in ports))
            network.write_file(settings(follows))
            for host in range(HOSTS):
                network.start(host, "--format")
            network.await_hosts()
            load(network, 2.5 * WINDOW_SECONDS if follows else 10)
            before = ranges(network)
            by_site = load(network, seconds)
            moves = "no" if ranges(network) == before else "yes"
        except (RuntimeError, OSError, resp.Refusal, subprocess.CalledProcessError):
            network.show_logs()
            raise
        finally:
            network.remove()
    every = sorted(latency for of_site in by_site for latency in of_site)
    cells = [f"{statistics.median(latencies):.1f}" for latencies in [*by_site, every]] + [f"{every[len(every) * 99 // 100]:.0f}", moves]
    print(f"| {'three shards, ranges follow' if follows else 'one shard'} | {' | '.join(cells)} |", flush=True)
    return statistics.median(every)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seconds", type=float, default=20, help="of each measurement, after the ranges have moved (20)")
    options = parser.parse_args()
    if not namespaces.is_possible():
        print("follow: it needs root and /dev/net/tun", file=sys.stderr)
        return 2
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    print(f"| median of a write, ms | {' | '.join(SITES)} | all | p99 of all | ranges moved meanwhile |\n" + "| --- " * 7 + "|")
    one, three = measure(False, options.seconds), measure(True, options.seconds)
    print(f"\nThe median is {three / one:.3f} of that with one shard; the goal is 0.2 at most.")
    return 0


sys.exit(main())
