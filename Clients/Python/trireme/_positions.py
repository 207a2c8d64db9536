"""Places in the agreed order. Their text and their order are those of the Swift types of the same names."""
from __future__ import annotations

import dataclasses
import functools
import re
import struct

# trireme_position: the cluster's two halves, slot, index and number.
_LAYOUT = struct.Struct("=QQQII")
_LAST = 2**32 - 1
# The index of a read that has seen no command of its slot.
_START_OF_SLOT = _LAST - 1


def _check(cluster: str, slot: int, *others: int) -> None:
    if not (re.fullmatch("[0-9a-f]{32}", cluster) and 0 <= slot < 2**64 and all(0 <= part <= _LAST for part in others)):
        raise ValueError(
            f"{(cluster, slot, *others)} are not the parts of a position: "
            "the cluster needs 32 lowercase hexadecimal digits, the slot has 64 bits, and the other numbers have 32")


def _split(text: str, numbers: int) -> tuple[str, list[int]]:
    if not re.fullmatch(r"(-*[0-9a-fA-F]){32}" + r":[0-9]{1,20}" * numbers, text):
        raise ValueError(
            f"{text[:100]!r} is not a position of this kind; that is a cluster ID and {numbers} numbers with colons between them: "
            "store str(position)")
    cluster, *parts = text.split(":")
    return cluster.replace("-", "").lower(), [int(part) for part in parts]


@functools.total_ordering
@dataclasses.dataclass(frozen=True)
class CommandPosition:
    """A command's place in the order, or the place of the state that a read has seen. It is valid at every replica."""

    cluster: str
    slot: int
    index: int

    def __post_init__(self) -> None:
        _check(self.cluster, self.slot, self.index)

    @classmethod
    def parse(cls, text: str) -> CommandPosition:
        """Reads `str(position)` back, or the C library's text of a reply's position. Raises ValueError for other text."""
        cluster, numbers = _split(text.removesuffix(f":{_LAST}") if text.count(":") == 3 else text, 2)
        return cls(cluster, *numbers)

    def __str__(self) -> str:
        return f"{self.cluster}:{self.slot}:{self.index}"

    def __lt__(self, other: CommandPosition) -> bool:
        return self._rank() < other._rank() if isinstance(other, CommandPosition) else NotImplemented

    def _rank(self) -> tuple[int, int, str]:
        return self.slot, -1 if self.index == _START_OF_SLOT else self.index, self.cluster


@functools.total_ordering
@dataclasses.dataclass(frozen=True)
class FeedPosition:
    """An entry's place in a feed. Store its text with the entry's effect, and subscribe after it."""

    cluster: str
    slot: int
    index: int
    number: int

    def __post_init__(self) -> None:
        _check(self.cluster, self.slot, self.index, self.number)

    @classmethod
    def parse(cls, text: str) -> FeedPosition:
        """Reads `str(position)` back. Raises ValueError for other text."""
        cluster, numbers = _split(text, 3)
        return cls(cluster, *numbers)

    @classmethod
    def after(cls, position: CommandPosition) -> FeedPosition:
        """The position after all entries of a command, or after all that a read has seen."""
        if position.index == _START_OF_SLOT:
            return cls(position.cluster, max(position.slot, 1) - 1, _LAST, _LAST)
        return cls(position.cluster, position.slot, position.index, _LAST)

    def __str__(self) -> str:
        return f"{self.cluster}:{self.slot}:{self.index}:{self.number}"

    def __lt__(self, other: FeedPosition) -> bool:
        return self._rank() < other._rank() if isinstance(other, FeedPosition) else NotImplemented

    def _rank(self) -> tuple[int, int, int, str]:
        return self.slot, self.index, self.number, self.cluster


NO_POSITION = bytes(_LAYOUT.size)


def pack(position: CommandPosition | FeedPosition) -> bytes:
    """The position as a trireme_position."""
    number = position.number if isinstance(position, FeedPosition) else _LAST
    return _LAYOUT.pack(int(position.cluster[:16], 16), int(position.cluster[16:], 16), position.slot, position.index, number)


def command_position(packed: bytes) -> CommandPosition:
    high, low, slot, index, _ = _LAYOUT.unpack(packed)
    return CommandPosition(f"{high:016x}{low:016x}", slot, index)


def feed_position(packed: bytes) -> FeedPosition:
    high, low, slot, index, number = _LAYOUT.unpack(packed)
    return FeedPosition(f"{high:016x}{low:016x}", slot, index, number)


def just_before(packed: bytes) -> bytes:
    """The position after which this entry comes first."""
    high, low, slot, index, number = _LAYOUT.unpack(packed)
    if number:
        return _LAYOUT.pack(high, low, slot, index, number - 1)
    return _LAYOUT.pack(high, low, slot if index else max(slot, 1) - 1, (index - 1) & _LAST, _LAST)
