"""Translates the usual values straight to a service's bytes and back (docs/reference/encoding.md), which is far quicker than through JSON.

A function that this file makes raises one of `UNUSUAL` for all else: a rare type, a rare form of a value, an added field, and every mistake.
The library then translates that value, or says what is wrong with it.
"""
from __future__ import annotations

import dataclasses
import math
import operator
import struct
from collections.abc import Callable
from typing import Any, NamedTuple, NoReturn

UNUSUAL = (LookupError, TypeError, ValueError, struct.error)


class Codec(NamedTuple):
    write: Callable[[Any], bytes]
    # Gets the bytes and a place in them, and returns the value and the place after it.
    read: Callable[[bytes, int], tuple[Any, int]]
    # The letter of `struct`, for an integer or a Bool.
    letter: str = ""


_COUNT = struct.Struct("<I")
_DOUBLE = struct.Struct("<d")
_LETTERS = {"Int8": "b", "Int16": "h", "Int32": "i", "Int64": "q", "UInt8": "B", "UInt16": "H", "UInt32": "I", "UInt64": "Q", "Bool": "?"}
# They are structs in the schema, and have types of their own in Python.
_FOUNDATION = ("UUID", "Date", "Decimal")
# The library counts the levels of a deeper value against its limit.
_DEPTH_MAXIMUM = 16


def _unusual(*_: object) -> NoReturn:
    raise ValueError


def _plain(letter: str) -> Codec:
    layout, kind = struct.Struct("<" + letter), bool if letter == "?" else int
    pack, unpack, size = layout.pack, layout.unpack_from, layout.size
    # `struct` alone would take True for 1.
    return Codec(lambda value: pack(value) if type(value) is kind else _unusual(), lambda data, at: (unpack(data, at)[0], at + size), letter)


def _write_bytes(value: Any) -> bytes:
    return _COUNT.pack(len(value)) + value if type(value) is bytes else _unusual()


def _read_bytes(data: bytes, at: int) -> tuple[bytes, int]:
    end: int = at + 4 + _COUNT.unpack_from(data, at)[0]
    return data[at + 4:end], end


def _read_text(data: bytes, at: int) -> tuple[str, int]:
    end: int = at + 4 + _COUNT.unpack_from(data, at)[0]
    return data[at + 4:end].decode(), end


_RARE = Codec(_unusual, _unusual)
_STANDARD: dict[str, Codec] = {name: _plain(letter) for name, letter in _LETTERS.items()} | {
    "Double": Codec(lambda value: _DOUBLE.pack(value) if type(value) is float and math.isfinite(value) else _unusual(),
                    lambda data, at: (_DOUBLE.unpack_from(data, at)[0], at + 8)),
    "String": Codec(lambda value: _write_bytes(value.encode()) if type(value) is str else _unusual(), _read_text),
    "Void": Codec(lambda value: b"" if value is None or value == {} else _unusual(), lambda _, at: ({}, at)),
}
# An added field that is nil has no bytes.
_ADDED = Codec(lambda value: b"" if value is None else _unusual(), lambda _, at: (None, at))


def _optional(inner: Codec) -> Codec:
    def read(data: bytes, at: int) -> tuple[Any, int]:
        return inner.read(data, at + 1) if data[at] == 1 else (None, at + 1) if data[at] == 0 else _unusual()

    return Codec(lambda value: b"\0" if value is None else b"\1" + inner.write(value), read)


def _array(inner: Codec) -> Codec:
    def write(value: Any) -> bytes:
        return _COUNT.pack(len(value)) + b"".join([inner.write(item) or b"\0" for item in value]) if type(value) in (list, tuple) else _unusual()

    def read(data: bytes, at: int) -> tuple[list[Any], int]:
        items: list[Any] = []
        count, at = _COUNT.unpack_from(data, at)[0], at + 4
        for _ in range(count if count <= len(data) else _unusual()):
            item, end = inner.read(data, at)
            items.append(item)
            at = max(end, at + 1)
        return items, at

    return Codec(_write_bytes, _read_bytes) if inner.letter == "B" else Codec(write, read)


def _structure(names: list[str], fields: list[Codec], optional: set[str]) -> Codec:
    is_tuple = bool(names) and names == [str(place) for place in range(len(names))]
    count, known, writers, readers = len(names), set(names), [field.write for field in fields], [field.read for field in fields]

    def parts_of(value: Any) -> Any:
        if type(value) in (list, tuple):
            return value if len(value) == count else _unusual()
        if type(value) is not dict:
            value = {field.name: getattr(value, field.name) for field in dataclasses.fields(value)} if type(value) is not type else _unusual()
        return [value.get(name) if name in optional else value[name] for name in names] if value.keys() <= known else _unusual()

    def read(data: bytes, at: int) -> tuple[Any, int]:
        parts = []
        for reader in readers:
            part, at = reader(data, at)
            parts.append(part)
        return tuple(parts) if is_tuple else dict(zip(names, parts)), at

    if count < 2 or not all(field.letter for field in fields):
        return Codec(lambda value: b"".join([writer(part) for writer, part in zip(writers, parts_of(value))]), read)

    # One call of `struct` does all fields.
    layout, getter = struct.Struct("<" + "".join(field.letter for field in fields)), operator.itemgetter(*names)
    pack, unpack, size, kinds = layout.pack, layout.unpack_from, layout.size, [bool if field.letter == "?" else int for field in fields]

    def write_flat(value: Any) -> bytes:
        parts = getter(value) if type(value) is dict and len(value) == count else parts_of(value)
        return pack(*parts) if [*map(type, parts)] == kinds else _unusual()

    def write_integers(value: Any) -> bytes:
        parts = getter(value) if type(value) is dict and len(value) == count else parts_of(value)
        for part in parts:
            if type(part) is not int:
                _unusual()
        return pack(*parts)

    return Codec(write_flat if bool in kinds else write_integers,
                 lambda data, at: (unpack(data, at) if is_tuple else dict(zip(names, unpack(data, at))), at + size))


def _enumeration(cases: list[tuple[str, bytes, Codec]], retired: list[str]) -> Codec:
    writers = {name: (code, payload.write) for name, code, payload in cases if name not in retired}
    bare = {name: code for name, code, payload in cases if payload is _STANDARD["Void"] and name not in retired}
    readers = {code: (name, payload.read) for name, code, payload in cases}

    def write(value: Any) -> bytes:
        if type(value) is not dict:
            return bare[value] if type(value) is str else _unusual()
        ((name, payload),) = value.items()
        code, writer = writers[name]
        return code + writer(payload)

    def read(data: bytes, at: int) -> tuple[Any, int]:
        name, reader = readers[data[at:at + 4]]
        payload, at = reader(data, at + 4)
        return name if payload == {} else {name: payload}, at

    return Codec(write, read)


class Compiler:
    """Makes the codecs of one schema, which is as `json.loads` gives it."""

    def __init__(self, types: dict[str, Any]) -> None:
        self._types = types
        self._known: dict[tuple[str, int], Codec] = {}

    def encoder(self, form: Any) -> Callable[[Any], bytes]:
        """The caller sends a zero byte in the place of none."""
        return self._codec(form, 0).write

    def decoder(self, form: Any) -> Callable[[bytes], Any]:
        codec = self._codec(form, 0)
        read, unpack = codec.read, struct.Struct("<" + codec.letter).unpack

        def decode(data: bytes) -> Any:
            value, end = read(data, 0)
            return value if (end or 1) == len(data) else _unusual()

        return (lambda data: unpack(data)[0]) if codec.letter else decode

    def _codec(self, form: Any, depth: int) -> Codec:
        if depth > _DEPTH_MAXIMUM:
            return _RARE
        if isinstance(form, str):
            if form in _STANDARD or form not in self._types or form.partition("#")[0] in _FOUNDATION:
                return _STANDARD.get(form, _RARE)
            if (form, depth) not in self._known:
                self._known[form, depth] = self._codec(self._types[form], depth + 1)
            return self._known[form, depth]
        if "optional" in form:
            return _optional(self._codec(form["optional"], depth + 1))
        if "array" in form:
            return _array(self._codec(form["array"], depth + 1))
        members: list[dict[str, Any]] | None = form.get("fields", form.get("cases"))
        # The way through JSON gives such names a meaning of their own.
        if members is None or any(member["name"] == "_time" or member["name"][:1] in ("$" if "fields" in form else "$0") for member in members):
            return _RARE
        if "cases" in form:
            cases = [(case["name"], _COUNT.pack(case["hash"]), self._codec(case["type"], depth + 1)) for case in members]
            return _enumeration(cases, form.get("retired", []))
        optional = {field["name"] for field in members if isinstance(field["type"], dict) and "optional" in field["type"]}
        fields = [self._codec(field["type"], depth + 1) if not field.get("added") else _ADDED if field["name"] in optional else _RARE
                  for field in members]
        return _structure([field["name"] for field in members], fields, optional)
