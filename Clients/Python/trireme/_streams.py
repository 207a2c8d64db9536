"""A subscription's buffer. The driver fills it, and one consumer empties it, perhaps on another thread.

A full buffer ends the library's subscription. When half of it is free, the driver subscribes again after the last buffered entry.
So the replica keeps the backlog, and a slow consumer holds up neither commands nor other subscriptions.
"""
from __future__ import annotations

import collections
from collections.abc import Callable

from . import _library
from ._cursors import Cursor
from ._errors import Error
from ._positions import NO_POSITION, CommandPosition, FeedPosition, pack
from ._values import Entry, Feed, Start

BUFFER_BYTES = 4 << 20
# About what Python needs for an entry, beside its value.
_ENTRY_BYTES = 320
Beginning = Start | FeedPosition | CommandPosition | Cursor


class Stream:
    def __init__(self, start: Beginning, feed: Feed, buffer_bytes: int, notify: Callable[[], object]) -> None:
        self._cursor = start if isinstance(start, Cursor) else None
        # The library reads it within the call that gets `packed`.
        self._cursor_text = b""
        if isinstance(start, Cursor):
            self._start, self._position = Start.FIRST.value, NO_POSITION
        elif isinstance(start, Start):
            self._start, self._position = start.value, NO_POSITION
        elif isinstance(start, (FeedPosition, CommandPosition)):
            after = start if isinstance(start, FeedPosition) else FeedPosition.after(start)
            self._start, self._position = _library.FROM_AFTER, pack(after)
        else:
            raise TypeError(f"the start is a {type(start).__name__}; it must be a trireme.Start, a position or a cursor: FeedPosition.parse and Cursor.parse read text")
        if not isinstance(feed, Feed):
            raise TypeError(f"the feed is a {type(feed).__name__}; it must be a trireme.Feed")
        if not buffer_bytes > 0:
            raise ValueError(f"buffer_bytes is {buffer_bytes}; it must be at least 1")
        self._feed = feed
        self._buffer_bytes = buffer_bytes
        self.notify = notify
        # Each entry comes with the bytes added so far. Only the driver writes `_added`, and only the consumer `_taken`.
        self._entries: collections.deque[tuple[Entry, int]] = collections.deque()
        self._added = 0
        self._taken = 0
        # The tag of the library's subscription, while there is one.
        self.tag: int | None = None
        # The consumer sets this, and gets no more entries.
        self.is_closed = False
        # The consumer gets this after the buffered entries.
        self.error: Error | None = None

    def packed(self, tag: int) -> bytes:
        """The trireme_subscription that goes on after the last buffered entry."""
        self._cursor_text = str(self._cursor).encode() if self._cursor else b""
        cursor = _library.address_of(self._cursor_text) if self._cursor else 0
        return _library.SUBSCRIPTION.pack(_library.SUBSCRIPTION.size, self._feed.value, self._start, tag, self._position, cursor)

    def add(self, entry: Entry) -> bool:
        """Returns whether the buffer is full now."""
        if entry.cursor:
            self._cursor = entry.cursor
            self._added += 8 * len(entry.cursor)
        else:
            self._start, self._position = _library.FROM_AFTER, entry._position
        self._added += len(entry.value) + _ENTRY_BYTES
        self._entries.append((entry, self._added))
        if len(self._entries) == 1:
            self.notify()
        return self._added - self._taken >= self._buffer_bytes

    def fail(self, error: Error) -> None:
        self.error = error
        self.notify()

    def has_room(self) -> bool:
        return not self._entries or self._added - self._taken <= self._buffer_bytes // 2

    def take(self, wake_driver: Callable[[], object]) -> Entry | None:
        """The next entry, or None if the consumer has to wait for `notify`."""
        error = self.error  # Read first: no entry is added after it.
        if not self._entries:
            if error:
                raise error.with_traceback(None)
            return None
        had_room = self.has_room()
        entry, self._taken = self._entries.popleft()
        if self.tag is None and not had_room and self.has_room():
            wake_driver()
        return entry

    def close(self) -> None:
        self.is_closed = True
        self.notify()
