"""What both clients share: it passes waiting requests to the library in batches, and hands completions to their requests and streams.

One thread or one event loop calls it. Other threads only append to `inbox`, so an exception in a caller cannot leave it half done.
"""
from __future__ import annotations

import collections
import ctypes
import math
import time
from collections.abc import Callable

from . import _library
from ._cursors import add_cursors
from ._errors import Code, Error, OutcomeUnknown, Refused, Trimmed
from ._handle import POLL_CAPACITY, Completion, Handle
from ._library import COMMAND, MEMORY, QUERY
from ._positions import NO_POSITION, feed_position
from ._requests import Request
from ._settings import Settings, checked
from ._streams import Stream
from ._values import Entry, Reply

# One call of the library gets so many bytes of commands, and one command more.
_CALL_BYTES = 1 << 20
# A routing client offers at least so many requests in a call. Each shard has its own room, and only the library knows how much.
_OFFERED_COUNT = 256
_HALF = 2**32 - 1
# The library refuses all its commands with one of these. Those that wait here must not pass them.
_REFUSES_ALL = (Code.OVERLOADED, Code.SESSION_ENDED)


def closed() -> Refused:
    return Refused(Code.STOPPED, "the client is closed: make a new one")


class Driver:
    def __init__(self, settings: str | Settings, schema: ctypes.c_void_p | None = None) -> None:
        settings = checked(settings)
        self.by_key = settings.by_key
        self.handle = Handle(settings, schema)
        self.inbox: collections.deque[Callable[[], object]] = collections.deque()
        self._room = settings.outstanding
        # Requests that have unsent payloads, in the order of the calls.
        self._backlog: collections.deque[Request] = collections.deque()
        # By number. A request that was given up stays until all its tags are back, so each also has their count.
        self._requests: dict[int, Request] = {}
        self._tags_out: dict[int, int] = {}
        self._subscribed: dict[int, Stream] = {}
        self._streams: list[Stream] = []
        # The batch that the library may have taken, until its requests say so.
        self._passing: list[tuple[Request, int]] = []
        self._last_number = 0
        self._is_closing = False
        # The session has ended, and only requests that were given up were told. So the next commands are refused too.
        self._unseen_end: Refused | None = None

    @property
    def is_idle(self) -> bool:
        """Whether every request has its outcome."""
        return not self.inbox and not self._backlog and not any(request.missing for request in self._requests.values())

    @property
    def is_free(self) -> bool:
        """Whether no completion can come, and the next request depends on none before it."""
        return not (self.inbox or self._backlog or self._requests or self._streams or self._subscribed or self._unseen_end or self._is_closing)

    def adopt(self, request: Request, completions: list[Completion]) -> None:
        """Takes over a lone request that its caller has sent, with what that caller has polled."""
        if request.read:
            request.abandon = self.handle.abandon_read
        request.unsent, self._requests[request.number], self._tags_out[request.number] = 1, request, 1
        self._room -= 1
        self._take(completions)

    def add_request(self, request: Request) -> None:
        if self._is_closing:
            request.refuse_unsent(closed())
        else:
            if request.read:
                request.abandon = self.handle.abandon_read
            self._backlog.append(request)

    def add_stream(self, stream: Stream) -> None:
        if self._is_closing:
            stream.fail(closed())
        else:
            self._streams.append(stream)

    def step(self, timeout_ms: int) -> bool:
        """Sends what waits, and takes one batch of completions. Returns whether another step should follow at once."""
        self.run_inbox()
        self._tend_streams()
        if self._unseen_end and self._refuse_backlog(self._unseen_end):
            self._unseen_end = None
        while self._backlog and self._send():
            pass
        count = self._receive(timeout_ms)
        return count == POLL_CAPACITY or (count > 0 and bool(self._backlog))

    def run_inbox(self) -> None:
        for _ in range(len(self.inbox)):
            try:
                work = self.inbox.popleft()
            except IndexError:  # After `finish`, callers run it too.
                return
            work()

    def begin_closing(self) -> None:
        """Ends the subscriptions, and refuses new requests. Those that it has go on."""
        self._is_closing = True
        for stream in self._streams:
            self._unsubscribe(stream)
            stream.fail(closed())
        self._streams.clear()

    def finish(self, timeout: float, reason: str = "the client was closed") -> None:
        """Closes the session, gives up every request that is left, and frees the library's client."""
        try:
            self.begin_closing()
            self.handle.close(timeout)
            for request, end in self._passing:
                request.unsent = max(request.unsent, end)
            while not self._passing and self._receive(0):
                pass
        finally:
            for request in [*self._requests.values(), *self._backlog]:
                request.give_up(reason)
            self._requests.clear()
            self._backlog.clear()
            self.handle.free()

    def _new_number(self) -> int:
        while True:
            self._last_number = self._last_number % _HALF + 1
            if self._last_number not in self._requests and self._last_number << 32 not in self._subscribed:
                return self._last_number

    def _tend_streams(self) -> None:
        for stream in list(self._streams):
            if stream.is_closed or stream.error:
                self._unsubscribe(stream)
                self._streams.remove(stream)
            elif stream.tag is None and stream.has_room():
                tag = self._new_number() << 32
                if refusal := self.handle.subscribe(stream.packed(tag)):
                    stream.fail(refusal)
                else:
                    stream.tag, self._subscribed[tag] = tag, stream

    def _unsubscribe(self, stream: Stream) -> None:
        if stream.tag is not None:
            self.handle.unsubscribe(stream.tag)
            stream.tag = None

    def _next_batch(self, now: float) -> list[tuple[Request, int]]:
        """The oldest requests of one kind that fit into a call, and the index at which each one's part ends."""
        batch: list[tuple[Request, int]] = []
        room = max(self._room, _OFFERED_COUNT) if self.by_key else self._room
        room_bytes = _CALL_BYTES
        for request in self._backlog:
            if not request.is_wanted():
                request.give_up("the task was cancelled")
            elif request.expiry is not None and request.expiry <= now and request.unsent < len(request.payloads):
                request.refuse_unsent(Refused(Code.EXPIRED, "the deadline passed before the command was sent, so it was not executed"))
            if request.unsent == len(request.payloads):
                continue
            if room <= 0 or room_bytes <= 0 or (batch and request.kind != batch[0][0].kind):
                break
            end, last = request.unsent, min(len(request.payloads), request.unsent + room)
            if (size := sum(map(len, request.payloads[end:last]))) < room_bytes:
                end, room_bytes = last, room_bytes - size
            while end < last and room_bytes > 0:
                room_bytes -= len(request.payloads[end])
                end += 1
            room -= end - request.unsent
            batch.append((request, end))
        return batch

    def _send(self) -> bool:
        """Makes one call of the library. Returns whether it may take more."""
        now = time.monotonic()
        batch = self._next_batch(now)
        refusal = None
        if batch:
            payloads = [payload for request, end in batch for payload in request.payloads[request.unsent:end]]
            data, (first, _) = b"".join(payloads), batch[0]
            self._passing = batch
            if len(batch) == 1 and not first.read and not self.by_key and not first.keys and data and len(set(map(len, payloads))) == 1:
                taken, refusal = self.handle.send_packed(self.structs([(first, first.unsent + 1)], data, now)[0], len(payloads))
            else:
                keys = [key for request, end in batch for key in request.keys[request.unsent:end]]
                taken, refusal = self.handle.send(self.structs(batch, data, now), bool(first.read), keys, first.shard)
            self._room -= taken
            for request, end in batch:
                count = min(taken, end - request.unsent)
                taken -= count
                request.unsent += count
                if count:
                    self._requests[request.number] = request
                    self._tags_out[request.number] = self._tags_out.get(request.number, 0) + count
                if request.unsent < end:
                    if refusal and refusal.code != Code.OVERLOADED:
                        request.unsent += 1
                        request.settle(request.unsent - 1, refusal)
                    break
            self._passing = []
        while self._backlog and self._backlog[0].unsent == len(self._backlog[0].payloads):
            self._backlog.popleft()
        return bool(batch) and not (refusal and refusal.code == Code.OVERLOADED)

    def structs(self, batch: list[tuple[Request, int]], data: bytes, now: float) -> list[bytes]:
        """A trireme_command or a trireme_query for each payload. They point into `data`."""
        structs: list[bytes] = []
        address = _library.address_of(data)
        pack, size = COMMAND.pack, COMMAND.size
        for request, end in batch:
            if self._requests.get(request.number) is not request:
                request.number = self._new_number()
            flags = (_library.DEADLINE_IS_TIME if request.deadline_us else 0) | (_library.WAIT_FOR_LOCK if request.waits_for_locks else 0)
            deadline_us = request.deadline_us if request.expiry is None else math.ceil((request.expiry - now) * 1e6)
            for tag, payload in enumerate(request.payloads[request.unsent:end], request.number << 32 | request.unsent):
                if request.read:
                    structs.append(QUERY.pack(QUERY.size, request.read[0], address, len(payload), tag, request.read[1]))
                else:
                    structs.append(pack(size, flags, address, len(payload), tag, deadline_us))
                address += len(payload)
        return structs

    def _receive(self, timeout_ms: int) -> int:
        return self._take(self.handle.poll(timeout_ms))

    def _take(self, completions: list[Completion]) -> int:
        if len(completions) > 1 and self._take_row(completions):
            return len(completions)
        # By tag: a subscription's entries, and how it has ended.
        news: dict[int, list[Entry]] = {}
        endings: dict[int, Error] = {}
        is_end_seen = False
        for kind, tag, address, length, position, code, version, time_us, session in completions:
            value = MEMORY[address:address + length]
            if request := self._requests.get(tag >> 32):
                self._count_back(request, 1)
                if kind == _library.REFUSED and code in _REFUSES_ALL and not request.read:
                    refusal = Refused(Code(code), value.decode(errors="replace"))
                    is_waited_for = bool(request.missing) and request.is_wanted()
                    is_waited_for |= self._refuse_backlog(refusal)
                    if code == Code.SESSION_ENDED:
                        is_end_seen |= is_waited_for
                        self._unseen_end = None if is_end_seen else refusal
                if request.missing:
                    request.settle(tag & _HALF, Reply(value, position) if kind == _library.REPLY else _error(kind, code, value, position))
            elif tag in self._subscribed:
                entries = news.setdefault(tag, [])
                if kind == _library.ENTRY:
                    entries.append(Entry(value, position, time_us, session or None, version))
                else:
                    endings[tag] = closed() if kind == _library.REPLY else _error(kind, code, value, position)
        for tag, entries in news.items():
            self._deliver(tag, entries, endings.get(tag))
        return len(completions)

    def _take_row(self, completions: list[Completion]) -> bool:
        """Takes them at once if they are replies to neighbouring commands of one request."""
        first, count = completions[0][1], len(completions)
        request = self._requests.get(first >> 32)
        if not request or completions[-1][1] != first + count - 1 or request.missing < count:
            return False
        kind_of_reply = _library.REPLY
        replies = [Reply(MEMORY[address:address + length], position)
                   for wanted, (kind, tag, address, length, position, _, _, _, _) in enumerate(completions, first)
                   if kind == kind_of_reply and tag == wanted]
        if len(replies) < count:
            return False
        self._count_back(request, count)
        request.settle_row(first & _HALF, replies)
        return True

    def _count_back(self, request: Request, count: int) -> None:
        self._room += count
        self._tags_out[request.number] -= count
        if not self._tags_out[request.number]:
            del self._requests[request.number], self._tags_out[request.number]

    def _refuse_backlog(self, refusal: Refused) -> bool:
        """Refuses the commands that have not been sent, and returns whether somebody waited for one. Reads keep no order, so they stay."""
        is_seen = False
        for _ in range(len(self._backlog)):
            if self._backlog[0].read:
                self._backlog.rotate(-1)
            else:
                is_seen |= bool(self._backlog[0].missing) and self._backlog[0].is_wanted()
                self._backlog[0].refuse_unsent(refusal)
                self._backlog.popleft()
        return is_seen

    def _deliver(self, tag: int, entries: list[Entry], ending: Error | None) -> None:
        stream = self._subscribed.pop(tag) if ending else self._subscribed[tag]
        if stream.tag != tag:
            return  # They were in flight when the buffer filled up. They come again under the next tag.
        if self.by_key and entries:
            add_cursors(entries, self.handle.cursor(tag))
        for entry in entries:
            if stream.add(entry):
                return self._unsubscribe(stream)
        if ending:
            stream.tag = None
            stream.fail(ending)


def _error(kind: int, code: int, sentence: bytes, position: bytes) -> Error:
    message = sentence.decode(errors="replace")
    if code == Code.TRIMMED and position != NO_POSITION:
        return Trimmed(Code.TRIMMED, message, feed_position(position))
    return (Refused if kind == _library.REFUSED else OutcomeUnknown)(Code(code), message)
