"""Clients that transfer between accounts of several shards, and the check that their history is strictly serializable.

An account is a string. A transfer appends its name and amount to two of them in one MULTI, so the final strings tell the order of the writes.
"""

import collections
import dataclasses
import graphlib
import math
import random
import threading
import time
import zlib

import resp

ACCOUNTS = [f"account:{number}" for number in range(12)]


@dataclasses.dataclass
class Operation:
    name: str
    begin: float
    written: list[str]
    # When the client was answered. An unknown outcome has no end.
    end: float = math.inf
    # None where it is unknown.
    has_effect: bool | None = None
    # By account, the length and the checksum of the string before this operation.
    seen: dict[str, tuple[int, int]] = dataclasses.field(default_factory=dict)


class Client:
    def __init__(self, name: str, nodes: list[resp.Address], seed: int) -> None:
        self.name, self.nodes, self.draw = name, nodes, random.Random(seed)
        self.history: list[Operation] = []

    def run(self, stop: threading.Event) -> None:
        while not stop.is_set():
            try:
                connection = resp.Connection(self.draw.choice(self.nodes), timeout=3)
            except OSError:
                time.sleep(0.05)
                continue
            try:
                for _ in range(20):
                    self.operate(connection)
                    time.sleep(self.draw.random() * 0.01)
            except OSError:
                pass
            connection.close()

    def operate(self, connection: resp.Connection) -> None:
        name, amount, kind = f"{self.name}.{len(self.history)}", self.draw.randint(1, 99), self.draw.random()
        accounts = self.draw.sample(ACCOUNTS, len(ACCOUNTS) if kind < 0.05 else 1 if kind < 0.4 else 2)
        operation = Operation(name, time.monotonic(), written=accounts if kind > 0.5 else [])
        self.history.append(operation)
        commands: list[list[resp.Word]] = [["MGET", *accounts]]
        if operation.written:
            appends: list[list[resp.Word]] = [["APPEND", account, f"{name}={sign * amount};"] for account, sign in zip(accounts, [-1, 1])]
            commands = [["MULTI"], *commands, *appends, ["EXEC"]]
        reply = connection.pipeline(commands)[-1]
        if isinstance(reply, resp.Refusal):
            operation.has_effect = {"UNKNOWN": None, "REPLYDROPPED": True}.get(reply.code, False)
        else:
            operation.has_effect = True
            values = [value or b"" for value in (reply[0] if operation.written else reply)]
            operation.seen = {account: (len(value), zlib.crc32(value)) for account, value in zip(accounts, values)}
        if operation.has_effect:
            operation.end = time.monotonic()


def fault(history: list[Operation], final: dict[str, bytes]) -> str | None:
    """The first promise that the history breaks."""
    entries = {account: [entry.partition("=") for entry in value.decode().split(";")[:-1]] for account, value in final.items()}
    if sum(int(amount) for of_account in entries.values() for _, _, amount in of_account):
        return "the sum of the accounts has changed"
    writers = {account: [name for name, _, _ in of_account] for account, of_account in entries.items()}
    writes = collections.Counter((name, account) for account, names in writers.items() for name in names)
    for operation in history:
        counts = {writes[operation.name, account] for account in operation.written}
        if counts and (counts not in ({0}, {1}) or operation.has_effect == (counts == {0})):
            return f"{operation.name} has not taken effect as its client was told"
    return order_fault(history, final, writers)


def order_fault(history: list[Operation], final: dict[str, bytes], writers: dict[str, list[str]]) -> str | None:
    order: graphlib.TopologicalSorter[str] = graphlib.TopologicalSorter()
    for names in writers.values():
        for earlier, later in zip(names, names[1:]):
            order.add(later, earlier)
    for operation in history:
        for account, (length, checksum) in operation.seen.items():
            if zlib.crc32(final[account][:length]) != checksum:
                return f"{operation.name} has read a value that {account} never had"
            count = final[account].count(b";", 0, length)
            order.add(operation.name, *writers[account][max(0, count - 1):count])
            for later in set(writers[account][count:count + 1]) - {operation.name}:
                order.add(later, operation.name)
    # A chain of moments stands for all pairs of which one ended before the other began.
    moments = sorted([(one.begin, False, one.name) for one in history] + [(one.end, True, one.name) for one in history])
    for number, (_, is_end, name) in enumerate(moments):
        order.add(f"moment {number + 1}", f"moment {number}", *([name] if is_end else []))
        if not is_end:
            order.add(name, f"moment {number + 1}")
    try:
        order.prepare()
    except graphlib.CycleError as error:
        return "no serial order fits " + ", ".join(name for name in error.args[1] if not name.startswith("moment"))
    return None
