"""Clients of a Trireme cluster: `Client` for blocking code, and `AsyncClient` for asyncio. The manual is docs/coding/python.md."""
from ._asyncio import AsyncClient, AsyncSubscription
from ._blocking import Client, Subscription
from ._errors import BatchError, Code, Error, OutcomeUnknown, Refused, Trimmed
from ._positions import CommandPosition, FeedPosition
from ._settings import TLS, Settings
from ._values import Entry, Feed, Reply, Start, Strength

__all__ = [
    "AsyncClient", "AsyncSubscription", "BatchError", "Client", "Code", "CommandPosition", "Entry", "Error", "Feed", "FeedPosition",
    "OutcomeUnknown", "Refused", "Reply", "Settings", "Start", "Strength", "Subscription", "TLS", "Trimmed",
]
