"""One trireme_client. One thread at a time uses it; `wake` may come from any."""
from __future__ import annotations

import contextlib
import copy
import ctypes
import math
import os
from collections.abc import Sequence
from typing import cast

from . import _library
from ._errors import Code, Error, Refused
from ._library import COMPLETION, CError, ConnectOptions
from ._settings import TLS, Settings, seconds

# The fields of COMPLETION.
Completion = tuple[int, int, int, int, bytes, int, int, int, int]
POLL_CAPACITY = 1024


def c_text(name: str, value: str | os.PathLike[str] | None, encoding: str | None = None) -> bytes | None:
    """Without an `encoding`, it takes that of the locale, in which paths and the environment arrive."""
    if value is None:
        return None
    if not isinstance(value, (str, os.PathLike)):
        raise TypeError(f"{name} is a {type(value).__name__}; it must be a str")
    encoded = os.fsencode(value) if encoding is None else os.fsdecode(value).encode(encoding, "surrogateescape")
    if b"\0" in encoded:
        raise ValueError(f"{name} contains a NUL character; remove it")
    return encoded


def _milliseconds(name: str, value: float | None) -> int:
    if value is None:
        return 0
    if not 0 < seconds(name, value) <= 30 * 86_400:
        raise ValueError(f"{name} is {value}; it must be more than 0 seconds and 30 days at most, or None for the default")
    return math.ceil(value * 1000)


def options_of(settings: Settings) -> ConnectOptions:
    addresses = [settings.addresses] if isinstance(settings.addresses, str) else list(settings.addresses)
    if not all(isinstance(address, str) for address in addresses):
        raise TypeError(f'the addresses are {settings.addresses!r}; each must be a str like "host:7500"')
    if not isinstance(settings.tls, (TLS, type(None))):
        raise TypeError(f"tls is a {type(settings.tls).__name__}; it must be a trireme.TLS, or None")
    if not 0 < settings.outstanding <= 65_536:
        raise ValueError(f"outstanding is {settings.outstanding}; it must be 1 to 65536")
    tls = settings.tls or TLS()
    return ConnectOptions(
        size=ctypes.sizeof(ConnectOptions),
        outstanding=settings.outstanding,
        addresses=c_text("an address", ",".join(addresses)),
        user=c_text("user", settings.user),
        secret=c_text("secret", settings.secret),
        tls_authority=c_text("authority", tls.authority),
        tls_certificate=c_text("certificate", tls.certificate),
        tls_private_key=c_text("private_key", tls.private_key),
        flags=(_library.TLS if settings.tls else 0) | (0 if settings.renews_session else _library.ONE_SESSION)
        | (_library.BY_KEY | _library.FAIL_FAST if settings.by_key else 0),
        session_idle_ms=_milliseconds("session_idle", settings.session_idle),
        silence_timeout_ms=_milliseconds("silence_timeout", settings.silence_timeout),
        timeout_ms=_milliseconds("progress_timeout", settings.progress_timeout))


class Handle:
    """Making one does not wait for a replica."""

    def __init__(self, settings: Settings, schema: ctypes.c_void_p | None = None) -> None:
        options = options_of(settings)
        options.schema = schema
        self.connect_timeout = seconds("connect_timeout", settings.connect_timeout)
        self._c = _library.load()
        self._error = CError(size=ctypes.sizeof(CError))
        self._error_pointer = ctypes.byref(self._error)
        self.taken, self.polled = ctypes.c_size_t(), ctypes.c_size_t()
        self._completions = ctypes.create_string_buffer(COMPLETION.size * POLL_CAPACITY)
        ctypes.c_uint32.from_buffer(self._completions).value = COMPLETION.size
        self._polled_bytes = memoryview(self._completions)
        # No lock keeps `wake` and `free` apart, since a signal handler may close the client within a `wake`. The last of them frees.
        self._wakers: list[None] = []
        self._to_free: list[ctypes.c_void_p] = []
        self.client = ctypes.c_void_p()
        self._check(self._c.trireme_connect(ctypes.byref(options), 0, ctypes.byref(self.client), self._error_pointer))

    def lent(self) -> Handle:
        """The same client with counts of its own. The library refuses its calls once `client.value` is None."""
        other = copy.copy(self)
        other.client, other.taken, other.polled = ctypes.c_void_p(self.client.value), ctypes.c_size_t(), ctypes.c_size_t()
        return other

    def _message(self) -> str:
        return str(self._error.message, errors="replace")

    def _refusal(self, code: int) -> Refused | None:
        return Refused(Code(code), self._message()) if code else None

    def _check(self, code: int) -> None:
        if code:
            raise Error(Code(code), self._message())

    def why_unconnected(self, timeout_ms: int) -> Refused | None:
        """None once a replica has accepted the client. The code is UNAVAILABLE while the client still tries."""
        refusal = self._refusal(self._c.trireme_wait_connected(self.client, timeout_ms, self._error_pointer))
        # The library names this call's wait, which is only a part of the caller's.
        return refusal and Refused(refusal.code, refusal.message.replace(f"within {timeout_ms} ms", f"within {self.connect_timeout:g} s", 1))

    def descriptor(self) -> int:
        descriptor = ctypes.c_int()
        self._check(self._c.trireme_descriptor(self.client, ctypes.byref(descriptor), self._error_pointer))
        return descriptor.value

    def send(self, structs: list[bytes], are_reads: bool, keys: Sequence[bytes], shard: int | None) -> tuple[int, Refused | None]:
        """Returns how many commands or queries the library has taken, and why it has not taken the next one."""
        call = self._c.trireme_read if are_reads else self._c.trireme_submit
        arguments: list[bytes | int] = [b"".join(structs)]
        if shard is not None:
            call = self._c.trireme_read_share
            arguments.append(shard)
        elif keys:
            call = self._c.trireme_read_by_key if are_reads else self._c.trireme_submit_by_key
            arguments.append(b"".join([_library.BYTES.pack(_library.address_of(key), len(key)) for key in keys]))
        self.taken.value = 0
        code = call(self.client, *arguments, len(structs), ctypes.byref(self.taken), self._error_pointer)
        return self.taken.value, self._refusal(code)

    def send_packed(self, first: bytes, count: int) -> tuple[int, Refused | None]:
        """The same for commands of one length that follow each other, and whose tags count up."""
        self.taken.value = 0
        code = self._c.trireme_submit_packed(self.client, first, count, ctypes.byref(self.taken), self._error_pointer)
        return self.taken.value, self._refusal(code)

    def cursor(self, tag: int) -> str:
        return _library.filled(self._c.trireme_get_cursor, self.client, tag).decode()

    def subscribe(self, subscription: bytes) -> Refused | None:
        return self._refusal(self._c.trireme_subscribe(self.client, subscription, self._error_pointer))

    def abandon_read(self, tag: int) -> None:
        self._c.trireme_abandon_read(self.client, tag, None)

    def unsubscribe(self, tag: int) -> None:
        # It fails only for a subscription that has ended already.
        self._c.trireme_unsubscribe(self.client, tag, None)

    def poll(self, timeout_ms: int) -> list[Completion]:
        """Their addresses are valid until the next poll."""
        self._check(
            self._c.trireme_poll(self.client, self._completions, POLL_CAPACITY, timeout_ms, ctypes.byref(self.polled), self._error_pointer))
        return self.completions()

    def completions(self) -> list[Completion]:
        """Those of the last poll."""
        return cast("list[Completion]", [*COMPLETION.iter_unpack(self._polled_bytes[:self.polled.value * COMPLETION.size])])

    def wake(self) -> None:
        self._wakers.append(None)
        try:
            if client := self.client:
                self._c.trireme_wake(client, None)
        finally:
            self._wakers.pop()
            self._free_if_unused()

    def close(self, timeout: float) -> None:
        self._check(self._c.trireme_close(self.client, math.ceil(timeout * 1000), self._error_pointer))

    def free(self) -> None:
        client, self.client = self.client, ctypes.c_void_p()
        self._to_free.append(client)
        self._free_if_unused()

    def _free_if_unused(self) -> None:
        if self._to_free and not self._wakers:
            with contextlib.suppress(IndexError):
                self._c.trireme_client_free(self._to_free.pop())
