"""Where a consumer stands in the merged feed of several shards. The text is that of Swift's ShardCursor."""
from __future__ import annotations

import re
from collections.abc import Mapping
from typing import TYPE_CHECKING

from ._positions import FeedPosition, feed_position, just_before, pack

if TYPE_CHECKING:
    from ._values import Entry


class Cursor:
    """One position for each shard. Store its text with an entry's effect, and subscribe after it."""

    __slots__ = ("_shards", "_packed")

    def __init__(self, shards: tuple[int, ...], packed: tuple[bytes, ...]) -> None:
        self._shards = shards
        self._packed = packed

    @classmethod
    def of(cls, positions: Mapping[int, FeedPosition]) -> Cursor:
        """For a cursor that goes on after `Trimmed`, with that error's `oldest` for its shard."""
        shards = tuple(sorted(positions))
        return cls(shards, tuple(pack(positions[shard]) for shard in shards))

    @classmethod
    def parse(cls, text: str) -> Cursor:
        """Reads `str(cursor)` back. Raises ValueError for other text."""
        if not re.fullmatch(r"\[([0-9]{1,5}=[^,=]+(,[0-9]{1,5}=[^,=]+)*)?\]", text):
            raise ValueError(f"{text[:100]!r} is no cursor; that is a list of SHARD=POSITION in square brackets: store str(cursor)")
        return cls.of({int(shard): FeedPosition.parse(position) for shard, position in re.findall(r"([0-9]+)=([^,\]]+)", text)})

    @property
    def positions(self) -> dict[int, FeedPosition]:
        """By shard."""
        return {shard: feed_position(packed) for shard, packed in zip(self._shards, self._packed)}

    def __len__(self) -> int:
        return len(self._shards)

    def __str__(self) -> str:
        return "[" + ",".join(f"{shard}={position}" for shard, position in self.positions.items()) + "]"

    def __repr__(self) -> str:
        return f"<Cursor {self}>"


def add_cursors(entries: list[Entry], after_all: str) -> None:
    """The library tells only the cursor after a whole poll. Each entry's own follows from that, backwards."""
    last = Cursor.parse(after_all)
    packed = list(last._packed)
    # A position begins with its shard's cluster ID.
    places = {position[:16]: place for place, position in enumerate(packed)}
    for entry in reversed(entries):
        place = places[entry._position[:16]]
        entry.shard, entry.cursor = last._shards[place], Cursor(last._shards, tuple(packed))
        packed[place] = just_before(entry._position)
