"""Finds libtrireme.so, and declares the client's part of trireme.h. The first client loads it, so a process may import and then fork."""
from __future__ import annotations

import ctypes
import functools
import os
import struct
import sys
from collections.abc import Callable
from ctypes import c_char_p, c_int32, c_size_t, c_uint32, c_uint64, c_void_p
from typing import Any

from ._errors import Code, Error

NAME = "libtrireme.so.1"
TLS, ONE_SESSION, BY_KEY, FAIL_FAST = 1, 2, 4, 8
TAGGED = 1
DEADLINE_IS_TIME, WAIT_FOR_LOCK = 1, 2
AT_LEAST = 1
FROM_AFTER = 1
REPLY, REFUSED, UNKNOWN, ENTRY = range(4)

# The structs that come by the thousand. `struct` packs them several times faster than ctypes does.
# trireme_command: size, flags, data, length, tag, deadline_us.
COMMAND = struct.Struct("=IIQQQQ40x")
# trireme_query: size, strength, data, length, tag, position.
QUERY = struct.Struct("=IIQQQ32s")
# trireme_subscription: size, feed, from, tag, position, cursor.
SUBSCRIPTION = struct.Struct("=III4xQ32sQ")
# trireme_bytes.
BYTES = struct.Struct("=QQ")
# trireme_completion: kind, tag, data, length, position, code, version, time_us, session.
COMPLETION = struct.Struct("=4xIQQQ32siIQQ")

# A slice of it copies the bytes at those addresses, in a tenth of the time that `ctypes.string_at` takes.
MEMORY: Any = (ctypes.c_char * (sys.maxsize // 2)).from_address(0)


class CError(ctypes.Structure):
    _fields_ = [("size", c_uint32), ("code", c_int32), ("message", ctypes.c_char * 1016)]


class ConnectOptions(ctypes.Structure):
    _fields_ = [
        ("size", c_uint32), ("outstanding", c_uint32), ("addresses", c_char_p), ("user", c_char_p), ("secret", c_char_p),
        ("tls_authority", c_char_p), ("tls_certificate", c_char_p), ("tls_private_key", c_char_p),
        ("flags", c_uint32), ("session_idle_ms", c_uint32), ("silence_timeout_ms", c_uint32), ("timeout_ms", c_uint32),
        ("schema", c_void_p)]


# Each of these returns a code, and takes a trireme_error last.
_ARGUMENTS: dict[str, list[type]] = {
    "trireme_connect": [c_void_p, c_int32, c_void_p],
    "trireme_wait_connected": [c_void_p, c_int32],
    "trireme_close": [c_void_p, c_int32],
    "trireme_submit": [c_void_p, c_char_p, c_size_t, c_void_p],
    "trireme_submit_packed": [c_void_p, c_char_p, c_size_t, c_void_p],
    "trireme_read": [c_void_p, c_char_p, c_size_t, c_void_p],
    "trireme_submit_by_key": [c_void_p, c_char_p, c_char_p, c_size_t, c_void_p],
    "trireme_read_by_key": [c_void_p, c_char_p, c_char_p, c_size_t, c_void_p],
    "trireme_read_share": [c_void_p, c_char_p, c_uint32, c_size_t, c_void_p],
    "trireme_get_cursor": [c_void_p, c_uint64, c_void_p, c_size_t, c_void_p],
    "trireme_fetch_schema": [c_void_p, c_int32, c_void_p],
    "trireme_get_schema": [c_void_p, c_void_p, c_size_t, c_void_p],
    "trireme_encode": [c_void_p, c_uint32, c_uint32, c_char_p, c_void_p, c_size_t, c_void_p],
    "trireme_decode": [c_void_p, c_uint32, c_uint32, c_char_p, c_void_p, c_size_t, c_void_p],
    "trireme_subscribe": [c_void_p, c_char_p],
    "trireme_abandon_read": [c_void_p, c_uint64],
    "trireme_unsubscribe": [c_void_p, c_uint64],
    "trireme_poll": [c_void_p, c_void_p, c_size_t, c_int32, c_void_p],
    "trireme_descriptor": [c_void_p, c_void_p],
    "trireme_wake": [c_void_p],
    "trireme_open_remote_hold": [c_void_p, c_char_p, c_uint32, c_uint64, c_void_p],
    "trireme_keep_remote_hold": [c_void_p, c_char_p, c_int32],
    "trireme_release_remote_hold": [c_void_p, c_int32],
}


def _open() -> ctypes.CDLL:
    chosen = os.environ.get("TRIREME_LIBRARY")
    first_failure: OSError | None = None
    # A wheel of `make packages` has its own.
    own = os.path.join(os.path.dirname(__file__), NAME)
    for path in [chosen] if chosen else [own] if os.path.exists(own) else [NAME, f"{sys.prefix}/lib/{NAME}", f"/usr/local/lib/{NAME}"]:
        try:
            return ctypes.CDLL(path)
        except OSError as failure:
            first_failure = first_failure or failure
    raise Error(
        Code.UNSUPPORTED_MACHINE,
        f"Trireme's library cannot be loaded ({first_failure}): install libtrireme1 or run make install, or set TRIREME_LIBRARY to the path of {NAME}")


@functools.cache
def _load() -> tuple[ctypes.CDLL, int]:
    library = _open()
    try:
        for name, arguments in _ARGUMENTS.items():
            getattr(library, name).argtypes = [*arguments, c_void_p]
        for free in (library.trireme_client_free, library.trireme_schema_free, library.trireme_remote_hold_free):
            free.argtypes, free.restype = [c_void_p], None
    except AttributeError as failure:
        raise Error(
            Code.UNSUPPORTED_VERSION,
            f"the library lacks a function ({failure}): install {NAME} from the same checkout as this package") from None
    return library, os.getpid()


def load() -> ctypes.CDLL:
    """The library, with its functions declared."""
    library, process = _load()
    check_process(process)
    return library


def check_process(owner: int) -> None:
    """Refuses a child of fork. It shares its parent's sockets and sessions, and may have copied a lock that was held."""
    if os.getpid() != owner:
        raise Error(
            Code.INVALID_ARGUMENT,
            f"this process was forked from process {owner}, which had made a Trireme client, so it can use none: "
            'fork before the first client, or start the process with multiprocessing\'s method "spawn"')


def address_of(data: bytes) -> int:
    """It is valid for as long as `data` lives."""
    return c_size_t.from_buffer(c_char_p(data)).value


def check(call: Callable[..., int], *arguments: object) -> None:
    error = CError(size=ctypes.sizeof(CError))
    if code := call(*arguments, ctypes.byref(error)):
        raise Error(Code(code), error.message.decode(errors="replace"))


def filled(call: Callable[..., int], *arguments: object, capacity: int = 1024) -> bytes:
    """Runs a call that fills a buffer, and tells the length that it needs."""
    while True:
        buffer, length = ctypes.create_string_buffer(capacity), c_size_t()
        try:
            check(call, *arguments, buffer, capacity, ctypes.byref(length))
            return ctypes.string_at(buffer, length.value)
        except Error:
            if length.value < capacity:
                raise
            capacity = length.value + 1
