"""A member's log and what it has said, through all its incarnations. Like the specification, it drops no record that was durable."""
from typing import Any

from values import FAST, SLOW, Ballot, Round, Vote, rule

NOWHERE = 1 << 62


class Log:
    def __init__(self) -> None:
        # Each record has its index. The promises rise.
        self.promises: dict[Ballot, int] = {Ballot(): 0}
        self.votes: dict[int, dict[Vote, int]] = {}
        self.vows: dict[tuple[int, Ballot], int] = {}
        self.batches: dict[tuple[int, ...], int] = {}
        # Batches that were durable, and that a start on a damaged disk did not find.
        self.damaged: set[tuple[int, ...]] = set()
        self.durable = 0
        self.last_voted: dict[int, int] = {}  # The highest slot in each epoch.
        self._in_flight: list[tuple[int, tuple[str, ...], dict[Any, int], object]] = []

    @classmethod
    def of(cls, promise: Ballot, votes: set[tuple[int, Vote]], vows: set[tuple[int, Ballot]], batches: set[tuple[int, ...]]) -> "Log":
        """A log in which these records are durable."""
        log = cls()
        log.promises[promise], log.vows, log.batches = 0, dict.fromkeys(vows, 0), dict.fromkeys(batches, 0)
        for slot, vote in votes:
            log.votes.setdefault(slot, {})[vote] = 0
        log.crash(set())
        return log

    @property
    def promise(self) -> Ballot:
        return next(reversed(self.promises))

    def append(self, index: int, text: tuple[str, ...], records: dict[Any, int], record: object) -> None:
        """A copy changes nothing."""
        if record not in records:
            records[record] = index
            self._in_flight.append((index, text, records, record))

    def lacking(self, index: int, stored: set[tuple[str, ...]]) -> bool:
        """Whether a record up to this index is not among those that the disk has taken."""
        return any(at <= index and text not in stored for at, text, _, _ in self._in_flight)

    def flush(self, index: int) -> None:
        self.durable = max(self.durable, index)
        self._in_flight = [one for one in self._in_flight if one[0] > index]

    def crash(self, found: set[tuple[str, ...]]) -> None:
        """The last record that the next start has found tells how far the log had become durable."""
        self.flush(max((index for index, text, _, _ in self._in_flight if text in found), default=0))
        for _, _, records, record in self._in_flight:
            del records[record]
        self._in_flight = []
        self.last_voted = {ballot.epoch: slot for slot in sorted(self.votes) for (ballot, _), _ in self.votes[slot]}

    def is_durable(self, slot: int, vote: Vote) -> bool:
        return self.votes.get(slot, {}).get(vote, NOWHERE) <= self.durable

    def entry(self, slot: int, at: Round) -> str | None:
        for voted_at, entry in self.votes.get(slot, ()):
            if voted_at == at:
                return entry
        return None

    def has_closed(self, slot: int, at: Round) -> bool:
        ballot, path = at
        return ballot < self.promise or path == FAST and ((slot, ballot) in self.vows or self.entry(slot, (ballot, SLOW)) is not None)

    def votes_before(self, ballot: Ballot, first: int) -> dict[int, Vote]:
        """The highest vote below that ballot, for each slot from `first` on."""
        slots = range(first, self.last_voted.get(ballot.epoch, 0) + 1)
        lower = {slot: [vote for vote in self.votes.get(slot, ()) if Ballot(ballot.epoch) < vote[0][0] < ballot] for slot in slots}
        return {slot: max(votes) for slot, votes in lower.items() if votes}


class Member:
    def __init__(self, number: int, disk: str) -> None:
        self.number, self.bit, self.disk = number, 1 << number, disk
        self.log = Log()
        self.generations: set[int] = set()
        self.starts = 0
        self.compacted = 0
        self.is_forgetful = False
        # The highest ballots in which it has answered, and in which it has led.
        self.answered = self.led = Ballot()
        # No line names the slot from which a readmission holds. Any from above `compacted` to just above this one explains the run so far.
        self.excused = 0

    def lose_disk(self, successor: str) -> None:
        self.log, self.disk, self.compacted, self.excused, self.is_forgetful = Log(), successor, 0, NOWHERE, True

    def readmit(self, committed: int, dependent: int, epoch: int, stands: bool) -> None:
        """Where it stands as its first deed, its highest promise is that candidacy, and follows the readmission."""
        floor = max(Ballot(epoch), *(ballot for ballot, index in self.log.promises.items() if index <= self.log.durable))
        rule("readmit.dependent_slots", dependent <= committed)
        rule("readmit.above_promises", self.answered < floor)
        rule("readmit.above_own_ballots", self.led < floor)
        self.log.promises = dict(sorted((self.log.promises | {floor: self.log.promises.get(floor, 0) if stands else 0}).items()))
        self.compacted, self.excused, self.is_forgetful = max(self.compacted, dependent), committed, False
