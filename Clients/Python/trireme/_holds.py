"""The hold of a consumer, around a trireme_remote_hold."""
from __future__ import annotations

import asyncio
import concurrent.futures
import ctypes
import math
import os
import weakref

from . import _library
from ._cursors import Cursor
from ._handle import c_text, options_of
from ._positions import CommandPosition, FeedPosition
from ._settings import Settings, checked, seconds
from ._typed import in_background
from ._values import Feed

Place = FeedPosition | CommandPosition | Cursor | None


def _free(pointer: ctypes.c_void_p, process: int) -> None:
    if os.getpid() == process:
        _library.load().trireme_remote_hold_free(pointer)


class _Calls:
    def __init__(self, settings: str | Settings, name: str, *, bound_bytes: int, feed: Feed = Feed.EVENTS) -> None:
        """Sends nothing yet. If more than `bound_bytes` follow the hold, the oldest entries are dropped."""
        self._pointer = ctypes.c_void_p()
        _library.check(
            _library.load().trireme_open_remote_hold, ctypes.byref(options_of(checked(settings))), c_text("name", name, "utf-8"),
            Feed(feed).value, min(max(bound_bytes, 0), 2**63), ctypes.byref(self._pointer))
        weakref.finalize(self, _free, self._pointer, os.getpid()).atexit = False

    def _call(self, name: str, timeout: float, *arguments: object) -> concurrent.futures.Future[None]:
        call, milliseconds = getattr(_library.load(), name), min(math.ceil(seconds("timeout", timeout) * 1000), 2**31 - 1)
        return in_background(lambda: _library.check(call, self._pointer, *arguments, milliseconds))

    def _keep(self, after: Place, timeout: float) -> concurrent.futures.Future[None]:
        if not isinstance(after, (FeedPosition, CommandPosition, Cursor, type(None))):
            raise TypeError(f"after is a {type(after).__name__}; it must be a position, a trireme.Cursor or None")
        return self._call("trireme_keep_remote_hold", timeout, None if after is None else str(after).encode())


class Hold(_Calls):
    """Makes every replica keep a feed's entries for a consumer, until it is released. Each call may be repeated after any error."""

    def keep(self, after: Place = None, *, timeout: float = 30.0) -> None:
        """Makes the hold, or advances it. None is before the first entry. A hold never moves back."""
        self._keep(after, timeout).result()

    def release(self, *, timeout: float = 30.0) -> None:
        self._call("trireme_release_remote_hold", timeout).result()


class AsyncHold(_Calls):
    """As `Hold`, for asyncio."""

    async def keep(self, after: Place = None, *, timeout: float = 30.0) -> None:
        await asyncio.wrap_future(self._keep(after, timeout))

    async def release(self, *, timeout: float = 30.0) -> None:
        await asyncio.wrap_future(self._call("trireme_release_remote_hold", timeout))
