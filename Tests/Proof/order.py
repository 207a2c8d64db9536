"""What a cluster decides, executes and answers. These checks hold in every run, also after it has left the specification."""
from typing import NamedTuple, TypeAlias

from values import Cut, Entry, added, cut_of, rule

# Lane, generation, first and last sequence.
Batches: TypeAlias = tuple[int, int, int, int]


class Slot(NamedTuple):
    entry: str
    # In the order of their execution.
    batches: list[Batches]
    # After it.
    joined: Cut
    epoch: int


class Order:
    def __init__(self, founders: int) -> None:
        self._founders = founders
        self.entries: dict[str, Entry] = {}
        self.slots = [Slot("", [], {}, 1)]

    def define(self, name: str, kind: str, *rest: str) -> None:
        rule("one entry for a hash", name not in self.entries)
        self.entries[name] = Entry({}, int(rest[0]), rest[1:]) if kind == "members" else Entry(cut_of(rest))

    def knows(self, slot: int, entry: str) -> bool:
        return slot < len(self.slots) and self.slots[slot].entry == entry

    def commit(self, slot: int, entry: str) -> None:
        if slot == len(self.slots):
            decided, last = self.entries[entry], self.slots[-1]
            batches = added(last.joined, decided.cut)
            joined = last.joined | {lane: (generation, end) for lane, generation, _, end in batches}
            # The lanes take turns at being first (section 5 of the protocol).
            width = max([self._founders, *(lane + 1 for lane in joined)])
            batches.sort(key=lambda one: (one[0] - slot) % width)
            self.slots.append(Slot(entry, batches, joined, last.epoch + (decided.begins == last.epoch + 1)))
        rule("one entry is decided for a slot", self.knows(slot, entry))


class Learner:
    """One process's way through the order. A method `on_…` takes the lines with that verb."""

    def __init__(self, order: Order) -> None:
        self._order = order
        self.committed = self.executed = 0
        self._executing: list[tuple[int, ...]] = []

    def on_install(self, slot: str, *positions: str) -> None:
        slots = self._order.slots
        rule("give_entry.known", int(slot) < len(slots))
        rule("snapshot.only_decided", slots[int(slot)].joined == cut_of(positions))
        self.committed, self.executed, self._executing = max(self.committed, int(slot)), int(slot), []

    def on_commit(self, slot: str, entry: str, source: str) -> None:
        rule("decide.in_order", int(slot) == self.committed + 1)
        rule("give_entry.known", source == "votes" or int(slot) < len(self._order.slots))
        self._order.commit(int(slot), entry)
        self.committed = int(slot)

    def on_execute(self, _: str, *batches: str) -> None:
        self._executing.append(tuple(map(int, batches)))

    def on_executed(self, slot: str) -> None:
        rule("executes", self.executed + 1 == int(slot) <= self.committed and self._executing == self._order.slots[int(slot)].batches)
        self.executed, self._executing = int(slot), []

    def on_reply(self, slot: str, *batch: str) -> None:
        rule("a reply follows its decision", 0 < int(slot) <= self.committed)
        if batch:
            lane, generation, sequence = map(int, batch)
            ranges = self._order.slots[int(slot)].batches
            rule("a reply follows its decision", any(one[:2] == (lane, generation) and one[2] <= sequence <= one[3] for one in ranges))
