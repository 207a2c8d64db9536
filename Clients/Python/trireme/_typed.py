"""What both typed clients share: replies and entries with values in the place of bytes."""
from __future__ import annotations

import concurrent.futures
import functools
import sys
import threading
from collections.abc import Callable, Sequence
from typing import Any, TypeVar

from ._cursors import Cursor
from ._errors import BatchError, Code, Error, OutcomeUnknown, Refused
from ._positions import CommandPosition, FeedPosition
from ._schema import Role, Schema
from ._settings import Settings
from ._values import Entry, Reply

_Result = TypeVar("_Result")


class TypedReply:
    """A reply or an answer. `raw` has its bytes."""

    __slots__ = ("value", "raw")

    def __init__(self, value: Any, raw: Reply) -> None:
        self.value = value
        self.raw = raw

    @property
    def position(self) -> CommandPosition:
        return self.raw.position

    def __repr__(self) -> str:
        return f"<TypedReply {self.value!r} at {self.position}>"


class TypedEntry:
    """An event or an executed command. `raw` has its bytes, its time and its session."""

    __slots__ = ("value", "raw")

    def __init__(self, value: Any, raw: Entry) -> None:
        self.value = value
        self.raw = raw

    @property
    def position(self) -> FeedPosition:
        return self.raw.position

    @property
    def shard(self) -> int | None:
        return self.raw.shard

    @property
    def cursor(self) -> Cursor | None:
        return self.raw.cursor

    def __repr__(self) -> str:
        return f"<TypedEntry {self.value!r} at {self.position}>"


def in_background(work: Callable[[], _Result]) -> concurrent.futures.Future[_Result]:
    """Ctrl-C and a cancellation cannot end a call of the library. They can end the wait for this thread, and exit does not wait for it."""
    future: concurrent.futures.Future[_Result] = concurrent.futures.Future()
    future.set_running_or_notify_cancel()
    caller = threading.get_native_id()

    def attempt() -> Callable[[], None]:
        try:
            return functools.partial(future.set_result, work())
        except Exception as error:
            return functools.partial(future.set_exception, error)

    def run() -> None:
        # Under gevent this is no real thread, and the call would stop all others.
        is_green = threading.get_native_id() == caller and "gevent" in sys.modules
        settle = sys.modules["gevent"].get_hub().threadpool.apply(attempt) if is_green else attempt()
        settle()

    threading.Thread(target=run, name="trireme-call", daemon=True).start()
    return future


class Decoder:
    """An upgrade may bring new cases. A method that fails therefore succeeds after `refresh`, which blocks."""

    def __init__(self, settings: Settings) -> None:
        self._settings = settings
        self.schema = Schema(settings)

    def refresh(self) -> None:
        try:
            self.schema = Schema(self._settings)
        except Error:
            pass  # The value's own error says more: whether its command was executed.

    def reply(self, role: Role, raw: Reply) -> TypedReply | None:
        """None where it does not decode. `outcomes` says why."""
        try:
            return TypedReply(self.schema.decode(role, raw.value), raw)
        except Error:
            return None

    def replies(self, raw: list[Reply]) -> list[TypedReply] | None:
        """None where one does not decode. `outcomes` says why."""
        try:
            return [*map(TypedReply, self.schema.decode_all(Role.REPLY, [reply.value for reply in raw]), raw)]
        except Error:
            return None

    def outcomes(self, role: Role, raw: Sequence[Reply | Error]) -> list[TypedReply | Error]:
        return [outcome if isinstance(outcome, Error) else self._reply(role, outcome) for outcome in raw]

    def _reply(self, role: Role, raw: Reply) -> TypedReply | Error:
        try:
            return TypedReply(self.schema.decode(role, raw.value), raw)
        except Error as error:
            if role is Role.ANSWER:
                return Refused(error.code, error.message)
            return OutcomeUnknown(Code.REPLY_DROPPED, f"the command was executed, and {error}")

    def entry(self, role: Role, raw: Entry) -> TypedEntry:
        try:
            return TypedEntry(self.schema.decode(role, raw.value), raw)
        except Error as error:
            raise Refused(error.code, f"at {raw.position}, {error}") from None


def has_undecoded(raw: Sequence[Reply | Error], outcomes: list[TypedReply | Error]) -> bool:
    return any(isinstance(before, Reply) and isinstance(after, Error) for before, after in zip(raw, outcomes))


def only(outcomes: list[TypedReply | Error]) -> TypedReply:
    if isinstance(outcomes[0], Error):
        raise outcomes[0]
    return outcomes[0]


def all_of(outcomes: list[Any]) -> list[TypedReply]:
    if any(isinstance(outcome, Error) for outcome in outcomes):
        raise BatchError.of(outcomes)
    return outcomes
