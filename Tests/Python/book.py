"""book.py ADDRESS...: replicas of Examples/OrderBook take random orders, and must all have the same trades. The last one gets no order."""
import itertools
import random
import struct
import sys

import trireme

draw = random.Random(1)
filled = 0
with trireme.Client(trireme.Settings(sys.argv[1], connect_timeout=60)) as client:
    start = client.read().position
for address in sys.argv[1:-1]:
    with trireme.Client(trireme.Settings(address, connect_timeout=60)) as client:
        orders = [struct.pack("<4Q", draw.randrange(2), draw.randrange(90, 110), draw.randrange(1, 20), 0) for _ in range(2_000)]
        filled += sum(struct.unpack("<3Q", reply.value)[2] for reply in client.submit_many(orders))
assert filled > 0

seen = set()
for address in sys.argv[1:]:
    with trireme.Client(trireme.Settings(address, connect_timeout=60)) as client:
        trades, quantities = itertools.tee(struct.unpack("<4Q", entry.value) for entry in client.subscribe(start))
        count = next(n for n, total in enumerate(itertools.accumulate(trade[3] for trade in quantities), 1) if total >= filled)
        seen.add((client.read().value, tuple(itertools.islice(trades, count))))
assert len(seen) == 1
