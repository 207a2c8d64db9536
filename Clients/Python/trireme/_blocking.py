"""The client for blocking code. A thread of its own runs the driver, and callers wait on queues that Ctrl-C interrupts.

While the driver has nothing to do, a caller makes a lone request itself (`Loan`).
"""
from __future__ import annotations

import contextlib
import math
import os
import queue
import selectors
import threading
import time
import weakref
from collections.abc import Callable, Iterable

from ._driver import Driver, closed
from ._errors import Code, Error
from ._library import check_process
from ._loan import IS_SAFE, Loan
from ._positions import CommandPosition
from ._requests import Bytes, Deadline, Key, Request
from ._schema import Schema
from ._settings import Settings, seconds
from ._streams import BUFFER_BYTES, Beginning, Stream
from ._values import Entry, Feed, Reply, Strength

# The longest wait in the library. A closed subscription is noticed within it.
_TICK_MS = 50
# How long closing waits for the cluster to confirm the end of the session.
_FAREWELL_SECONDS = 0.5


class _Worker:
    """The thread. It does not refer to its `Client`, so a client that nobody uses is collected."""

    def __init__(self, settings: str | Settings, schema: Schema | None) -> None:
        self.driver = Driver(settings, schema.pointer if schema else None)
        self.process = os.getpid()
        self.connected: queue.SimpleQueue[Error | None] = queue.SimpleQueue()
        self.loan: Loan | None = None
        self._bell: queue.SimpleQueue[None] = queue.SimpleQueue()
        self._close_by = math.inf
        self._has_ended = False
        self._maker = threading.get_native_id()
        self._selector: selectors.BaseSelector | None = None
        self._thread = threading.Thread(target=self._run, name="trireme", daemon=True)
        self._thread.start()

    def post(self, work: Callable[[], object]) -> None:
        check_process(self.process)
        if loan := self.loan:
            loan.end_if_own()
        self.driver.inbox.append(work)
        if self._has_ended:
            self.driver.run_inbox()
        else:
            self.driver.handle.wake()
            if self.loan:
                self._bell.put(None)

    def close(self, timeout: float) -> None:
        if os.getpid() != self.process:
            return  # The session is the parent's.
        self._close_by = min(self._close_by, time.monotonic() + timeout)
        self.post(self.driver.begin_closing)
        if threading.current_thread() is not self._thread:
            self._thread.join()

    def _run(self) -> None:
        try:
            # Under gevent or eventlet this is no real thread, and a wait in the library would stop all others.
            if threading.get_native_id() == self._maker:
                self._selector = selectors.DefaultSelector()
                self._selector.register(self.driver.handle.descriptor(), selectors.EVENT_READ)
            has_more = True
            if self._connect():
                while self._close_by == math.inf or (time.monotonic() < self._close_by and not self.driver.is_idle):
                    was_lent = IS_SAFE and not self._selector and self.driver.is_free and self._lend()
                    has_more = self.driver.step(0 if was_lent else self._wait_ms(has_more))
        finally:
            try:
                if self._selector:
                    self._selector.close()
                self.driver.run_inbox()
                self.driver.finish(_FAREWELL_SECONDS if self.driver.is_idle else 0)
            finally:
                self._has_ended = True
                self.driver.run_inbox()
                self.connected.put(closed())

    def _lend(self) -> bool:
        """Leaves the client to the callers for a tick, or until there is work."""
        self.loan = loan = Loan(self.driver, lambda: self._bell.put(None))
        is_due = bool(self.driver.inbox)
        while not (is_due and loan.reclaim()):
            with contextlib.suppress(queue.Empty):
                self._bell.get(timeout=_TICK_MS / 1000)
            is_due = True
        self.loan = None
        return True

    def _wait_ms(self, has_more: bool) -> int:
        """How long the next call may wait in the library. A green thread waits here instead."""
        if not self._selector:
            return _TICK_MS
        time.sleep(0)
        if not has_more and not self.driver.inbox:
            self._selector.select(_TICK_MS / 1000)
        return 0

    def _connect(self) -> bool:
        end = time.monotonic() + self.driver.handle.connect_timeout
        while True:
            error = self.driver.handle.why_unconnected(self._wait_ms(False))
            if not error or error.code != Code.UNAVAILABLE or time.monotonic() >= end or self._close_by != math.inf:
                self.connected.put(error)
                return error is None


class Client:
    """A connection to a cluster. Any number of threads may share it, and their requests share batches.

    Making one waits until a replica has accepted it. It retries in a session of its own, so each command executes once.
    """

    def __init__(self, settings: str | Settings, *, _schema: Schema | None = None) -> None:
        self._worker = _Worker(settings, _schema)
        # This also runs when the interpreter exits, while the thread is still alive.
        weakref.finalize(self, self._worker.close, 0)
        try:
            if error := self._worker.connected.get():
                raise error
        except BaseException:
            self._worker.close(0)
            raise

    def submit(self, command: Bytes, *, key: Key | None = None, deadline: Deadline = None, timeout: float | None = None) -> Reply:
        """Executes a command once. It is not executed after `deadline`. `timeout` only ends the waiting."""
        return self._wait(Request.of_command(command, key, deadline, timeout)).reply()

    def submit_many(
        self, commands: Iterable[Bytes], *, keys: Iterable[Key] | None = None, deadline: Deadline = None, timeout: float | None = None
    ) -> list[Reply]:
        """Executes each command once, and returns the replies in the commands' order. Raises `BatchError` if one has no reply."""
        return self._wait(Request.of_commands(commands, keys, deadline, timeout)).replies()

    def read(
        self, query: Bytes = b"", strength: Strength | CommandPosition = Strength.LINEARIZABLE, *, key: Key | None = None,
        shard: int | None = None, timeout: float | None = None
    ) -> Reply:
        """Asks a replica's state machine. A read writes nothing to the log."""
        return self._wait(Request.of_read(query, key, strength, timeout, shard)).reply()

    def subscribe(self, start: Beginning, *, feed: Feed = Feed.EVENTS, buffer_bytes: int = BUFFER_BYTES) -> Subscription:
        """Follows a feed, without gaps or duplicates. At most `buffer_bytes` and one entry wait for the consumer."""
        return Subscription(self, start, feed, buffer_bytes)

    def close(self, timeout: float = 5.0) -> None:
        """Ends the subscriptions, waits up to `timeout` for other threads' requests, and closes the session. It may be called again."""
        self._worker.close(seconds("timeout", timeout))

    def __enter__(self) -> Client:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    def _wait(self, request: Request) -> Request:
        if not request.payloads:
            return request
        worker = self._worker
        check_process(worker.process)
        end = None if request.timeout is None else time.monotonic() + request.timeout
        done: queue.SimpleQueue[None] = queue.SimpleQueue()
        request.notify = lambda: done.put(None)
        try:
            is_answered = loan.call(request) if len(request.payloads) == 1 and (loan := worker.loan) else None
            if is_answered is None:
                worker.post(lambda: worker.driver.add_request(request))
            if not is_answered:
                done.get(timeout=None if end is None else max(0, end - time.monotonic()))
        except queue.Empty:
            # Only the driver knows what it has sent.
            worker.post(lambda: request.give_up(f"the timeout of {request.timeout:g} s ended"))
            done.get()
        except BaseException:
            if os.getpid() == worker.process:
                worker.post(lambda: request.give_up("the caller was interrupted"))
            raise
        return request


class Subscription:
    """An iterator over a feed's entries, for one thread at a time. Any thread may close it, which ends the iteration."""

    def __init__(self, client: Client, start: Beginning, feed: Feed, buffer_bytes: int) -> None:
        changes: queue.SimpleQueue[None] = queue.SimpleQueue()

        def notify() -> None:
            if changes.empty():
                changes.put(None)

        self._client = client
        self._changes = changes
        self._stream = stream = Stream(start, feed, buffer_bytes, notify)
        weakref.finalize(self, stream.close).atexit = False
        driver = client._worker.driver
        client._worker.post(lambda: driver.add_stream(stream))

    def get(self, timeout: float | None = None) -> Entry | None:
        """The next entry, or None when `timeout` is over or the subscription is closed."""
        end = None if timeout is None else time.monotonic() + seconds("timeout", timeout)
        worker = self._client._worker
        check_process(worker.process)
        while not self._stream.is_closed:
            if entry := self._stream.take(worker.driver.handle.wake):
                return entry
            try:
                self._changes.get(timeout=None if end is None else max(0, end - time.monotonic()))
            except queue.Empty:
                break
        return None

    def close(self) -> None:
        self._stream.close()

    def __iter__(self) -> Subscription:
        return self

    def __next__(self) -> Entry:
        if entry := self.get():
            return entry
        raise StopIteration

    def __enter__(self) -> Subscription:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()
