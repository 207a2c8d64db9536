"""The messages and the history of one cluster."""
from member import Member
from order import Order
from term import Term
from values import Ballot, Quorums, Vote, rule


class Cluster:
    def __init__(self, founders: str, *quorums: str) -> None:
        self.quorums = {1: Quorums(*quorums)}
        self.members: dict[int, Member] = {}
        self.order = Order(int(founders))
        self._terms: dict[Ballot, Term] = {}
        # By slot, the voters: those that still have their disks, and the others.
        self._reported: dict[int, dict[Vote, int]] = {}
        self._forgotten: dict[int, dict[Vote, int]] = {}
        self._deciders: dict[int, tuple[Vote, int]] = {}

    def term(self, ballot: Ballot) -> Term:
        if ballot not in self._terms:
            rule("stand", ballot.epoch in self.quorums)
            self._terms[ballot] = Term(ballot, self.quorums[ballot.epoch])
        return self._terms[ballot]

    def report(self, member: Member, slot: int, vote: Vote) -> None:
        rule("report.durable", member.log.is_durable(slot, vote))
        voters = self._reported.setdefault(slot, {})
        voters[vote] = voters.get(vote, 0) | member.bit

    def has_reported(self, member: Member, slot: int, vote: Vote) -> bool:
        return bool(self._reported.get(slot, {}).get(vote, 0) & member.bit)

    def decide(self, member: Member, slot: int, entry: str) -> None:
        for own in member.log.votes.get(slot, ()):
            if member.log.is_durable(slot, own):
                self.report(member, slot, own)
        epoch = self.order.slots[slot - 1].epoch
        deciders = self._count(slot, entry, epoch)
        rule("decide.quorum", deciders)
        if deciders and slot == len(self.order.slots):
            self._deciders[slot] = deciders
            if (decided := self.order.entries[entry]).begins == epoch + 1:
                self.quorums[epoch + 1] = Quorums(*decided.quorums)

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
