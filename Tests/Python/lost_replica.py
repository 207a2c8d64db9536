"""Breaks the replica that a client uses, under load. No call may fail, each command executes once, and subscriptions miss nothing.

    lost_replica.py blocking|asyncio ADDRESS FAULT [ADDRESS FAULT]...

FAULT is the command that breaks the replica at ADDRESS. Prints that replica's number.
The blocking client gets the first address only, and has to learn the others.
"""
import asyncio
import concurrent.futures
import contextlib
import itertools
import os
import socket
import struct
import subprocess
import sys
import threading
import time

import trireme
from counter import add, event, total
from trireme import Entry, Reply

# Commands before the fault, and at least as many after it.
COMMANDS = 3_000
# Each caller's commands in one call.
CALLERS = (1, 1, 1, 20, 200)
# The late subscription fills this several times.
SMALL_BUFFER = 256 << 10
FAULTS = dict(zip(sys.argv[2::2], sys.argv[3::2]))
SETTINGS = trireme.Settings(sys.argv[2] if sys.argv[1] == "blocking" else list(FAULTS), connect_timeout=60, progress_timeout=60)


def replicas_in_use() -> list[str]:
    """The addresses that this process is connected to."""
    peers = []
    for name in os.listdir("/proc/self/fd"):
        with contextlib.suppress(OSError):
            if os.readlink(f"/proc/self/fd/{name}").startswith("socket:"):
                with socket.fromfd(int(name), socket.AF_INET, socket.SOCK_STREAM) as copy:
                    peer = copy.getpeername()
                    peers += [address for address in FAULTS if peer and address == f"{peer[0]}:{peer[1]}"]
    return peers


def names_all_members(address: str) -> bool:
    """Whether a replica's welcome has every address. It lacks some for a moment after a start."""
    host, port = address.split(":")
    with socket.create_connection((host, int(port)), timeout=60) as connection, connection.makefile("rb") as answer:
        connection.sendall(b"TRIREME\x07" + struct.pack("<5I", 12, 1, 0, 0, 1000))
        length, kind = struct.unpack("<8x2I", answer.read(16))
        welcome = answer.read(length)
    return kind == 16 and all(member.encode() in welcome for member in FAULTS)


class Load:
    """Every command has an amount of its own, so an event names its command."""

    def __init__(self) -> None:
        self._amounts = itertools.count(1)
        self.replies: dict[int, Reply] = {}
        self.enough = sys.maxsize

    def take(self, count: int) -> list[int]:
        return [next(self._amounts) for _ in range(count)] if len(self.replies) < self.enough else []

    def break_replica(self) -> bool:
        """Returns whether it was time for that."""
        peers = replicas_in_use()
        if len(self.replies) < COMMANDS or len(peers) != 1:
            return False
        subprocess.run(FAULTS[peers[0]], shell=True, check=True)
        self.enough = len(self.replies) + COMMANDS
        print(list(FAULTS).index(peers[0]))
        return True

    def check(self, before: Reply, after: Reply, live: list[Entry], late: list[Entry]) -> None:
        assert total(after) - total(before) == sum(self.replies), "the total is not the sum of the commands"
        for entries in (live, late):
            running = total(before)
            assert sorted(event(entry)[1] for entry in entries[:-1]) == sorted(self.replies), "events and commands differ"
            for entry in entries[:-1]:
                new_total, amount = event(entry)
                running += amount
                reply = self.replies[amount]
                assert new_total == running == total(reply), f"{entry} does not follow its predecessor, or differs from {reply}"
                assert (entry.position.slot, entry.position.index) == (reply.position.slot, reply.position.index), (entry, reply)
        assert len({entry.session for entry in live}) == 1, "the client has changed its session"


def is_last(entry: Entry) -> bool:
    return event(entry)[1] == 0


def blocking(load: Load) -> None:
    def call(count: int) -> None:
        while amounts := load.take(count):
            replies = client.submit_many(map(add, amounts)) if count > 1 else [client.submit(add(amounts[0]))]
            load.replies.update(zip(amounts, replies))

    def follow(subscription: trireme.Subscription) -> list[Entry]:
        entries = [next(subscription)]
        while not is_last(entries[-1]):
            entries.append(next(subscription))
        return entries

    with concurrent.futures.ThreadPoolExecutor(len(CALLERS) + 1) as threads, trireme.Client(SETTINGS) as client:
        before = client.read()
        live = threads.submit(follow, client.subscribe(before.position))
        late = client.subscribe(before.position, buffer_bytes=SMALL_BUFFER)
        callers = [threads.submit(call, count) for count in CALLERS]
        while not load.break_replica() and not any(caller.done() for caller in callers):
            time.sleep(0.01)
        for caller in concurrent.futures.as_completed(callers):
            caller.result()
        client.submit(add(0))
        load.check(before, client.read(), live.result(), follow(late))


async def with_asyncio(load: Load) -> None:
    async def call(count: int) -> None:
        while amounts := load.take(count):
            replies = await client.submit_many(map(add, amounts)) if count > 1 else [await client.submit(add(amounts[0]))]
            load.replies.update(zip(amounts, replies))

    async def follow(subscription: trireme.AsyncSubscription) -> list[Entry]:
        entries = [await anext(subscription)]
        while not is_last(entries[-1]):
            entries.append(await anext(subscription))
        return entries

    async def break_replica() -> None:
        while not load.break_replica():
            await asyncio.sleep(0.01)

    async with trireme.AsyncClient(SETTINGS) as client:
        before = await client.read()
        live = asyncio.create_task(follow(client.subscribe(before.position)))
        late = client.subscribe(before.position, buffer_bytes=SMALL_BUFFER)
        await asyncio.gather(break_replica(), *map(call, CALLERS))
        await client.submit(add(0))
        load.check(before, await client.read(), await live, await follow(late))
        assert threading.active_count() == 1


if __name__ == "__main__":
    if sys.argv[1] == "blocking":
        while not names_all_members(sys.argv[2]):
            time.sleep(0.05)
        blocking(Load())
    else:
        asyncio.run(with_asyncio(Load()))
