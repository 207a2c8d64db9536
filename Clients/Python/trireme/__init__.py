"""Clients of a Trireme cluster: `Client` and `AsyncClient` for bytes, and `Service` and `AsyncService` for a typed service's values.

The manual is docs/coding/python.md.
"""
from ._asyncio import AsyncClient, AsyncSubscription
from ._blocking import Client, Subscription
from ._cursors import Cursor
from ._errors import BatchError, Code, Error, OutcomeUnknown, Refused, Trimmed
from ._holds import AsyncHold, Hold
from ._positions import CommandPosition, FeedPosition
from ._services import AsyncService, AsyncTypedSubscription, Service, TypedSubscription
from ._settings import TLS, Settings
from ._typed import TypedEntry, TypedReply
from ._values import Entry, Feed, Reply, Start, Strength

__all__ = [
    "AsyncClient", "AsyncHold", "AsyncService", "AsyncSubscription", "AsyncTypedSubscription", "BatchError", "Client", "Code", "CommandPosition", "Cursor",
    "Entry", "Error", "Feed", "FeedPosition", "Hold", "OutcomeUnknown", "Refused", "Reply", "Service", "Settings", "Start", "Strength",
    "Subscription", "TLS", "Trimmed", "TypedEntry", "TypedReply", "TypedSubscription",
]
