"""Real processes on fixed ports of the loopback interface. Run it in a network namespace of its own."""

import contextlib
import json
import secrets
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
PROGRAM = ROOT / ".build/release/trireme"
HOSTS = range(3)
ADMIN_PORT = 7101
READY_SECONDS = 90


def resp_port(host: int, shard: int = 0) -> int:
    return 6401 + 10 * host + shard


def trireme(*words: str | float | Path) -> str:
    done = subprocess.run([PROGRAM, *map(str, words)], capture_output=True, text=True, timeout=300)
    if done.returncode != 0:
        sys.exit(f"trireme {' '.join(map(str, words))} failed: {done.stdout}{done.stderr}")
    return done.stdout


def write_cluster_file(folder: Path, has_shards: bool, cluster_id: str | None = None) -> None:
    """By default with a new id. Its two shards, if any, have half of the ranges each."""
    members = [{"id": host, "address": "127.0.0.1", "respPort": resp_port(host), "adminAddress": f"127.0.0.1:{ADMIN_PORT + host}"} for host in HOSTS]
    shards = [{"id": shard, "members": list(HOSTS), "ranges": [8192 * shard, 8192 * shard + 8191]} for shard in (0, 1)]
    (folder / "cluster.json").write_text(json.dumps({
        "clusterID": cluster_id or secrets.token_hex(16), "interface": "lo", "members": members, "log": {"segmentMebibytes": 1, "segments": 32},
        "refuseAfterMilliseconds": 0, **({"shards": shards} if has_shards else {})}, indent=1))


def is_ready(folder: Path, host: int) -> bool:
    return subprocess.run([PROGRAM, "status", "--ready", folder / str(host)], capture_output=True).returncode == 0


@contextlib.contextmanager
def running(folder: Path, has_shards: bool) -> Iterator[None]:
    """A new cluster in folder/0, folder/1 and folder/2. It ends by kill -9."""
    folder.mkdir()
    write_cluster_file(folder, has_shards)
    with founded(folder, HOSTS, is_ready):
        yield


@contextlib.contextmanager
def founded(folder: Path, ids: range, serves: Callable[[Path, int], bool]) -> Iterator[None]:
    """Starts the hosts of folder/cluster.json for the first time, and waits until each of them serves. They end by kill -9."""
    log = folder.with_name(f"{folder.name}.log")
    with log.open("w") as output:
        hosts = [subprocess.Popen([PROGRAM, "serve", "--config", folder / "cluster.json", "--replica", str(host), "--data", folder / str(host), "--format"],
                                  stdout=output, stderr=output) for host in ids]
    try:
        deadline = time.monotonic() + READY_SECONDS
        while not all(serves(folder, host) for host in ids):
            if time.monotonic() > deadline or any(host.poll() is not None for host in hosts):
                sys.exit(f"the cluster does not get ready:\n{log.read_text()}")
            time.sleep(0.1)
        yield
    finally:
        for host in hosts:
            host.kill()
        for host in hosts:
            host.wait()
