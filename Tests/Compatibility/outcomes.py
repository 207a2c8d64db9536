#!/usr/bin/env python3
"""Checks, in a running cluster, how the work has ended that an archive had in flight. Data/check.sh calls it after each start.

    outcomes.py DIRECTORY

The file `outcomes` in DIRECTORY is JSON:
    groups      Each has `reads`, and in `allowed` every list of replies that they may get together. With `owner`, that shard must have the keys.
"""
import json
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "Benchmarks/network"))
import resp  # noqa: E402

SETTLE_SECONDS = 60


class Unsettled(Exception):
    """The cluster may still be finishing the work, so a later look may succeed."""


def counter(program: str | Path, replica: Path, name: str) -> Any:
    """Returns None if the release has no such counter. A replica that has ended leaves its last values."""
    return json.loads(subprocess.run([program, "status", "--json", replica], stdout=subprocess.PIPE, check=True).stdout).get(name)


def eventually(look: Callable[[], Any]) -> Any:
    deadline = time.monotonic() + SETTLE_SECONDS
    while True:
        try:
            return look()
        except Unsettled as reason:
            if time.monotonic() > deadline:
                sys.exit(f"  after {SETTLE_SECONDS} s, {reason}")
            time.sleep(0.2)


def read(command: list[resp.Word], shards: list[list[resp.Connection]]) -> tuple[int, Any]:
    """Returns the one shard that serves the command, and the reply that all its replicas give."""
    served: dict[int, list[Any]] = {}
    # Ranges move only to a higher shard. So if a lower shard serves a key after a higher one did, both own it.
    for shard in reversed(range(len(shards))):
        for replica in shards[shard]:
            reply = replica.pipeline([command])[0]
            if not isinstance(reply, resp.Refusal):
                served.setdefault(shard, []).append(reply.decode() if isinstance(reply, bytes) else reply)
            elif reply.code != "MOVED":
                raise Unsettled(f"{command} gets {reply} in shard {shard}")
    if len(served) > 1:
        sys.exit(f"  two shards serve {command}")
    if not served:
        raise Unsettled(f"no shard serves {command}")
    (owner, replies), = served.items()
    if len(replies) < len(shards[owner]):
        raise Unsettled(f"only some replicas of shard {owner} serve {command}")
    if any(reply != replies[0] for reply in replies):
        sys.exit(f"  the replicas of shard {owner} differ on {command}: {replies!r:.300}")
    return owner, replies[0]


def outcome_of(group: dict[str, Any], shards: list[list[resp.Connection]]) -> int:
    """Returns the place of the group's replies in `allowed`."""
    owners, replies = zip(*(eventually(lambda: read(command, shards)) for command in group["reads"]))
    if list(replies) not in group["allowed"]:
        sys.exit(f"  {group['reads']!r:.300} get replies that no client could have caused: {replies!r:.300}")
    if "owner" in group and set(owners) != {group["owner"]}:
        sys.exit(f"  {group['reads'][0]} is not in shard {group['owner']}, which its former shard had named to a client")
    return int(group["allowed"].index(list(replies)))


def main() -> None:
    directory = Path(sys.argv[1])
    expected = json.loads((directory / "outcomes").read_text())
    nodes = [line.split() for line in (directory / "nodes").read_text().splitlines()]
    shards: dict[str, list[resp.Connection]] = {}
    for replica, port, *_ in nodes:
        shards.setdefault(replica.partition("/")[2], []).append(resp.Connection(("127.0.0.1", int(port)), SETTLE_SECONDS))
    found = [outcome_of(group, list(shards.values())) for group in expected["groups"]]
    # Clients have seen these outcomes now, so a restart must not change them.
    seen = directory / "seen-outcomes"
    if seen.exists() and json.loads(seen.read_text()) != found:
        sys.exit(f"  the outcomes were {seen.read_text()} before the restart, and are {found} now")
    seen.write_text(json.dumps(found))


if __name__ == "__main__":
    main()
