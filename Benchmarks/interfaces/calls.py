"""A client's CPU time for each command or event in Python: calls.py ADDRESS"""
import asyncio
import sys
import time
from collections.abc import Callable

import trireme

BOOK: dict[str, dict[str, int]] = {"book": {"account": 7, "amount": 1}}


def measure(row: str, rounds: int, count: int, call: Callable[[], object]) -> None:
    call()
    start: int = time.process_time_ns()
    for _ in range(rounds):
        call()
    print(f"{row}\t{(time.process_time_ns() - start) / rounds / count:.1f}")


async def gather(service: trireme.AsyncService) -> None:
    await asyncio.gather(*(service.submit(BOOK) for _ in range(1_000)))


with trireme.Service(sys.argv[1]) as ledger:
    measure("python:one", 2_000, 1, lambda: ledger.submit(BOOK))
    measure("python:bulk", 20, 1_000, lambda: ledger.submit_many([BOOK] * 1_000))
    ledger.submit({"book": {"account": 0, "amount": -40_000}})
    with ledger.subscribe(trireme.Start.OLDEST_KEPT) as events:
        measure("python:events", 1, 20_000, lambda: [next(events) for _ in range(20_000)])
loop: asyncio.AbstractEventLoop = asyncio.new_event_loop()
awaited: trireme.AsyncService = loop.run_until_complete(trireme.AsyncService(sys.argv[1]).connect())
measure("python:tasks", 10, 1_000, lambda: loop.run_until_complete(gather(awaited)))
loop.run_until_complete(awaited.close())
