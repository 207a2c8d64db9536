"""How a client reaches its cluster."""
from __future__ import annotations

import dataclasses
import os
from collections.abc import Sequence


@dataclasses.dataclass(frozen=True, kw_only=True)
class TLS:
    """Paths of PEM files. Without `authority` the client trusts the system's authorities. The other two are a client certificate."""

    authority: str | os.PathLike[str] | None = None
    certificate: str | os.PathLike[str] | None = None
    private_key: str | os.PathLike[str] | None = None


@dataclasses.dataclass(frozen=True)
class Settings:
    """`addresses` has "host:port" of one replica or more. Times are in seconds, and None is the library's default."""

    addresses: str | Sequence[str]
    _: dataclasses.KW_ONLY
    # Needed for a cluster with shards: each request has a key, and subscriptions merge the shards.
    by_key: bool = False
    user: str | None = None
    secret: str | None = dataclasses.field(default=None, repr=False)
    tls: TLS | None = None
    # Requests in flight. Further ones wait in the client.
    outstanding: int = 16_384
    # How long connecting waits for a replica.
    connect_timeout: float = 10.0
    # After so long without progress, the requests in flight fail.
    progress_timeout: float | None = None
    # After so long the client leaves a silent replica.
    silence_timeout: float | None = None
    # The session expires when the cluster has not heard the client for so long.
    session_idle: float | None = None
    # Whether the client opens another session after that. Otherwise it refuses commands.
    renews_session: bool = True
    # Whether a typed client gives a Date as a datetime in UTC. Otherwise it is {"_time": seconds since 2001}.
    datetimes: bool = False


def seconds(name: str, value: float) -> float:
    """Checks a span of time. Spans beyond ten years, such as infinity, count as ten years."""
    if not isinstance(value, (int, float)):
        raise TypeError(f"{name} is a {type(value).__name__}; it must be a number of seconds")
    if not value >= 0:
        raise ValueError(f"{name} is {value}; it must be 0 seconds or more")
    return min(value, 10 * 365 * 86_400)


def checked(settings: str | Settings) -> Settings:
    if isinstance(settings, str):
        return Settings(settings)
    if not isinstance(settings, Settings):
        raise TypeError(f'the settings are a {type(settings).__name__}; pass "host:port", or trireme.Settings(addresses)')
    return settings
