#!/usr/bin/env python3
"""Stores what today's program writes, in the form that Data/check.sh opens. It needs a network namespace.

    Tests/Compatibility/run archives FOLDER RELEASE     writes RELEASE-plain, -shards, -backup and -backup-shards
"""
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

import local_cluster as cluster
from local_cluster import trireme

sys.path.insert(0, str(cluster.ROOT / "Benchmarks/network"))
import resp  # noqa: E402

Command = list[resp.Word]
# In the year 2200.
DEADLINE_MILLISECONDS = 7_258_118_400_000
# It moves from shard 0 to shard 1.
MOVED = "{moved}"


def bulk(value: bytes) -> bytes:
    return b"$%d\r\n%s\r\n" % (len(value), value)


def encoded(command: Command) -> bytes:
    return b"*%d\r\n" % len(command) + b"".join(bulk(word if isinstance(word, bytes) else str(word).encode()) for word in command)


def write_keys(store: resp.Router, part: str) -> list[tuple[Command, bytes]]:
    """Returns questions with their answers, which come from what was written and not from the program."""
    values = {f"{part}:{number}": bytes(range(number % 256)) + b"\r\n" * (number % 3) for number in range(1000)}
    values |= {f"{part}:large": bytes(range(256)) * 5000, f"{MOVED}{part}": b"moved"}
    for key, value in values.items():
        store.insist("SET", key, value)
    for number in range(300):
        store.insist("HSET", f"{part}:hash", number, f"field {number}")
        store.insist("INCRBY", f"{part}:counter", -number)
    store.insist("SET", f"{part}:lease", "held", "PXAT", DEADLINE_MILLISECONDS)
    store.insist("DEL", f"{part}:7")
    store.insist("HDEL", f"{part}:hash", 7)
    checks: list[tuple[Command, bytes]] = [(["GET", key], b"$-1\r\n" if key == f"{part}:7" else bulk(value)) for key, value in values.items()]
    return checks + [
        (["HGET", f"{part}:hash", 299], bulk(b"field 299")), (["HLEN", f"{part}:hash"], b":299\r\n"),
        (["GET", f"{part}:counter"], bulk(b"%d" % -sum(range(300)))), (["PEXPIRETIME", f"{part}:lease"], b":%d\r\n" % DEADLINE_MILLISECONDS),
        (["SET", f"{part}:probe", "written"], b"+OK\r\n")]


def write_questions(folder: Path, checks: list[tuple[Command, bytes]], has_shards: bool,
                    hosts_of_shards: tuple[range, range] = (cluster.HOSTS, cluster.HOSTS)) -> None:
    def shard_of(key: resp.Word) -> int:
        place = resp.range_of(str(key))
        return int(has_shards and (place >= 8192 or place == resp.range_of(MOVED)))

    nodes = []
    for shard, suffix in enumerate(["", ".1"] if has_shards else [""]):
        own = [(question, answer) for question, answer in checks if shard_of(question[1]) == shard]
        (folder / f"questions{suffix}").write_bytes(b"".join(encoded(question) for question, _ in own))
        (folder / f"answers{suffix}").write_bytes(b"".join(answer for _, answer in own))
        nodes += [f"{host}{f'/shard-{shard}' * has_shards} {cluster.resp_port(host, shard)} {suffix}\n" for host in hosts_of_shards[shard]]
    (folder / "nodes").write_text("".join(nodes))


def write_restored_file(folder: Path, has_shards: bool) -> None:
    """A restore refuses a made-up clusterID, and names one that belongs to the backup."""
    cluster.write_cluster_file(folder, has_shards)
    with tempfile.TemporaryDirectory() as unused:
        words: list[str | Path] = ["restore", folder / "backup", "--config", folder / "cluster.json", "--replica", "0", "--data", f"{unused}/0"]
        refusal = subprocess.run([cluster.PROGRAM, *words], capture_output=True, text=True).stderr
    cluster.write_cluster_file(folder, has_shards, re.findall(r'"clusterID": "(\w+)"', refusal)[0])


def write(directories: Path, backup: Path, has_shards: bool) -> None:
    """Half of the keys are in a snapshot, and half in the log behind it."""
    backup.mkdir()
    with cluster.running(directories, has_shards):
        store = resp.Router(("127.0.0.1", cluster.resp_port(0)))
        checks = write_keys(store, "snapshot")
        trireme("backup", backup / "backup", "--data", directories / "0")
        write_restored_file(backup, has_shards)
        backed_up = list(checks)
        if has_shards:
            trireme("shard", "move", "--ranges", resp.range_of(MOVED), "--to", 1, "--data", directories / "0")
        checks += write_keys(store, "log")
    write_questions(directories, checks, has_shards)
    # The backup is from before the move.
    write_questions(backup, [check for check in backed_up if MOVED not in str(check[0][1])], has_shards)


def pack(directory: Path, folder: Path) -> None:
    """Replaces the directory by an archive of the same name in `folder`."""
    subprocess.run(["tar", "--warning=no-file-ignored", "-C", directory.parent, "-I", "zstd -19 --long=27",
                    "-cf", folder / f"{directory.name}.tar.zst", directory.name], check=True)
    shutil.rmtree(directory)


def main() -> None:
    folder, release = Path(sys.argv[1]), sys.argv[2]
    assert resp.range_of(MOVED) < 8192
    with tempfile.TemporaryDirectory() as work:
        for has_shards, kinds in ((False, ("plain", "backup")), (True, ("shards", "backup-shards"))):
            names = [f"{release}-{kind}" for kind in kinds]
            write(Path(work, names[0]), Path(work, names[1]), has_shards)
            for name in names:
                pack(Path(work, name), folder)


if __name__ == "__main__":
    main()
