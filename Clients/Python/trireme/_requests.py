"""One call's commands or query, from the check of its arguments to its result. The driver owns a request until it calls `notify`."""
from __future__ import annotations

import datetime
import time
from collections.abc import Callable, Iterable, Sequence
from typing import cast

from . import _library
from ._errors import BatchError, Code, Error, OutcomeUnknown, Refused
from ._positions import NO_POSITION, CommandPosition, pack
from ._settings import seconds
from ._values import Reply, Strength

Bytes = bytes | bytearray | memoryview
Key = str | int | Bytes
Deadline = float | datetime.datetime | None
_EPOCH = datetime.datetime.fromtimestamp(0, datetime.timezone.utc)
_YEAR_SECONDS = 365 * 86_400


def _frozen(value: Bytes) -> bytes:
    """Copies a mutable buffer, since its owner may change it while the request waits."""
    if isinstance(value, (bytes, bytearray, memoryview)):
        return bytes(value)
    raise TypeError(f"a command or query is a {type(value).__name__}; it must be bytes: encode it first")


def _key(key: Key) -> bytes:
    """As Swift's ShardKey: a number stands for its decimal digits."""
    if isinstance(key, (bytes, bytearray, memoryview)):
        return bytes(key)
    if isinstance(key, bool) or not isinstance(key, (str, int)):
        raise TypeError(f"a key is a {type(key).__name__}; it must be a str, an int or bytes")
    return key.encode() if isinstance(key, str) else b"%d" % key


def _lock(key: bytes) -> bytes:
    """Keys with the same tag in braces share a lock."""
    tag, closes, _ = key.partition(b"{")[2].partition(b"}")
    return tag if closes and tag else key


def one(key: Key | None) -> list[Key] | None:
    return None if key is None else [key]


class Request:
    """Most requests keep these defaults, and setting them would take as long as the rest of making one."""

    # Empty, or one for each payload.
    keys: Sequence[bytes] = ()
    waits_for_locks = False
    timeout: float | None = None
    # The upper half of its tags. The lower half is a payload's index.
    number = 0
    has_failed = False
    notify: Callable[[], object] = staticmethod(lambda: None)
    # A cancelled task learns of it only when it runs again, and the driver may come first.
    is_wanted: Callable[[], bool] = staticmethod(lambda: True)
    # Takes the tag of a read that was sent and is given up.
    abandon: Callable[[int], None] = staticmethod(lambda _: None)
    # Of commands: a deadline by time.monotonic(), or one in agreed time.
    expiry: float | None = None
    deadline_us = 0
    # Of a read: its strength and position.
    read: tuple[int, bytes] | None = None
    # Of a read of one shard's share.
    shard: int | None = None

    def __init__(self, payloads: list[bytes], keys: Iterable[Key] | None, timeout: float | None) -> None:
        self.payloads = payloads
        if keys is not None:
            self._take_keys(keys)
        if timeout is not None:
            self.timeout = seconds("timeout", timeout)
        self.outcomes: list[Reply | Error | None] = [None] * len(payloads)
        self.missing = len(payloads)
        # The payloads from this index on have not been passed to the library.
        self.unsent = 0

    def _take_keys(self, keys: Iterable[Key]) -> None:
        if isinstance(keys, (str, bytes, bytearray, memoryview)):
            raise TypeError(f"the keys are one {type(keys).__name__}; pass a list with a key for each command")
        self.keys = [_key(key) for key in keys]
        if len(self.keys) != len(self.payloads):
            raise ValueError(f"there are {len(self.keys)} keys for {len(self.payloads)} commands; each command needs one")
        # Later commands may pass one that waits, and those of one call and one key must keep their order.
        self.waits_for_locks = 0 < len(self.keys) == len({_lock(key) if b"{" in key else key for key in self.keys})

    @classmethod
    def of_command(cls, command: Bytes, key: Key | None, deadline: Deadline, timeout: float | None) -> Request:
        if type(command) is bytes and key is None and deadline is None:
            return cls([command], None, timeout)
        return cls.of_commands([command], one(key), deadline, timeout)

    @classmethod
    def of_commands(cls, commands: Iterable[Bytes], keys: Iterable[Key] | None, deadline: Deadline, timeout: float | None) -> Request:
        if isinstance(commands, (str, bytes, bytearray, memoryview)):
            raise TypeError(f"the commands are one {type(commands).__name__}; pass a list of bytes, or call submit")
        request = cls([command if type(command) is bytes else _frozen(command) for command in commands], keys, timeout)
        if isinstance(deadline, datetime.datetime):
            if deadline.utcoffset() is None:
                raise ValueError(f"the deadline {deadline} has no time zone; give it one, or pass a number of seconds")
            request.deadline_us = max(1, (deadline - _EPOCH) // datetime.timedelta(microseconds=1))
        elif isinstance(deadline, (int, float)) and abs(deadline - time.time()) < _YEAR_SECONDS:
            # Nobody means a span of more than 50 years that happens to be today's Unix time.
            request.deadline_us = int(deadline * 1e6)
        elif deadline is not None:
            request.expiry = time.monotonic() + seconds("deadline", deadline)
        return request

    @classmethod
    def of_read(
        cls, query: Bytes, key: Key | None, strength: Strength | CommandPosition, timeout: float | None, shard: int | None = None
    ) -> Request:
        request = cls([_frozen(query)], one(key), timeout)
        if shard is not None and (key is not None or type(shard) is not int or not 0 <= shard < 1 << 32):
            raise ValueError(f"the shard is {shard!r}, and the key {key!r}; pass the number of a shard, and no key")
        request.shard = shard
        if isinstance(strength, CommandPosition):
            request.read = (_library.AT_LEAST, pack(strength))
        elif isinstance(strength, Strength):
            request.read = (strength.value, NO_POSITION)
        else:
            raise TypeError(f"the strength is a {type(strength).__name__}; it must be a trireme.Strength or a trireme.CommandPosition")
        return request

    @property
    def kind(self) -> tuple[bool, bool, int | None]:
        """One call of the library takes requests that agree in this."""
        return bool(self.read), bool(self.keys), self.shard

    def settle(self, index: int, outcome: Reply | Error) -> None:
        self.outcomes[index] = outcome
        self.missing -= 1
        if type(outcome) is not Reply:
            self.has_failed = True
        if not self.missing:
            self.notify()

    def settle_row(self, first: int, replies: list[Reply]) -> None:
        self.outcomes[first:first + len(replies)] = replies
        self.missing -= len(replies)
        if not self.missing:
            self.notify()

    def refuse_unsent(self, error: Refused) -> None:
        first, self.unsent = self.unsent, len(self.payloads)
        for index in range(first, self.unsent):
            self.settle(index, error)

    def give_up(self, reason: str) -> None:
        """Settles all that has no outcome yet. What has not been sent never will be."""
        if self.read:
            in_flight: Error = Refused(Code.UNAVAILABLE, f"{reason} before the read was answered: try again")
        else:
            in_flight = OutcomeUnknown(Code.OUTCOME_UNKNOWN, f"{reason} while the command was in flight, so it may be executed or not")
        for index in range(self.unsent):
            if self.outcomes[index] is None:
                self.abandon(self.number << 32 | index)
                self.settle(index, in_flight)
        self.refuse_unsent(Refused(Code.NOT_SUBMITTED, f"{reason} before the request was sent, so it was not executed"))

    def reply(self) -> Reply:
        outcome = self.outcomes[0]
        if type(outcome) is Reply:
            return outcome
        raise cast(Error, outcome)

    def replies(self) -> list[Reply]:
        if not self.has_failed:
            return cast(list[Reply], self.outcomes)
        raise BatchError.of(cast(list[Reply | Error], self.outcomes))
