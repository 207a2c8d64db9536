#!/usr/bin/env python3
"""Fails when a name that a release's user docs show is gone: a command, flag, setting, counter, metric, route or key of JSON. It needs a network namespace.

    Tests/Compatibility/run names              checks names.txt
    Tests/Compatibility/run names --record     then replaces it by the names that today's docs show
"""
import json
import re
import sys
import tempfile
import time
import urllib.error
import urllib.request
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import local_cluster as cluster
import promise
from local_cluster import trireme

sys.path.insert(0, str(cluster.ROOT / "Benchmarks/network"))
import resp  # noqa: E402

RECORD = Path(__file__).with_name("names.txt")
# Some names appear only when the members have heard each other.
SETTLE_SECONDS = 20


def command_names(command: dict[str, Any], path: str = "") -> Iterator[str]:
    """From the description that the argument parser gives of itself. `path` has the words after `trireme`."""
    yield f"command\t{path}"
    for argument in command.get("arguments", []):
        for name in argument.get("names", []):
            flag = ("--" if name["kind"] == "long" else "-") + name["name"]
            yield from (f"flag\t{path} {flag}{value}" for value in ["", *(f"={value}" for value in argument.get("allValues", []))])
    for child in command.get("subcommands", []):
        for word in [child["commandName"], *child.get("aliases", [])]:
            yield from command_names(child, f"{path} {word}".strip())


def command_line() -> Iterator[str]:
    # The last two run another program.
    for word in ("", "simulate", "explore"):
        yield from command_names(json.loads(trireme(*word.split(), "--experimental-dump-help"))["command"], word)


def settings() -> Iterator[str]:
    """From the table by which the parser accepts a setting. An optional one must also stay optional."""
    table = next(cluster.ROOT.glob("Sources/**/ClusterSchema.swift")).read_text()
    for path, kind, is_required in re.findall(r'\("([\w.*]+)", \.(\w+), (true|false)\)', table):
        yield f"setting\t{path} {kind}"
        if is_required == "false":
            yield f"optional\t{path}"


def keys(kind: str, value: Any, path: str = "") -> Iterator[str]:
    if path:
        yield f"{kind}\t{path}"
    children = value.items() if isinstance(value, dict) else [("[]", each) for each in value] if isinstance(value, list) else []
    for name, child in children:
        yield from keys(kind, child, f"{path}.{name}".lstrip("."))


def get(path: str) -> tuple[int, str, str]:
    """The status, the type and the body."""
    try:
        reply = urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://127.0.0.1:{cluster.ADMIN_PORT}{path}", timeout=30)
    except urllib.error.HTTPError as refusal:
        reply = refusal
    with reply:
        return reply.status, reply.headers["Content-Type"], reply.read().decode()


def of_host(folder: Path, prefix: str, released: set[str]) -> Iterator[str]:
    """What any host has, with shards or without. A server cannot list its routes, so add a new one to names.txt by hand."""
    yield from keys(f"{prefix}status", json.loads(trireme("status", "--json", folder / "0")))
    yield from keys(f"{prefix}/status", json.loads(get("/status")[2]))
    for path in re.findall(rf"^{prefix}route\t(\S+)", "\n".join(released), re.M):
        yield "{}route\t{} {} {}".format(prefix, path, *get(path)[:2])
    metrics = get("/metrics")[2]
    for name, kind in re.findall(r"^# TYPE (\S+) (\S+)", metrics, re.M):
        yield f"{prefix}metric\t{name} {kind}"
    for name, labels in re.findall(r"^(\w+?)(?:_bucket)?\{(.*)\}", metrics, re.M):
        yield from (f"{prefix}label\t{name} {label}" for label in re.findall(r'(\w+)="', labels))


def of_replica(folder: Path, released: set[str]) -> Iterator[str]:
    yield from of_host(folder, "", released)
    yield from keys("/cluster", json.loads(get("/cluster")[2]))
    store = resp.Connection(("127.0.0.1", cluster.resp_port(0)))
    # INFO lists no empty database.
    store.ask("SET", "key", "value")
    yield from (f"resp\t{command[0].decode()}" for command in store.ask("COMMAND"))
    yield from (f"info\t{field}" for field in re.findall(r"^(\w+):", store.ask("INFO").decode(), re.M))
    store.close()


def settled(read: Callable[[], Iterator[str]], released: set[str]) -> set[str]:
    deadline, found = time.monotonic() + SETTLE_SECONDS, set(read())
    kinds = {name.partition("\t")[0] for name in found}
    while any(name.partition("\t")[0] in kinds for name in released - found) and time.monotonic() < deadline:
        time.sleep(0.5)
        found.update(read())
    return found


def present(work: Path, released: set[str]) -> set[str]:
    found = {*command_line(), *settings()}
    with cluster.running(work / "plain", has_shards=False):
        found |= settled(lambda: of_replica(work / "plain", released), released)
    with cluster.running(work / "shards", has_shards=True):
        found |= settled(lambda: of_host(work / "shards", "shards ", released), released)
    trireme("bench", "--rate", 1000, "--seconds", 1, "--warmup", 0.2, "--log", 128, "--data", work, "--json", work / "bench.json")
    return found | set(keys("bench", json.loads((work / "bench.json").read_text())))


def documented(names: set[str], words: set[str]) -> set[str]:
    """The names whose every part is among `words`."""
    # The docs write the key `members.[].isHeard` as `member0IsHeard`, and Redis commands in capitals.
    known = {word.lower().removeprefix("member0") for word in words}

    def is_shown(name: str) -> bool:
        kind, _, text = name.removeprefix("shards ").partition("\t")
        # The docs promise a metric for each counter, and Redis's INFO, without spelling them out. Routes are listed by hand.
        if kind in ("metric", "label", "info", "route"):
            return True
        path = text.partition(" ")[0] if kind == "setting" else text
        return known.issuperset(re.findall(r"[\w-]+", path.lower()))

    return set(filter(is_shown, names))


def main() -> int:
    released = set(RECORD.read_text().splitlines())
    with tempfile.TemporaryDirectory() as work:
        found = present(Path(work), released)
    gone = {"the {} `{}` is gone".format(*name.split("\t")) for name in released - found}
    if refused := sorted(gone - promise.accepted_breaks()):
        print(*refused, promise.REMEDY, sep="\n")
        return 1
    if sys.argv[1:] == ["--record"]:
        RECORD.write_text("".join(f"{name}\n" for name in sorted(documented(found, promise.documented_words()))))
    print(f"{len(released & found)} released names are there, with {len(gone)} listed breaks")
    return 0


if __name__ == "__main__":
    sys.exit(main())
