"""Replaces both shards of Tests/EndToEnd/TypedService under clients and a subscription: changing_shards.py ADDRESS TRIREME DIRECTORY."""
import concurrent.futures
import subprocess
import sys

import trireme
from trireme._schema import Role, Schema

KEYS = [f"k{number}" for number in range(40)]


def change() -> None:
    for words in ("shard add --hosts 0,1", "shard remove 0", "shard remove 1", "host drain 0"):
        subprocess.run([sys.argv[2], *words.split(), "--data", sys.argv[3]], check=True, stdout=subprocess.DEVNULL)


def add(service: trireme.Service, total: int) -> None:
    replies = service.submit_many([{"add": {"key": key, "amount": 1}} for key in KEYS], keys=KEYS, timeout=60)
    assert [reply.value["total"] for reply in replies] == [total] * len(KEYS)
    assert sorted((event.value["key"], event.value["total"]) for _, event in zip(KEYS, events)) == sorted((key, total) for key in KEYS)


settings = trireme.Settings(sys.argv[1], by_key=True, connect_timeout=60)
with trireme.Service(settings) as busy, trireme.Service(settings) as idle, trireme.Service(settings) as consumer:
    events, count = iter(consumer.subscribe(trireme.Start.FIRST)), 1
    add(idle, count)
    # This one has no schema, and is idle too.
    raw, schema = trireme.Client(settings), Schema(settings)
    nothing_added = [schema.encode(Role.COMMAND, {"add": {"key": key, "amount": 0}}) for key in KEYS]
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        changes = pool.submit(change)
        while not changes.done():
            count += 1
            add(busy, count)
        changes.result()
    add(idle, count + 1)
    with raw:
        assert [schema.decode(Role.REPLY, reply.value)["total"] for reply in raw.submit_many(nothing_added, keys=KEYS, timeout=60)] == [count + 1] * len(KEYS)
