"""redis-moves.py PORT: the cluster clients of redis-py and valkey-py count, with their defaults, while their keys move between shards."""

import importlib
import sys
import time
from typing import Any

# By name, since the type check runs without them.
redis: Any = importlib.import_module("redis")
valkey: Any = importlib.import_module("valkey")

for name, library in [("redis", redis.RedisCluster), ("valkey", valkey.ValkeyCluster)]:
    client = library(host="127.0.0.1", port=int(sys.argv[1]))
    count, end = 0, time.monotonic() + 2
    while time.monotonic() < end:
        count += 1
        for number in range(20):
            assert client.incr(f"{name}:{number}") == count
        pipeline = client.pipeline()
        for number in range(20):
            pipeline.set(f"{{{count % 20}}}last", number)
        pipeline.execute()
        assert client.get(f"{{{count % 20}}}last") == b"19"
