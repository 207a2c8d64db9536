"""Lends an idle client to its callers. A lone request then wakes no other thread, which would cost more than all the rest of the call.

A signal handler may run between any two calls here, and may raise or use the client itself. So a caller changes nothing in the driver.
Whatever is not a quick reply ends the loan, and the driver goes on from what the library has written down.
"""
from __future__ import annotations

import math
import sys
import sysconfig
import threading
import time
from collections.abc import Callable

from . import _library
from ._driver import Driver
from ._errors import Code, Error
from ._handle import Handle
from ._requests import Request
from ._values import Reply

# Python runs no signal handler meanwhile.
_WAIT_MS = 50
# A check and the step after it rely on the interpreter's lock.
IS_SAFE: bool = not sysconfig.get_config_var("Py_GIL_DISABLED")
_CALLING = (Handle.send.__code__, Handle.poll.__code__)


class Loan:
    def __init__(self, driver: Driver, ring: Callable[[], object]) -> None:
        """`ring` wakes the driver's thread."""
        self._driver, self._ring = driver, ring
        self._handle = driver.handle.lent()
        # Who has the client: a thread and its request, or None for the driver. `setdefault` takes and records it in one step.
        self._holder: dict[int, tuple[int, Request] | None] = {}
        self._last_seen: tuple[int, Request] | None = None
        self._has_ended = self._is_adopted = False

    def reclaim(self) -> bool:
        """For the driver's thread. Returns False while a caller has the client."""
        ticket = self._holder.setdefault(0, None)
        if ticket and ticket is self._last_seen and not self._has_ended:
            # Its thread may be in a signal handler that waits for the driver. No call of the library begins after this line.
            self._handle.client.value = None
            # Another caller may have taken its place meanwhile.
            ticket = self._holder.setdefault(0, None)
            frame = sys._current_frames().get(ticket[0]) if ticket else None
            if ticket and not (frame and frame.f_code in _CALLING):
                self._end(ticket[1])
        self._last_seen = ticket
        return ticket is None or self._has_ended

    def call(self, request: Request) -> bool | None:
        """Returns True with the outcome in place, False where the driver gets the sent request, and None where nothing was sent."""
        ticket, handle = (threading.get_ident(), request), self._handle
        try:
            if self._holder.setdefault(0, ticket) is not ticket:
                return None
            outcome = None if self._driver.inbox else self._exchange(request)
            if outcome is not None and handle.client:
                handle.taken.value = handle.polled.value = 0
                del self._holder[0]
                request.outcomes[0], request.has_failed = outcome, type(outcome) is not Reply
                if self._driver.inbox:
                    self._ring()
                return True
        finally:
            if self._holder.get(0) is ticket:
                self._end(request)
        if isinstance(outcome, Error):
            request.outcomes[0], request.has_failed = outcome, True
            return True
        return False if handle.taken.value else None

    def end_if_own(self) -> None:
        """A signal handler that needs the driver must not wait for the call that it has interrupted."""
        if (ticket := self._holder.get(0)) and ticket[0] == threading.get_ident():
            self._end(ticket[1])

    def _exchange(self, request: Request) -> Reply | Error | None:
        handle = self._handle
        now = 0.0 if request.expiry is None else time.monotonic()
        if request.expiry is not None and request.expiry <= now:
            return None
        structs = self._driver.structs([(request, 1)], request.payloads[0], now)
        _, refusal = handle.send(structs, request.read is not None, request.keys, request.shard)
        if refusal:
            return refusal if handle.client and refusal.code != Code.OVERLOADED else None
        try:
            completions = handle.poll(_WAIT_MS if request.timeout is None else math.floor(min(_WAIT_MS, request.timeout * 1000)))
        except Error:
            return None
        if len(completions) != 1:
            return None
        kind, _, address, length, position, _, _, _, _ = completions[0]
        return Reply(_library.MEMORY[address:address + length], position) if kind == _library.REPLY and handle.client else None

    def _end(self, request: Request) -> None:
        self._driver.inbox.append(lambda: self._adopt(request))
        self._handle.client.value = None
        self._has_ended = True
        self._ring()

    def _adopt(self, request: Request) -> None:
        if self._handle.taken.value and not self._is_adopted:
            self._is_adopted = True
            self._driver.adopt(request, self._handle.completions())
