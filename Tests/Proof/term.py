"""What was answered and proposed in one ballot. No line says which Q1 the owner has counted, so any whose answers have reached it may explain a proposal."""
from collections.abc import Iterator

from values import FAST, SLOW, Ballot, Quorums, Refused, Vote, rule

NEVER = 1 << 62
EVERYBODY = -1


def subsets(members: int) -> Iterator[int]:
    subset = members
    while subset:
        yield subset
        subset = (subset - 1) & members


class Term:
    def __init__(self, ballot: Ballot, quorums: Quorums) -> None:
        self.ballot, self.quorums = ballot, quorums
        self.leader: object = None
        # The members whose answers have reached the owner, and those that may explain its present claim.
        self.heard = self.counted = 1 << ballot.owner
        # By the member's bit: the first slot of its answer, and its votes.
        self.answers: dict[int, tuple[int, dict[int, Vote]]] = {}
        # The answers of the second round, by slot and bit. A vow has no vote.
        self.marks: dict[int, dict[int, Vote | None]] = {}
        self.proposed: dict[int, str] = {}
        self.proposed_fast: set[tuple[int, str]] = set()
        self.opened_from = self.turns_from = NEVER
        self.proposers: tuple[str, ...] = ()

    def _answers(self, slot: int) -> dict[int, Vote | None]:
        return {bit: votes.get(slot) for bit, (first, votes) in self.answers.items() if first <= slot and bit & self.counted}

    def _is_free(self, step: str, answers: dict[int, Vote | None]) -> bool:
        rule(step + ".q1", self.quorums.q1.within(sum(answers)))
        return self.quorums.q1.within(sum(bit for bit, vote in answers.items() if not vote))

    def _claim_free(self, step: str, first: int, end: int) -> None:
        rule(step + ".once", not any(first <= slot < end for slot in self.proposed))
        for slot in {first}.union(*(votes for _, votes in self.answers.values())):
            rule(step + ".no_votes", slot < first or self._is_free(step, self._answers(slot)))

    def open_fast_path(self, first: int) -> None:
        rule("open_fast_path.once", self.turns_from == NEVER)
        self._claim_free("open_fast_path", first, self.opened_from)
        self.opened_from = first

    def give_turns(self, first: int, proposers: tuple[str, ...]) -> None:
        rule("give_turn.once", self.turns_from == self.opened_from == NEVER)
        self._claim_free("give_turn", first, NEVER)
        self.turns_from, self.proposers = first, proposers

    def propose(self, slot: int, entry: str) -> None:
        is_second = slot >= self.opened_from
        answers = self.marks.get(slot, {}) if is_second else self._answers(slot)
        if not self._is_free("propose_after_vows" if is_second else "propose", answers):
            self._pick(answers, entry)
        self.proposed[slot] = entry

    def _pick(self, answers: dict[int, Vote | None], entry: str) -> None:
        for q in filter(self.quorums.q1.within, subsets(sum(answers))):
            votes = {bit: vote for bit, vote in answers.items() if vote and bit & q}
            highest, _ = max(votes.values())
            choices = {w for at, w in votes.values() if at == highest}
            if highest[1] == FAST:
                choices = {w for w in choices if self.quorums.qf.within(~q | sum(bit for bit in votes if votes[bit] == (highest, w)))}
            if not choices or entry in choices:
                return
        found = [vote for vote in answers.values() if vote]
        highest, _ = max(found)
        rule("pick.highest", not any(at < highest and w == entry for at, w in found))
        raise Refused("pick.slow_path" if highest[1] == SLOW else "pick.fast_path")
