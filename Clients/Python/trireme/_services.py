"""The clients of a typed service, for blocking code and for asyncio. They add the schema to `Client` and `AsyncClient`."""
from __future__ import annotations

import asyncio
from collections.abc import Iterable, Sequence
from typing import Any

from ._asyncio import AsyncClient, AsyncSubscription
from ._blocking import Client, Subscription
from ._errors import BatchError, Code, Error
from ._positions import CommandPosition
from ._requests import Deadline, Key
from ._schema import Role, Schema
from ._settings import Settings, checked
from ._streams import BUFFER_BYTES, Beginning
from ._typed import Decoder, TypedEntry, TypedReply, all_of, has_undecoded, in_background, only
from ._values import Entry, Feed, Reply, Strength

_ROLES = {Feed.EVENTS: Role.EVENT, Feed.COMMANDS: Role.COMMAND}


def _encoded(schema: Schema, commands: Iterable[Any]) -> list[bytes]:
    if isinstance(commands, (str, bytes, dict)):
        raise TypeError(f"the commands are one {type(commands).__name__}; pass a list, or call submit")
    return schema.encode_all(Role.COMMAND, commands)


class Service:
    """As `Client`, with values in the place of bytes. A value that does not fit the schema raises ValueError, and nothing is sent."""

    def __init__(self, settings: str | Settings) -> None:
        self._decoder = in_background(lambda: Decoder(checked(settings))).result()
        self.raw = Client(settings, _schema=self._decoder.schema)

    @property
    def schema(self) -> Any:
        """The service's types, as `json.loads` gives them."""
        return self._decoder.schema.describe()

    def submit(self, command: Any, *, key: Key | None = None, deadline: Deadline = None, timeout: float | None = None) -> TypedReply:
        data = self._decoder.schema.encode(Role.COMMAND, command)
        raw = self.raw.submit(data, key=key, deadline=deadline, timeout=timeout)
        return self._decoder.reply(Role.REPLY, raw) or only(self._decode(Role.REPLY, [raw]))

    def submit_many(
        self, commands: Iterable[Any], *, keys: Iterable[Key] | None = None, deadline: Deadline = None, timeout: float | None = None
    ) -> list[TypedReply]:
        try:
            raw = self.raw.submit_many(_encoded(self._decoder.schema, commands), keys=keys, deadline=deadline, timeout=timeout)
        except BatchError as error:
            outcomes = error.outcomes
        else:
            return self._decoder.replies(raw) or all_of(self._decode(Role.REPLY, raw))
        return all_of(self._decode(Role.REPLY, outcomes))

    def query(
        self, query: Any, strength: Strength | CommandPosition = Strength.LINEARIZABLE, *, key: Key | None = None,
        shard: int | None = None, timeout: float | None = None
    ) -> TypedReply:
        data = self._decoder.schema.encode(Role.QUERY, query)
        raw = self.raw.read(data, strength, key=key, shard=shard, timeout=timeout)
        return self._decoder.reply(Role.ANSWER, raw) or only(self._decode(Role.ANSWER, [raw]))

    def subscribe(self, start: Beginning, *, feed: Feed = Feed.EVENTS, buffer_bytes: int = BUFFER_BYTES) -> TypedSubscription:
        return TypedSubscription(self.raw.subscribe(start, feed=feed, buffer_bytes=buffer_bytes), self._decoder, _ROLES[feed])

    def close(self, timeout: float = 5.0) -> None:
        self.raw.close(timeout)

    def __enter__(self) -> Service:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    def _decode(self, role: Role, raw: Sequence[Reply | Error]) -> list[TypedReply | Error]:
        outcomes = self._decoder.outcomes(role, raw)
        if not has_undecoded(raw, outcomes):
            return outcomes
        in_background(self._decoder.refresh).result()
        return self._decoder.outcomes(role, raw)


class TypedSubscription:
    """As `Subscription`. An entry that does not decode raises `Refused`, and is not skipped."""

    def __init__(self, raw: Subscription, decoder: Decoder, role: Role) -> None:
        self._raw, self._decoder, self._role = raw, decoder, role
        self._taken: Entry | None = None

    def get(self, timeout: float | None = None) -> TypedEntry | None:
        self._taken = self._taken or self._raw.get(timeout)
        if not self._taken:
            return None
        try:
            entry = self._decoder.entry(self._role, self._taken)
        except Error:
            in_background(self._decoder.refresh).result()
            entry = self._decoder.entry(self._role, self._taken)
        self._taken = None
        return entry

    def close(self) -> None:
        self._raw.close()

    def __iter__(self) -> TypedSubscription:
        return self

    def __next__(self) -> TypedEntry:
        if entry := self.get():
            return entry
        raise StopIteration

    def __enter__(self) -> TypedSubscription:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()


class AsyncService:
    """As `AsyncClient`, with values in the place of bytes. It fetches the schema on a thread of its own."""

    def __init__(self, settings: str | Settings) -> None:
        self._settings = checked(settings)
        self._connection: tuple[AsyncClient, Decoder] | None = None

    async def connect(self) -> AsyncService:
        if self._connection:
            raise Error(Code.INVALID_ARGUMENT, "the client has connected before: make a new one")
        decoder = await asyncio.wrap_future(in_background(lambda: Decoder(self._settings)))
        self._connection = (await AsyncClient(self._settings, _schema=decoder.schema).connect(), decoder)
        return self

    @property
    def raw(self) -> AsyncClient:
        return self._connected()[0]

    @property
    def schema(self) -> Any:
        """The service's types, as `json.loads` gives them."""
        return self._connected()[1].schema.describe()

    async def submit(self, command: Any, *, key: Key | None = None, deadline: Deadline = None, timeout: float | None = None) -> TypedReply:
        client, decoder = self._connected()
        raw = await client.submit(decoder.schema.encode(Role.COMMAND, command), key=key, deadline=deadline, timeout=timeout)
        return decoder.reply(Role.REPLY, raw) or only(await self._decode(Role.REPLY, [raw]))

    async def submit_many(
        self, commands: Iterable[Any], *, keys: Iterable[Key] | None = None, deadline: Deadline = None, timeout: float | None = None
    ) -> list[TypedReply]:
        client, decoder = self._connected()
        try:
            raw = await client.submit_many(_encoded(decoder.schema, commands), keys=keys, deadline=deadline, timeout=timeout)
        except BatchError as error:
            outcomes = error.outcomes
        else:
            return decoder.replies(raw) or all_of(await self._decode(Role.REPLY, raw))
        return all_of(await self._decode(Role.REPLY, outcomes))

    async def query(
        self, query: Any, strength: Strength | CommandPosition = Strength.LINEARIZABLE, *, key: Key | None = None,
        shard: int | None = None, timeout: float | None = None
    ) -> TypedReply:
        client, decoder = self._connected()
        raw = await client.read(decoder.schema.encode(Role.QUERY, query), strength, key=key, shard=shard, timeout=timeout)
        return decoder.reply(Role.ANSWER, raw) or only(await self._decode(Role.ANSWER, [raw]))

    def subscribe(self, start: Beginning, *, feed: Feed = Feed.EVENTS, buffer_bytes: int = BUFFER_BYTES) -> AsyncTypedSubscription:
        return AsyncTypedSubscription(self.raw.subscribe(start, feed=feed, buffer_bytes=buffer_bytes), self._connected()[1], _ROLES[feed])

    async def close(self, timeout: float = 5.0) -> None:
        if self._connection:
            await self.raw.close(timeout)

    async def __aenter__(self) -> AsyncService:
        return self if self._connection else await self.connect()

    async def __aexit__(self, *exception: object) -> None:
        await self.close()

    def _connected(self) -> tuple[AsyncClient, Decoder]:
        if not self._connection:
            raise Error(Code.INVALID_ARGUMENT, "the client is not connected: enter it with async with, or await its connect()")
        return self._connection

    async def _decode(self, role: Role, raw: Sequence[Reply | Error]) -> list[TypedReply | Error]:
        decoder = self._connected()[1]
        outcomes = decoder.outcomes(role, raw)
        if not has_undecoded(raw, outcomes):
            return outcomes
        await asyncio.wrap_future(in_background(decoder.refresh))
        return decoder.outcomes(role, raw)


class AsyncTypedSubscription:
    """As `AsyncSubscription`. An entry that does not decode raises `Refused`, and is not skipped."""

    def __init__(self, raw: AsyncSubscription, decoder: Decoder, role: Role) -> None:
        self._raw, self._decoder, self._role = raw, decoder, role
        self._taken: Entry | None = None

    def close(self) -> None:
        self._raw.close()

    def __aiter__(self) -> AsyncTypedSubscription:
        return self

    async def __anext__(self) -> TypedEntry:
        taken: Entry = self._taken or await self._raw.__anext__()
        self._taken = taken
        try:
            entry = self._decoder.entry(self._role, taken)
        except Error:
            await asyncio.wrap_future(in_background(self._decoder.refresh))
            entry = self._decoder.entry(self._role, taken)
        self._taken = None
        return entry

    async def __aenter__(self) -> AsyncTypedSubscription:
        return self

    async def __aexit__(self, *exception: object) -> None:
        self.close()
