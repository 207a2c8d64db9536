"""redis-cluster.py PORT PID: the cluster clients of redis-py and valkey-py, with their defaults. They know the node at PORT, and write
while the process PID, which runs that node, is killed."""

import asyncio
import concurrent.futures
import importlib
import os
import signal
import sys
import threading
import time
from typing import Any

PORT: int = int(sys.argv[1])
PID: int = int(sys.argv[2])
# By name, since the type check runs without them.
redis: Any = importlib.import_module("redis")
redis_asyncio: Any = importlib.import_module("redis.asyncio")
valkey: Any = importlib.import_module("valkey")


def use(client: Any, name: str) -> None:
    keys = [f"{name}:{number}" for number in range(16)]
    for key in keys:
        assert client.set(key, key, ex=1000)
    assert client.mget_nonatomic(keys) == [key.encode() for key in keys]
    assert sorted(client.scan_iter(f"{name}:*")) == sorted(key.encode() for key in keys)
    with client.pipeline() as pipeline:
        for key in keys:
            pipeline.strlen(key)
        assert pipeline.execute() == [len(key) for key in keys]
    assert client.mset({f"{{{name}}}a": 1, f"{{{name}}}b": 2}) and client.rename(f"{{{name}}}a", f"{{{name}}}c")
    assert client.delete(*keys) == len(keys)
    lock = client.lock(f"{name}-lock", timeout=100)
    assert lock.acquire() and lock.extend(10)
    lock.release()
    assert client.cluster_keyslot("foo") == client.keyslot("foo") == 12182
    assert client.cluster_info()["cluster_state"] == "ok"
    assert len(client.cluster_nodes()) == 12 and len(client.cluster_slots()) == len(client.cluster_shards()) == 4
    assert len(client.get_primaries()) == 4 and len(client.cluster_myid(client.get_default_node())) == 40


def use_transactions(client: Any) -> None:
    with client.pipeline(transaction=True) as pipeline:
        pipeline.watch("{foo}n")
        pipeline.multi()
        assert pipeline.incr("{foo}n").incr("{foo}n").execute() == [1, 2]


async def use_asyncio() -> None:
    async with redis_asyncio.RedisCluster(host="127.0.0.1", port=PORT) as client:
        assert await asyncio.gather(*(client.incr(f"async:{number}") for number in range(20))) == [1] * 20


class Writer:
    """Writes one key after another. No call may fail, and every acknowledged key has to stay."""

    def __init__(self, client: Any, name: str) -> None:
        self.client, self.name, self.written = client, name, 0

    def write(self, stop: threading.Event) -> None:
        while not stop.is_set():
            assert self.client.set(f"{self.name}-written:{self.written}", self.written)
            self.written += 1

    def check(self) -> None:
        values = self.client.mget_nonatomic([f"{self.name}-written:{number}" for number in range(self.written)])
        assert values == [str(number).encode() for number in range(self.written)]


def write_through_a_kill(writers: list[Writer]) -> None:
    stop = threading.Event()
    with concurrent.futures.ThreadPoolExecutor(len(writers)) as pool:
        runs = [pool.submit(writer.write, stop) for writer in writers]

        def await_writes() -> None:
            goals = [writer.written + 20 for writer in writers]
            while any(writer.written < goal for writer, goal in zip(writers, goals)) and not any(run.done() for run in runs):
                time.sleep(0.01)

        await_writes()
        os.kill(PID, signal.SIGKILL)
        await_writes()
        stop.set()
        for run in runs:
            run.result()
    for writer in writers:
        writer.check()


def main() -> None:
    clients = {
        "redis": redis.RedisCluster(host="127.0.0.1", port=PORT),
        "redis2": redis.RedisCluster(host="127.0.0.1", port=PORT, protocol=2),
        "valkey": valkey.ValkeyCluster(host="127.0.0.1", port=PORT),
        "valkey3": valkey.ValkeyCluster(host="127.0.0.1", port=PORT, protocol=3),
    }
    print(f"redis-py {redis.__version__} and valkey-py {valkey.__version__}", end="", flush=True)
    for name, client in clients.items():
        use(client, name)
    use_transactions(clients["redis"])
    asyncio.run(use_asyncio())
    print(" use the shards", end="", flush=True)
    write_through_a_kill([Writer(client, name) for name, client in clients.items()])
    print(", and no call fails when a host is killed")


main()
