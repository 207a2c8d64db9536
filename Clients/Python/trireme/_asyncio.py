"""The client for asyncio. The event loop runs the driver when the library's descriptor is readable, or after tasks have made requests."""
from __future__ import annotations

import asyncio
import contextlib
import os
import weakref
from collections.abc import Callable, Iterable

from ._driver import Driver
from ._errors import Code, Error
from ._library import check_process
from ._positions import CommandPosition
from ._requests import Bytes, Deadline, Key, Request
from ._schema import Schema
from ._settings import Settings, seconds
from ._streams import BUFFER_BYTES, Beginning, Stream
from ._values import Entry, Feed, Reply, Strength


class _Pump:
    """The event loop's callbacks. They do not refer to their `AsyncClient`, so a client that nobody uses is collected."""

    def __init__(self, settings: str | Settings, schema: Schema | None) -> None:
        self.loop = asyncio.get_running_loop()
        self.driver = Driver(settings, schema.pointer if schema else None)
        self.has_ended = False
        # None once a replica has accepted the client.
        self.why_unconnected = self.driver.handle.why_unconnected(0)
        self._process = os.getpid()
        self._is_scheduled = False
        self._stepped = asyncio.Event()
        self._descriptor = self.driver.handle.descriptor()
        self.loop.add_reader(self._descriptor, self._step)

    @property
    def is_connecting(self) -> bool:
        return self.why_unconnected is not None and self.why_unconnected.code == Code.UNAVAILABLE

    def check_caller(self) -> None:
        check_process(self._process)
        if asyncio.get_running_loop() is not self.loop:
            raise Error(Code.INVALID_ARGUMENT, "the client belongs to the event loop that connected it: connect another one in this loop")

    def schedule(self) -> None:
        """The step runs after all tasks that are ready now, so their requests share a batch."""
        if not self._is_scheduled and not self.has_ended:
            self._is_scheduled = True
            self.loop.call_soon(self._step)

    async def until(self, condition: Callable[[], bool], timeout: float) -> None:
        end = self.loop.time() + timeout
        while not self.has_ended and not condition() and self.loop.time() < end:
            # The library's timers cause 20 steps a second.
            self._stepped.clear()
            await self._stepped.wait()

    def finish(self) -> None:
        if not self.has_ended:
            self.has_ended = True
            self.loop.remove_reader(self._descriptor)
            self._stepped.set()
            self.driver.finish(0)

    def abandon(self) -> None:
        """For a client that is collected, or still open when the interpreter exits. Any thread may call this."""
        if os.getpid() != self._process or self.has_ended:
            return
        # A closed loop refuses to wake the tasks that it has left behind.
        with contextlib.suppress(RuntimeError):
            if self.loop.is_closed():
                self.finish()
            else:
                self.loop.call_soon_threadsafe(self.finish)

    def _step(self) -> None:
        self._is_scheduled = False
        if self.has_ended:
            return
        try:
            if self.is_connecting:
                self.why_unconnected = self.driver.handle.why_unconnected(0)
            has_more = self.why_unconnected is None and self.driver.step(0)
        except BaseException:
            # Ctrl-C may have cut the step short. Going on could send a command twice, or skip an entry.
            self.finish()
            raise
        self._stepped.set()
        if has_more:
            self.schedule()


class AsyncClient:
    """A connection to a cluster, for the tasks of one event loop. It starts no thread.

    Enter it with `async with`, or await `connect`. It retries in a session of its own, so each command executes once.
    A cancelled call sends nothing more. A command that it has sent may still be executed.
    """

    def __init__(self, settings: str | Settings, *, _schema: Schema | None = None) -> None:
        self._settings = settings
        self._schema = _schema
        self._pump: _Pump | None = None

    async def connect(self) -> AsyncClient:
        """Waits until a replica has accepted the client, and returns the client."""
        if self._pump:
            raise Error(Code.INVALID_ARGUMENT, "the client has connected before: make a new one")
        self._pump = pump = _Pump(self._settings, self._schema)
        weakref.finalize(self, pump.abandon)
        try:
            await pump.until(lambda: not pump.is_connecting, pump.driver.handle.connect_timeout)
            if pump.why_unconnected:
                raise pump.why_unconnected
        except BaseException:
            self._pump = None
            pump.finish()
            raise
        return self

    async def submit(self, command: Bytes, *, key: Key | None = None, deadline: Deadline = None, timeout: float | None = None) -> Reply:
        """Executes a command once. It is not executed after `deadline`. `timeout` only ends the waiting."""
        return (await self._wait(Request.of_command(command, key, deadline, timeout))).reply()

    async def submit_many(
        self, commands: Iterable[Bytes], *, keys: Iterable[Key] | None = None, deadline: Deadline = None, timeout: float | None = None
    ) -> list[Reply]:
        """Executes each command once, and returns the replies in the commands' order. Raises `BatchError` if one has no reply."""
        return (await self._wait(Request.of_commands(commands, keys, deadline, timeout))).replies()

    async def read(
        self, query: Bytes = b"", strength: Strength | CommandPosition = Strength.LINEARIZABLE, *, key: Key | None = None,
        shard: int | None = None, timeout: float | None = None
    ) -> Reply:
        """Asks a replica's state machine. A read writes nothing to the log."""
        return (await self._wait(Request.of_read(query, key, strength, timeout, shard))).reply()

    def subscribe(self, start: Beginning, *, feed: Feed = Feed.EVENTS, buffer_bytes: int = BUFFER_BYTES) -> AsyncSubscription:
        """Follows a feed, without gaps or duplicates. At most `buffer_bytes` and one entry wait for the consumer."""
        return AsyncSubscription(self, start, feed, buffer_bytes)

    async def close(self, timeout: float = 5.0) -> None:
        """Ends the subscriptions, waits up to `timeout` for other tasks' requests, and closes the session. It may be called again."""
        timeout = seconds("timeout", timeout)
        if not self._pump or self._pump.has_ended:
            return
        pump = self._connected()
        try:
            pump.driver.begin_closing()
            await pump.until(lambda: pump.driver.is_idle, timeout)
        finally:
            pump.finish()

    async def __aenter__(self) -> AsyncClient:
        return self if self._pump else await self.connect()

    async def __aexit__(self, *exception: object) -> None:
        await self.close()

    def _connected(self) -> _Pump:
        if not self._pump:
            raise Error(Code.INVALID_ARGUMENT, "the client is not connected: enter it with async with, or await its connect()")
        self._pump.check_caller()
        return self._pump

    async def _wait(self, request: Request) -> Request:
        pump = self._connected()
        if not request.payloads:
            return request
        done: asyncio.Future[None] = pump.loop.create_future()
        request.notify = lambda: None if done.done() else done.set_result(None)
        request.is_wanted = lambda: not done.cancelled()
        pump.driver.add_request(request)
        pump.schedule()
        timer = None
        if request.timeout is not None:
            timer = pump.loop.call_later(request.timeout, request.give_up, f"the timeout of {request.timeout:g} s ended")
        try:
            await done
        finally:
            if timer:
                timer.cancel()
            if request.missing:
                request.give_up("the task was cancelled")
        return request


class AsyncSubscription:
    """An asynchronous iterator over a feed's entries. A cancelled wait loses no entry. Closing it ends the iteration."""

    def __init__(self, client: AsyncClient, start: Beginning, feed: Feed, buffer_bytes: int) -> None:
        self._client = client
        self._pump = client._connected()
        self._changed = asyncio.Event()
        self._stream = Stream(start, feed, buffer_bytes, self._changed.set)
        weakref.finalize(self, self._stream.close).atexit = False
        self._pump.driver.add_stream(self._stream)
        self._pump.schedule()

    def close(self) -> None:
        self._stream.close()

    def __aiter__(self) -> AsyncSubscription:
        return self

    async def __anext__(self) -> Entry:
        self._pump.check_caller()
        while not self._stream.is_closed:
            if entry := self._stream.take(self._pump.schedule):
                return entry
            self._changed.clear()
            await self._changed.wait()
        raise StopAsyncIteration

    async def __aenter__(self) -> AsyncSubscription:
        return self

    async def __aexit__(self, *exception: object) -> None:
        self.close()
