"""The specification's sorts as a run has them, and the two ways in which a line can fail to be a step."""
import functools
from typing import NamedTuple, TypeAlias


class Refused(Exception):
    """No step of the specification explains a line. It names the rule, or only the step where that lacks an input."""


class Outside(Exception):
    """The world has done what the specification lacks."""


def rule(name: str, holds: object) -> None:
    if not holds:
        raise Refused(name)


class Ballot(NamedTuple):
    epoch: int = 0
    number: int = 0
    owner: int = 0
    is_fast: int = 0
    announced: int = 0


FAST, SLOW = 0, 1
# A ballot and a path. Where a slot's fast path was not opened, its slow path is the specification's first round of that ballot.
Round: TypeAlias = tuple[Ballot, int]
# An entry goes by its name in the log, and a set of members is a mask of bits.
Vote: TypeAlias = tuple[Round, str]
Cut: TypeAlias = dict[int, tuple[int, int]]


@functools.lru_cache(maxsize=1024)
def ballot_of(text: str) -> Ballot:
    return Ballot(*map(int, text.split(":")))


def cut_of(positions: tuple[str, ...]) -> Cut:
    return {lane: (generation, sequence) for lane, generation, sequence in (map(int, one.split(":")) for one in positions)}


def added(joined: Cut, cut: Cut) -> list[tuple[int, int, int, int]]:
    """The batches that `cut` covers and `joined` does not reach: lane, generation, first and last."""
    return [(lane, generation, had[1] + 1 if had[0] == generation else 1, last)
            for lane, (generation, last) in cut.items() if (had := joined.get(lane, (0, 0))) < (generation, last)]


def each(batches: list[tuple[int, int, int, int]]) -> set[tuple[int, ...]]:
    return {(lane, generation, one) for lane, generation, first, last in batches for one in range(first, last + 1)}


class Family:
    def __init__(self, text: str) -> None:
        self.least = [] if text == "none" else [int(one) for one in text.split(",")]
        self.within = functools.cache(lambda members: any(one & ~members == 0 for one in self.least))


class Quorums:
    def __init__(self, q1: str, q2: str, qf: str) -> None:
        self.q1, self.q2, self.qf = Family(q1), Family(q2), Family(qf)
        rule("quorums.q1_meets_q2", not any(self.q1.within(~one) for one in self.q2.least))
        rule("quorums.q1_meets_two_qf", not any(self.q1.within(~(a & b)) for a in self.qf.least for b in self.qf.least))

    def decide(self, members: int, path: int) -> bool:
        return (self.qf if path == FAST else self.q2).within(members)


class Entry(NamedTuple):
    cut: Cut
    begins: int = 0
    quorums: tuple[str, ...] = ()
