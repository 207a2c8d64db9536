"""Turns each line of a process into steps of the specification. A method `on_…` takes the lines with that verb."""
from __future__ import annotations

import contextlib
from collections.abc import Iterator
from typing import NamedTuple

from cluster import Cluster
from member import NOWHERE, Log, Member
from order import Learner
from term import EVERYBODY, Term
from values import FAST, SLOW, Ballot, Outside, Refused, Vote, added, ballot_of, cut_of, each, rule

NO_QUORUM = "a member without which there is no quorum has lost its disk"


class Read(NamedTuple):
    first_status: int
    # By epoch and member's bit, the last slot that its echo names.
    echoes: dict[tuple[int, int], int]


def vote_of(ballot: str, path: str, entry: str) -> Vote:
    return (ballot_of(ballot), int(path)), entry


class Incarnation:
    def __init__(self, cluster: Cluster, running: dict[int, Incarnation], watches_disk: bool, number: str, generation: str, disk: str, *faults: str) -> None:
        self._cluster, self._running, self._generation = cluster, running, int(generation)
        self._order, self.learner = cluster.order, Learner(cluster.order)
        self._member = cluster.members.setdefault(int(number), Member(int(number), disk))
        former = running.get(int(number))
        running[int(number)] = self
        self.is_replaced = self.is_frozen = False
        # A crash may come between a readmission and its line.
        self._may_be_readmitted = disk == self._member.disk != "none"
        if former:
            former.is_replaced, former.is_frozen = True, not self._may_be_readmitted
            if not self._may_be_readmitted:
                cluster.lose_disk(self._member, disk)
        self._announces = "announces" in faults
        self._reads_damage = "damaged" in faults
        self._log = self._member.log
        # Each process counts its records from 1.
        self._base = self._member.starts << 40
        self._member.starts += 1
        # The records whose writes the simulated disk has completed. None where there is no such disk.
        self._stored: set[tuple[str, ...]] | None = set() if watches_disk and disk != "none" else None
        self._found: set[tuple[str, ...]] = set()
        self._snapshot = 0
        self._listed: dict[int, Vote] = {}
        self._run = (Ballot(), 0, 0)
        # For each own ballot, the first slot of its answer to itself.
        self._prepared: dict[Ballot, int] = {}
        self._reads: dict[int, Read] = {}

    @property
    def _committed(self) -> int:
        return self.learner.committed

    @property
    def _epoch(self) -> int:
        return self._order.slots[self._committed].epoch

    def _needs(self, slot: int, entry: str) -> set[tuple[int, ...]]:
        return each(added(self._order.slots[min(slot - 1, self._committed)].joined, self._order.entries[entry].cut))

    def _batches_through(self, last: int) -> set[tuple[int, ...]]:
        return each([batches for slot in self._order.slots[self._snapshot + 1:last + 1] for batches in slot.batches])

    # ---- Starts and disks ----

    def on_found(self, *record: str) -> None:
        self._found.add(record)

    def on_start(self) -> None:
        member, found = self._member, self._found
        batches = {tuple(map(int, one[1:])) for one in found if one[0] == "batch"}
        promise = max([Ballot(self._epoch), *(ballot_of(one[1 if one[0] == "promise" else 2]) for one in found if one[0] != "batch")])
        votes = {(int(one[1]), vote_of(*one[2:])) for one in found if one[0] == "vote"}
        vows = {(int(one[1]), ballot_of(one[2])) for one in found if one[0] == "vow"}
        self._log.crash(found)
        if self._reads_damage:
            self._keep_only(batches, promise, votes, vows)
        else:
            rule("start.new_generation", self._generation not in member.generations)
            rule("crash.snapshot_survives", member.compacted <= self._committed)
        member.generations.add(self._generation)
        if not member.is_forgetful:
            member.excused = min(member.excused, max(self._committed, member.compacted))
        # Of what was durable, the disk must still have all that a later step can read.
        log = self._log
        rule("crash", log.promise <= promise)
        open_votes = log.votes_before(Ballot(self._epoch, NOWHERE), self._committed + 1)
        rule("crash", open_votes.items() <= votes)
        needed = self._batches_through(self._committed).union(*(self._needs(slot, entry) for slot, (_, entry) in open_votes.items()))
        rule("crash", needed & log.batches.keys() <= batches)
        log.batches, log.damaged = dict.fromkeys(batches, 0), log.damaged - batches
        rule("crash", {vow for vow in log.vows if vow[0] > self._committed and vow[1] == log.promise > Ballot(self._epoch)} <= vows)
        self._found = set()

    def _keep_only(self, batches: set[tuple[int, ...]], promise: Ballot, votes: set[tuple[int, Vote]], vows: set[tuple[int, Ballot]]) -> None:
        """The world has damaged the disk. If that has taken anything that the member has told others, it is a lost disk.

        Otherwise it is like a crash, which takes records that nobody knows of. Without its snapshot, the member stays out of that one's slots.
        """
        member, former, first = self._member, self._log, max(self._committed, self._member.compacted) + 1
        has_lost = self._generation in member.generations or promise < max(member.answered, member.led) and not member.is_forgetful
        for slot, vote in former.votes_before(Ballot(self._epoch, NOWHERE), first).items():
            has_lost |= (slot, vote) not in votes and self._cluster.has_reported(member, slot, vote)
        for slot, ballot in former.vows.keys() - vows:
            has_lost |= slot >= first and ballot == promise and member.bit in self._cluster.term(ballot).marks.get(slot, {})
        if has_lost:
            self._cluster.lose_disk(member, member.disk)
            member.compacted, self._may_be_readmitted = self._snapshot, False
        self._log = member.log = Log.of(promise, votes, vows, batches)
        self._log.damaged = former.damaged.union(former.batches)

    def on_stored(self, *record: str) -> None:
        if self._stored is not None:
            self._stored.add(record)

    def on_durable(self, number: str) -> None:
        index = self._base + int(number)
        rule("flush", self._stored is None or not self._log.lacking(index, self._stored))
        self._log.flush(index)

    def on_snapshot(self, slot: str, *positions: str) -> None:
        rule("snapshot.only_decided", int(slot) <= self.learner.executed and self._order.slots[int(slot)].joined == cut_of(positions))
        self._snapshot = max(self._snapshot, int(slot))
        self._member.compacted = max(self._member.compacted, int(slot))

    def on_install(self, slot: str, *positions: str) -> None:
        self.learner.on_install(slot, *positions)
        self.on_snapshot(slot, *positions)

    def on_readmitted(self) -> None:
        """Where an epoch readmits it, it may have yet to catch up. The step then comes before its first deed as an acceptor."""
        self._may_be_readmitted = True
        with contextlib.suppress(Refused):
            self._take_part("readmit")

    def _take_part(self, step: str) -> None:
        if not self._member.is_forgetful:
            return
        quorums, others = self._cluster.quorums[self._epoch], ~self._member.bit
        if step == "stand" and not (quorums.q1.within(others) and quorums.q2.within(others)):
            raise Outside(NO_QUORUM)
        rule(step + ".voting", self._may_be_readmitted)
        dependent = self._cluster.last_dependent_slot(self._member)
        rule("readmit.holds_batches", all(self._log.batches.get(one, NOWHERE) <= self._log.durable for one in self._batches_through(dependent)))
        self._member.readmit(self._committed, dependent, self._epoch, stands=step == "stand")
        # The member's own echo now counts for the reads that it began while it was forgetful.
        for read in self._reads.values():
            self._echo_itself(read)

    # ---- The acceptor ----

    def on_append(self, number: str, *record: str) -> None:
        log, index = self._log, self._base + int(number)
        if record[0] == "batch":
            return log.append(index, record, log.batches, tuple(map(int, record[1:])))
        ballot = ballot_of(record[1 if record[0] == "promise" else 2])
        if record[0] == "vote":
            slot, vote = int(record[1]), vote_of(*record[2:])
            if vote not in log.votes.setdefault(slot, {}):
                self._check_cast(slot, vote)
            log.append(index, record, log.votes[slot], vote)
            log.last_voted[ballot.epoch] = max(log.last_voted.get(ballot.epoch, 0), slot)
        elif record[0] == "vow":
            log.append(index, record, log.vows, (int(record[1]), ballot))
        if ballot > log.promise:
            log.append(index, record, log.promises, ballot)

    def _check_cast(self, slot: int, vote: Vote) -> None:
        (at, entry), log = vote, self._log
        term = self._cluster.term(at[0])
        self._take_part("cast")
        # An open read may have begun again in an epoch that did not exist at its start, and before this vote.
        for read in self._reads.values():
            self._echo_itself(read)
        rule("cast", (slot, entry) in term.proposed_fast if at[1] == FAST else term.proposed.get(slot) == entry)
        rule("cast.promise", not log.has_closed(slot, at))
        rule("cast.once", log.entry(slot, at) is None)
        rule("cast.above_snapshot", slot > self._member.compacted)
        if missing := self._needs(slot, entry) - log.batches.keys():
            # Nobody else relies on what the only voter holds, so it goes on without a damaged batch.
            quorums = self._cluster.quorums[self._epoch]
            rule("cast.possession", missing <= log.damaged and quorums.q1.least == quorums.q2.least == [self._member.bit])
            raise Outside(NO_QUORUM)

    def on_report(self, text: str, first: str, last: str) -> None:
        ballot, (told, told_first, told_last) = ballot_of(text), self._run
        self._run = ballot, int(first), int(last)
        for slot in range(told_last + 1 if ballot == told and told_first <= int(first) <= told_last else int(first), int(last) + 1):
            self._cluster.report(self._member, slot, ((ballot, SLOW), self._log.entry(slot, (ballot, SLOW)) or ""))

    def on_mark(self, slot: str, ballot: str, *rest: str) -> None:
        vote = vote_of(ballot, *rest) if rest else None
        if vote:
            self._cluster.report(self._member, int(slot), vote)
        if not vote or vote[0][1] == FAST:
            self._take_part("answer")
            rule("answer.above_snapshot", int(slot) > self._member.compacted)
            marks = self._mark(int(slot), self._cluster.term(ballot_of(ballot)))
            rule("answer.durable", self._member.bit in marks)
            rule("answer", marks[self._member.bit] == vote)

    def _mark(self, slot: int, term: Term) -> dict[int, Vote | None]:
        """Answers in the second round, if it may."""
        log, at, marks = self._log, (term.ballot, FAST), term.marks.setdefault(slot, {})
        vote = (at, entry) if (entry := log.entry(slot, at)) else None
        if log.is_durable(slot, vote) if vote else log.vows.get((slot, term.ballot), NOWHERE) <= log.durable:
            marks[self._member.bit] = vote
            self._member.answered = max(self._member.answered, term.ballot)
        return marks

    def on_lists(self, slot: str, *vote: str) -> None:
        self._listed[int(slot)] = vote_of(*vote)

    def on_answer(self, text: str, first: str) -> None:
        ballot, listed, self._listed = ballot_of(text), self._listed, {}
        self._take_part("answer")
        rule("answer.above_snapshot", int(first) > self._member.compacted)
        # An answer may wait for the disk until its epoch is over. It then speaks of no slot of that epoch, and explains no proposal.
        if ballot.epoch < self._epoch and int(first) > self._committed:
            self._answer(ballot, NOWHERE)
            return
        votes = self._answer(ballot, int(first))
        for slot in votes.keys() | listed.keys():
            # A repeated answer may have votes of this very ballot. The owner has claimed those slots already.
            if slot not in listed or listed[slot][0][0] != ballot:
                rule("answer", listed.get(slot) == votes.get(slot))
                self._cluster.report(self._member, slot, listed[slot])

    def _answer(self, ballot: Ballot, first: int) -> dict[int, Vote]:
        rule("answer.durable", self._log.promises.get(ballot, NOWHERE) <= self._log.durable)
        member, answers, votes = self._member, self._cluster.term(ballot).answers, self._log.votes_before(ballot, first)
        if member.bit not in answers or first < answers[member.bit][0]:
            answers[member.bit] = first, votes
        member.answered = max(member.answered, ballot)
        return votes

    # ---- The proposer ----

    def on_hears(self, ballot: str, member: str) -> None:
        self._cluster.term(ballot_of(ballot)).heard |= 1 << int(member)

    def on_prepare(self, text: str) -> None:
        self._prepare(ballot_of(text))

    def _prepare(self, ballot: Ballot) -> int:
        self._take_part("stand")
        index = self._log.promises.get(ballot, NOWHERE)
        rule("stand.own_ballot", ballot.owner == self._member.number)
        rule("prepare.same_incarnation", index > self._base)
        rule("prepare.durable", index <= self._log.durable)
        return self._prepared.setdefault(ballot, max(self._member.compacted, self._member.excused) + 1)

    @contextlib.contextmanager
    def _claim(self, step: str, term: Term) -> Iterator[None]:
        """Its answer to itself has no line. It counts as given only if a claim follows."""
        rule(step + ".owner", term.ballot.owner == self._member.number and term.leader in (None, self))
        if not term.leader:
            self._answer(term.ballot, self._prepare(term.ballot))
            term.leader, self._member.led = self, max(self._member.led, term.ballot)
        # With announced quorums, answers that were only sent may show that the claim is one which a Q1 allows.
        term.counted = EVERYBODY if self._announces else term.heard
        try:
            yield
        except Refused as refused:
            needs_answers = not str(refused).startswith("propose_after_vows") and not str(refused).endswith(".once")
            if needs_answers and self._announces and not term.quorums.q1.within(term.heard):
                raise Outside("announced quorums have let fewer than a Q1 elect") from None
            raise

    def on_any(self, ballot: str, first: str) -> None:
        term = self._cluster.term(ballot_of(ballot))
        if term.ballot.is_fast and int(first) < term.opened_from:
            with self._claim("open_fast_path", term):
                term.open_fast_path(int(first))

    def on_turns(self, ballot: str, first: str, *proposers: str) -> None:
        term = self._cluster.term(ballot_of(ballot))
        if (term.turns_from, term.proposers) != (int(first), proposers):
            with self._claim("give_turn", term):
                term.give_turns(int(first), proposers)

    def on_propose(self, number: str, ballot: str, path: str, entry: str) -> None:
        slot, term = int(number), self._cluster.term(ballot_of(ballot))
        if int(path) == FAST:
            if term.ballot.owner == self._member.number:
                self.on_any(ballot, number)
            rule("propose_fast.opened", slot >= term.opened_from)
            term.proposed_fast.add((slot, entry))
        elif slot in term.proposed:
            rule("take_turn.once" if slot >= term.turns_from else "propose.once", term.proposed[slot] == entry)
        elif slot >= term.turns_from:
            named = term.proposers[(slot - term.turns_from) % len(term.proposers)]
            rule("take_turn.named_incarnation", named == f"{self._member.number}:{self._generation}")
            term.proposed[slot] = entry
        else:
            with self._claim("propose", term):
                if slot >= term.opened_from and slot > self._member.compacted:
                    self._mark(slot, term)
                term.propose(slot, entry)

    # ---- The learner ----

    def on_commit(self, number: str, entry: str, source: str) -> None:
        if source == "votes":
            rule("decide.in_order", int(number) == self._committed + 1)
            self._cluster.decide(self._member, int(number), entry)
        self.learner.on_commit(number, entry, source)

    # ---- Reads. The code begins a round again in each new epoch, so the epoch in which it is served is the one that counts. ----

    def on_read(self, number: str, first_status: str) -> None:
        rule("begin_read.new_round", int(number) not in self._reads)
        self._reads[int(number)] = Read(int(first_status), {})
        self._echo_itself(self._reads[int(number)])

    def _echo_itself(self, read: Read) -> None:
        if not self._member.is_forgetful:
            for epoch in range(self._epoch, len(self._cluster.quorums) + 2):
                read.echoes.setdefault((epoch, self._member.bit), max(self._committed, self._log.last_voted.get(epoch, 0)))

    def on_echo(self, epoch: str, named: str, *echoes: str) -> None:
        self._take_part("echo")
        rule("echo.names_votes", int(named) >= self._log.last_voted.get(int(epoch), 0))
        rule("echo.names_commit_index", int(named) >= max(self._committed, self._member.compacted))
        key = int(epoch), self._member.bit
        for number, (generation, status) in cut_of(echoes).items():
            reader = self._running[number]
            for read in reader._reads.values():
                if generation == reader._generation and status >= read.first_status:
                    read.echoes[key] = min(read.echoes.get(key, NOWHERE), int(named))

    def on_serve(self, number: str) -> None:
        read, epoch = self._reads[int(number)], self._order.slots[self.learner.executed].epoch
        self._echo_itself(read)
        reached = sum(bit for (of, bit), named in read.echoes.items() if of == epoch and named <= self.learner.executed)
        rule("serve_read.executed", self._cluster.quorums[epoch].q1.within(reached))
        self._reads = {later: one for later, one in self._reads.items() if later > int(number)}
