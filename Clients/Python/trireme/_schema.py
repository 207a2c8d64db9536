"""A typed service's schema. Where its codecs give up, the library translates between bytes and JSON, and this file between JSON and Python's values."""
from __future__ import annotations

import ctypes
import dataclasses
import datetime
import decimal
import enum
import json
import math
import uuid
import weakref
from collections.abc import Callable, Iterable, Mapping
from typing import Any

from . import _library
from ._codec import UNUSUAL, Compiler
from ._errors import Code, Error
from ._handle import options_of
from ._settings import Settings, seconds


class Role(enum.IntEnum):
    """Which of the service's types a value has."""

    COMMAND = 0
    REPLY = 1
    QUERY = 2
    ANSWER = 3
    EVENT = 4


def _dictionary(pairs: list[list[Any]]) -> Any:
    try:
        return {key: value for key, value in pairs}
    except TypeError:  # Its keys are structs or lists.
        return [tuple(pair) for pair in pairs]


_TAGS: dict[str, Callable[[Any], Any]] = {
    "$bytes": bytes.fromhex, "$integer": int, "$float": float, "$decimal": decimal.Decimal, "$uuid": uuid.UUID, "$dictionary": _dictionary}


def _from_json(members: dict[str, Any]) -> Any:
    names = list(members)
    if len(names) == 1 and names[0] in _TAGS:
        return _TAGS[names[0]](members[names[0]])
    is_tuple = names and names == [str(place) for place in range(len(names))]
    return tuple(members.values()) if is_tuple else members


def _with_datetimes(members: dict[str, Any]) -> Any:
    if list(members) == ["_time"] and isinstance(members["_time"], (int, float)):
        try:
            return datetime.datetime(2001, 1, 1, tzinfo=datetime.timezone.utc) + datetime.timedelta(seconds=members["_time"])
        except (OverflowError, ValueError):  # No datetime has it.
            return members
    return _from_json(members)


def _to_json(value: Any) -> Any:
    if value is None or isinstance(value, (str, int)):
        return value
    if isinstance(value, float):
        return value if math.isfinite(value) else str(value)
    if isinstance(value, (bytes, bytearray, memoryview)):
        return {"$bytes": value.hex()}
    if isinstance(value, (decimal.Decimal, uuid.UUID)):
        return str(value)
    if isinstance(value, datetime.datetime):
        return {"$date": value.isoformat()}
    if isinstance(value, Mapping):
        if all(isinstance(key, str) for key in value):
            return {key: _to_json(part) for key, part in value.items()}
        return [[_to_json(key), _to_json(part)] for key, part in value.items()]
    if isinstance(value, (list, tuple, set, frozenset)):
        return [_to_json(part) for part in value]
    if dataclasses.is_dataclass(value) and not isinstance(value, type):
        return {field.name: _to_json(getattr(value, field.name)) for field in dataclasses.fields(value)}
    raise TypeError(f"a {type(value).__name__} has no encoding; use numbers, texts, bytes, lists, dicts or dataclasses")


class Schema:
    """Making one asks the cluster, and blocks until it answers. Any thread may use it."""

    def __init__(self, settings: Settings) -> None:
        options, timeout = options_of(settings), seconds("connect_timeout", settings.connect_timeout)
        self._c = _library.load()
        self._hook = _with_datetimes if settings.datetimes else _from_json
        self.pointer = ctypes.c_void_p()
        timeout_ms = min(math.ceil(timeout * 1000), 2**31 - 1)
        _library.check(self._c.trireme_fetch_schema, ctypes.byref(options), timeout_ms, ctypes.byref(self.pointer))
        weakref.finalize(self, self._c.trireme_schema_free, self.pointer).atexit = False
        described = self.describe()
        compiler = Compiler(described["types"])
        self._encoders = [compiler.encoder(described[role.name.lower()]) for role in Role]
        self._decoders = [compiler.decoder(described[role.name.lower()]) for role in Role]

    def describe(self) -> Any:
        return json.loads(_library.filled(self._c.trireme_get_schema, self.pointer))

    def encode(self, role: Role, value: Any) -> bytes:
        """Raises ValueError, with the field that does not fit."""
        try:
            return self._encoders[role](value) or b"\0"
        except UNUSUAL:
            pass
        return self.encode_by_json(role, value)

    def encode_all(self, role: Role, values: Iterable[Any]) -> list[bytes]:
        values, encoder = list(values), self._encoders[role]
        try:
            return [encoder(value) or b"\0" for value in values]
        except UNUSUAL:
            pass
        return [self.encode(role, value) for value in values]

    def encode_by_json(self, role: Role, value: Any) -> bytes:
        text = json.dumps(_to_json(value)).encode()
        try:
            return _library.filled(self._c.trireme_encode, self.pointer, role, _library.TAGGED, text, capacity=len(text) + 64)
        except Error as error:
            raise (ValueError(error.message) if error.code == Code.INVALID_ARGUMENT else error) from None

    def decode(self, role: Role, data: bytes) -> Any:
        """Raises Error, with the code UNSUPPORTED_VERSION for a case that this schema lacks."""
        try:
            return self._decoders[role](data)
        except UNUSUAL:
            pass
        return self.decode_by_json(role, data)

    def decode_all(self, role: Role, values: list[bytes]) -> list[Any]:
        try:
            return [*map(self._decoders[role], values)]
        except UNUSUAL:
            pass
        return [self.decode(role, data) for data in values]

    def decode_by_json(self, role: Role, data: bytes) -> Any:
        value = _library.BYTES.pack(_library.address_of(data), len(data))
        text = _library.filled(self._c.trireme_decode, self.pointer, role, _library.TAGGED, value, capacity=4 * len(data) + 256)
        return json.loads(text, object_hook=self._hook)
