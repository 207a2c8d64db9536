"""The exceptions of this package. Arguments of a wrong type or range raise TypeError and ValueError instead."""
from __future__ import annotations

import enum
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from ._positions import FeedPosition
    from ._values import Reply


class Code(enum.IntEnum):
    """A kind of failure, with the name and the number that trireme.h gives it."""

    UNKNOWN = -1  # A code of a later release of the library.
    INVALID_ARGUMENT = 1
    INVALID_CONFIGURATION = 2
    DATA_DIRECTORY = 3
    LOCKED = 4
    WRONG_CLUSTER = 5
    DAMAGED_LOG = 6
    DISK_FULL = 7
    STORAGE = 8
    NETWORK = 9
    UNSUPPORTED_MACHINE = 10
    UNSUPPORTED_VERSION = 11
    STATE_MACHINE = 12
    UNAVAILABLE = 13
    OVERLOADED = 14
    COMMAND_TOO_LARGE = 15
    UNATTAINABLE_DURABILITY = 16
    STOPPED = 17
    NOT_SUBMITTED = 18
    OUTCOME_UNKNOWN = 19
    EXPIRED = 20
    SESSION_ENDED = 21
    TOO_MANY_SESSIONS = 22
    REPLY_DROPPED = 23
    NUMBER_RETIRED = 24
    TRIMMED = 25
    INTERNAL = 26
    UNAUTHENTICATED = 27
    NOT_PERMITTED = 28
    CONFLICT = 29

    @classmethod
    def _missing_(cls, value: object) -> Code:
        return cls.UNKNOWN


class Error(Exception):
    """What went wrong: a `code` to branch on, and a `message` for a person."""

    def __init__(self, code: Code, message: str) -> None:
        super().__init__(code, message)
        self.code = code
        self.message = message

    def __str__(self) -> str:
        return self.message


class Refused(Error):
    """The request was not executed, and will not be."""


class OutcomeUnknown(Error):
    """The command may have been executed, once at most. With `Code.REPLY_DROPPED` it was."""


class Trimmed(Refused):
    """The replica no longer keeps a subscription's next entries. It has those after `oldest`."""

    def __init__(self, code: Code, message: str, oldest: FeedPosition) -> None:
        super().__init__(code, message)
        self.args = (code, message, oldest)  # For pickle.
        self.oldest = oldest


class BatchError(Error):
    """Some commands of `submit_many` have no reply. `outcomes` has a reply or an error for each command. `code` is the first error's."""

    def __init__(self, code: Code, message: str, outcomes: list[Reply | Error]) -> None:
        super().__init__(code, message)
        self.args = (code, message, outcomes)
        self.outcomes = outcomes

    @classmethod
    def of(cls, outcomes: list[Reply | Error]) -> BatchError:
        errors = [outcome for outcome in outcomes if isinstance(outcome, Error)]
        return cls(errors[0].code, f"{len(errors)} of {len(outcomes)} commands have no reply; the first: {errors[0]}", outcomes)

    def __repr__(self) -> str:
        return f"BatchError({self.code!r}, {self.message!r})"
