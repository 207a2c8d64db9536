"""What a client returns, and the choices that its calls take. A position is unpacked only when it is asked for."""
from __future__ import annotations

import enum

from ._cursors import Cursor
from ._positions import CommandPosition, FeedPosition, command_position, feed_position


class Strength(enum.Enum):
    """What a read must see. A `CommandPosition` in its place asks for that command and all before it."""

    LINEARIZABLE = 0
    LOCAL = 2


class Feed(enum.Enum):
    """What a subscription follows: the state machine's events, or the executed commands."""

    EVENTS = 0
    COMMANDS = 1


class Start(enum.Enum):
    """Where a subscription begins. A position in its place begins after that position."""

    FIRST = 0
    OLDEST_KEPT = 2
    NEWEST = 3


class Reply:
    """The state machine's reply to a command or a read. Its bytes are `value`."""

    __slots__ = ("value", "_position")

    def __init__(self, value: bytes, position: bytes) -> None:
        self.value = value
        self._position = position

    @property
    def position(self) -> CommandPosition:
        """The place of the command, or of the state that was read."""
        return command_position(self._position)

    def __repr__(self) -> str:
        return f"<Reply {self.value!r} at {self.position}>"


class Entry:
    """An event or an executed command. All of it is the same at every replica.

    `time_us` is the agreed time, in microseconds since 1970. `session` is the number of the command's session, if it has one.
    `version` is the state machine's. With `by_key`, `shard` is the entry's, and `cursor` is the place after it in the merged feed.
    """

    __slots__ = ("value", "_position", "time_us", "session", "version", "shard", "cursor")

    def __init__(self, value: bytes, position: bytes, time_us: int, session: int | None, version: int) -> None:
        self.value = value
        self._position = position
        self.time_us = time_us
        self.session = session
        self.version = version
        self.shard: int | None = None
        self.cursor: Cursor | None = None

    @property
    def position(self) -> FeedPosition:
        """Subscribe after this position to get the next entry."""
        return feed_position(self._position)

    def __repr__(self) -> str:
        return f"<Entry {self.value!r} at {self.position}>"
