"""The messages and the history of one cluster."""
from typing import NamedTuple

from member import Member
from term import Term
from values import Ballot, Cut, Entry, Quorums, Vote, added, cut_of, rule


class Slot(NamedTuple):
    entry: str
    batches: list[tuple[int, int, int, int]]
    # After it.
    joined: Cut
    epoch: int


class Cluster:
    def __init__(self, *quorums: str) -> None:
        self.quorums = {1: Quorums(*quorums)}
        self.members: dict[int, Member] = {}
        self.entries: dict[str, Entry] = {}
        self.slots = [Slot("", [], {}, 1)]
        self._terms: dict[Ballot, Term] = {}
        # By slot, the voters: those that still have their disks, and the others.
        self._reported: dict[int, dict[Vote, int]] = {}
        self._forgotten: dict[int, dict[Vote, int]] = {}
        self._deciders: dict[int, tuple[Vote, int]] = {}

    def define(self, name: str, kind: str, *rest: str) -> None:
        rule("one entry for a hash", name not in self.entries)
        self.entries[name] = Entry({}, int(rest[0]), rest[1:]) if kind == "members" else Entry(cut_of(rest))

    def term(self, ballot: Ballot) -> Term:
        if ballot not in self._terms:
            rule("stand", ballot.epoch in self.quorums)
            self._terms[ballot] = Term(ballot, self.quorums[ballot.epoch])
        return self._terms[ballot]

    def report(self, member: Member, slot: int, vote: Vote) -> None:
        rule("report.durable", member.log.is_durable(slot, vote))
        voters = self._reported.setdefault(slot, {})
        voters[vote] = voters.get(vote, 0) | member.bit

    def knows(self, slot: int, entry: str) -> bool:
        return slot < len(self.slots) and self.slots[slot].entry == entry

    def decide(self, member: Member, slot: int, entry: str) -> None:
        for own in member.log.votes.get(slot, ()):
            if member.log.is_durable(slot, own):
                self.report(member, slot, own)
        epoch = self.slots[slot - 1].epoch
        deciders = self._count(slot, entry, epoch)
        rule("decide.quorum", deciders)
        if deciders and slot == len(self.slots):
            self._deciders[slot] = deciders
            decided, joined = self.entries[entry], self.slots[-1].joined
            if decided.begins == epoch + 1:
                epoch += 1
                self.quorums[epoch] = Quorums(*decided.quorums)
            batches = sorted(added(joined, decided.cut))
            self.slots.append(Slot(entry, batches, joined | {lane: (generation, last) for lane, generation, _, last in batches}, epoch))
        rule("one entry is decided for a slot", self.knows(slot, entry))

    def _count(self, slot: int, entry: str, epoch: int) -> tuple[Vote, int] | None:
        quorums = self.quorums[epoch]
        for vote, voters in self._reported.get(slot, {}).items():
            (ballot, path), voted = vote
            if voted == entry and ballot.epoch == epoch:
                if forgotten := self._forgotten.get(slot, {}).get(vote):
                    voters |= forgotten & sum(one.bit for one in self.members.values() if slot <= one.excused)
                if quorums.decide(voters, path):
                    return vote, voters
        return None

    def lose_disk(self, member: Member, successor: str) -> None:
        for slot, reported in self._reported.items():
            forgotten = self._forgotten.setdefault(slot, {})
            void = member.bit if slot > member.excused else 0
            for vote, voters in reported.items():
                forgotten[vote] = forgotten.get(vote, 0) & ~void | voters & member.bit
                reported[vote] &= ~member.bit
        member.lose_disk(successor)

    def last_dependent_slot(self, member: Member) -> int:
        """The first decisions of all later slots count as made without that member."""
        for slot in reversed(self._deciders):
            vote, voters = self._deciders[slot]
            (ballot, path), _ = vote
            if not self.quorums[ballot.epoch].decide(voters & ~member.bit, path):
                return slot
            self._deciders[slot] = vote, voters & ~member.bit
        return 0
