"""The ordering protocol, for any number of members, slots, ballots and epochs. README.md says how to read it."""
from collections.abc import Callable

from logic import ASSUMPTIONS, DEFINITIONS, And, If, Implies, Not, Or, Step, Term, every, fixed, some, sort, state, step, total_order

Member, Incarnation, Epoch, Round, Slot = sort("Member", "mn"), sort("Incarnation", "p"), sort("Epoch", "e"), sort("Round", "r"), sort("Slot", "st")
Entry, Batch, Index, Read = sort("Entry", "vw"), sort("Batch", "b"), sort("Index", "i"), sort("Read", "x")
Q1, Deciders = sort("Q1", "q"), sort("Deciders", "d")  # Deciders are a Q2 or a QF.

# ---- Slots, epochs and rounds ----

before, older, lower = total_order(Slot), total_order(Epoch), total_order(Round)
FIRST_SLOT, FIRST_EPOCH = fixed("first_slot", gives=Slot)(), fixed("first_epoch", gives=Epoch)()
is_next = fixed("is_next", Slot, Slot)
# A ballot is one round. A fast ballot has a second one: the slow path of the slots whose fast path it has opened.
owner, epoch = fixed("owner", Round, gives=Member), fixed("epoch", Round, gives=Epoch)
is_ballot, second = fixed("is_ballot", Round), fixed("second", Round, Round)
member = fixed("member", Incarnation, gives=Member)

DEFINITIONS += [
    every(lambda s: Not(before(s, FIRST_SLOT))),
    every(lambda s, t, s1: Implies(is_next(s, t), And(before(s, t), Not(And(before(s, s1), before(s1, t)))))),
    every(lambda r, r2, r1: Implies(second(r, r2), And(
        lower(r, r2), Not(And(lower(r, r1), lower(r1, r2))), is_ballot(r), Not(is_ballot(r2)), owner(r) == owner(r2), epoch(r) == epoch(r2)))),
]


def belongs(r: Term, ballot: Term) -> Term:
    return Or(r == ballot, second(ballot, r))


def precedes(r1: Term, r2: Term) -> Term:
    """Promises and votes count only in their own epoch."""
    return And(lower(r1, r2), epoch(r1) == epoch(r2))


# ---- Entries ----

# A cut reaches all batches up to its position in their lane. It covers those of them that have that position's generation.
reaches, covers = fixed("reaches", Entry, Batch), fixed("covers", Entry, Batch)
ASSUMPTIONS["cuts.reach_what_they_cover"] = every(lambda v, b: Implies(covers(v, b), reaches(v, b)))
# A members entry begins a later epoch. All other entries name the first. The code takes only the very next epoch.
begins = fixed("begins", Entry, gives=Epoch)


def epoch_after(e: Term, v: Term) -> Term:
    return If(older(e, begins(v)), begins(v), e)


# ---- Quorums. Those of different epochs need not meet. ----

elects, q1_epoch = fixed("elects", Member, Q1), fixed("q1_epoch", Q1, gives=Epoch)
decides, deciders_epoch, is_qf = fixed("decides", Member, Deciders), fixed("deciders_epoch", Deciders, gives=Epoch), fixed("is_qf", Deciders)

ASSUMPTIONS["quorums.q1_meets_q2"] = every(lambda q, d: Implies(
    And(Not(is_qf(d)), deciders_epoch(d) == q1_epoch(q)), some(lambda n: And(elects(n, q), decides(n, d)))))
ASSUMPTIONS["quorums.q1_meets_two_qf"] = every(lambda q, d1, d2: Implies(
    And(is_qf(d1), is_qf(d2), deciders_epoch(d1) == q1_epoch(q), deciders_epoch(d2) == q1_epoch(q)),
    some(lambda n: And(elects(n, q), decides(n, d1), decides(n, d2)))))

# ---- A member's log. Each record has an index, or NOWHERE. The log is durable up to one index. ----

ahead = total_order(Index)
START, NOWHERE = fixed("start", gives=Index)(), fixed("nowhere", gives=Index)()
DEFINITIONS += [ahead(START, NOWHERE), every(lambda i: Not(ahead(NOWHERE, i)))]
log_end = state("log_end", Member, gives=Index, at_first=lambda _: START)
durable_end = state("durable_end", Member, gives=Index, at_first=lambda _: START)

batch = state("batch", Member, Batch, gives=Index, at_first=lambda *_: NOWHERE)
vote = state("vote", Member, Slot, Round, Entry, gives=Index, at_first=lambda *_: NOWHERE)
promise = state("promise", Member, Round, gives=Index, at_first=lambda *_: NOWHERE)
# The record that ends its voting in this round of this slot: a higher promise, or a vow. The code makes them with a vote, too.
closed = state("closed", Member, Slot, Round, gives=Index, at_first=lambda *_: NOWHERE)


def logged(i: Term) -> Term:
    return i != NOWHERE


def durable(n: Term, i: Term) -> Term:
    return Not(ahead(durable_end(n), i))


def append(do: Step, i: Term, record: Term, n: Term, *place: Term, where: Callable[..., Term] = lambda *_: True) -> None:
    do.given(ahead(log_end(n), i), logged(i))
    do.set(log_end, n, to=i)
    do.set(record, n, *place, to=i, where=lambda *rest: And(where(*rest), Not(logged(record(n, *place, *rest)))))


# ---- What a member knows of the order ----

knows = state("knows", Member, Slot, Entry)
committed = state("committed", Member, Slot)  # The slot is at or below its commit index.
# It knows all slots below this one. They lead to this epoch, and the join of their cuts reaches these batches.
arrived = state("arrived", Member, Slot, Epoch, at_first=lambda n, s, e: And(s == FIRST_SLOT, e == FIRST_EPOCH))
joined = state("joined", Member, Slot, Batch)
# It durably knows the slot as decided, as with a snapshot, and may lack the slot's votes.
compacted = state("compacted", Member, Slot)
# Its durable snapshot has the state after this slot, and so stands for the slot's batches.
in_snapshot = state("in_snapshot", Member, Slot)
# It has lost its disk, and is not readmitted yet. The records above then say what it once had, and it cannot read them.
forgetful = state("forgetful", Member)


def kept(n: Term, i: Term) -> Term:
    return And(logged(i), Not(forgetful(n)))


def kept_vote(n: Term, s: Term, r: Term, v: Term) -> Term:
    return And(kept(n, vote(n, s, r, v)), Not(compacted(n, s)))


def executes(n: Term, s: Term, v: Term, b: Term) -> Term:
    return And(knows(n, s, v), covers(v, b), Not(joined(n, s, b)))


# ---- What an incarnation has in its memory ----

running, ended = state("running", Incarnation), state("ended", Incarnation)
stands = state("stands", Incarnation, Round)
leads = state("leads", Incarnation, Round)
used = state("used", Incarnation, Slot, Round)  # It has proposed there, opened the fast path, or given the turn away.
took_turn = state("took_turn", Incarnation, Slot, Round)

# ---- Messages. One that was sent may arrive at anybody, at any later time, any number of times. ----

answered = state("answered", Member, Slot, Round)
answered_vote = state("answered_vote", Member, Slot, Round, Round, Entry)  # A vote in that answer, with its own round.
proposed = state("proposed", Slot, Round, Entry)
opened = state("opened", Slot, Round)  # Anybody may propose: the round is this slot's fast path.
turn = state("turn", Incarnation, Slot, Round)
reported = state("reported", Member, Slot, Round, Entry)
decided_entry = state("decided_entry", Slot, Entry)  # By itself, or within a snapshot.
reading = state("reading", Read, Epoch)
echoed = state("echoed", Read, Member, Slot)  # Its echo names nothing from this slot on.

# ---- History, which no member can read ----

claimed = state("claimed", Slot, Round)
prepared = state("prepared", Round)
bound = state("bound", Member, Slot, Round)  # It has answered in a higher round.
decision = state("decision", Slot, Entry, Round, Deciders)  # The first one of each slot.
frontier = state("frontier", gives=Slot, at_first=lambda: FIRST_SLOT)  # The first slot that nobody has decided.
slot_epoch = state("slot_epoch", Slot, gives=Epoch, at_first=lambda _: FIRST_EPOCH)
ordered_below = state("ordered_below", Slot, Batch)
owed, missed = state("owed", Read, Slot), state("missed", Read, Slot)  # Decided before the read began; lacking in its answer.


# ---- Starts, disks and crashes ----

@step
def start(do: Step, p: Term) -> None:
    do.rule("new_generation", Not(ended(p)))
    do.set(running, p)


@step
def flush(do: Step, n: Term, i: Term) -> None:
    do.given(ahead(durable_end(n), i), Not(ahead(log_end(n), i)))
    do.set(durable_end, n, to=i)


def end_incarnation(do: Step, n: Term, s: Term) -> None:
    """The member loses its memory, what is not durable, and its knowledge of the slots from s on."""
    def lose(record: Term) -> None:
        do.set(record, n, to=NOWHERE, where=lambda *rest: Not(durable(n, record(n, *rest))))

    for record in (batch, vote, promise, closed):
        lose(record)
    for memory in (running, stands, leads, used, took_turn):
        do.set(memory, to=False, where=lambda p, *_: member(p) == n)
    do.set(ended, where=lambda p: And(member(p) == n, running(p)))
    for knowledge in (knows, committed):
        do.set(knowledge, n, to=False, where=lambda t, *_: Not(before(t, s)))
    do.set(arrived, n, to=False, where=lambda t, _: before(s, t))


@step
def crash(do: Step, n: Term, s: Term) -> None:
    do.rule("snapshot_survives", every(lambda t: Implies(compacted(n, t), before(t, s))))
    end_incarnation(do, n, s)


@step
def snapshot(do: Step, n: Term, s: Term) -> None:
    """It has executed the slot, or installs the snapshot of another member."""
    do.rule("only_decided", committed(n, s))
    for kept_by_snapshot in (compacted, in_snapshot):
        do.set(kept_by_snapshot, n, s)


@step
def store(do: Step, n: Term, b: Term, i: Term) -> None:
    append(do, i, batch, n, b)


@step
def drop(do: Step, n: Term, b: Term, t: Term, e: Term) -> None:
    """The log gives up a batch. The member's snapshot has the state before slot t."""
    do.given(arrived(n, t, e))
    do.rule("snapshot", every(lambda s: Implies(before(s, t), in_snapshot(n, s))))
    do.rule("reached", joined(n, t, b))
    do.set(batch, n, b, to=NOWHERE)


# ---- Phase 1. Anybody may promise or vow at any time, so prepare and close are only hints. ----

def append_promise(do: Step, i: Term, n: Term, r: Term) -> None:
    append(do, i, promise, n, r)
    append(do, i, closed, n, where=lambda s, r1: precedes(r1, r))


@step
def stand(do: Step, p: Term, r: Term, i: Term) -> None:
    n = member(p)
    do.given(running(p), is_ballot(r))
    do.rule("own_ballot", owner(r) == n)
    do.rule("voting", Not(forgetful(n)))
    do.rule("new_ballot", Not(kept(n, promise(n, r))))
    append_promise(do, i, n, r)
    do.set(stands, p, r)


@step
def prepare(do: Step, p: Term, r: Term) -> None:
    do.rule("same_incarnation", stands(p, r))
    do.rule("durable", durable(member(p), promise(member(p), r)))
    do.set(leads, p, where=lambda r1: belongs(r1, r))
    do.set(prepared, where=lambda r1: belongs(r1, r))


@step
def make_promise(do: Step, n: Term, r: Term, i: Term) -> None:
    append_promise(do, i, n, r)


@step
def make_vow(do: Step, n: Term, s: Term, r: Term, i: Term) -> None:
    append(do, i, closed, n, s, where=lambda r1: Or(r1 == r, precedes(r1, r)))


@step
def answer(do: Step, n: Term, s: Term, r: Term) -> None:
    """One slot's part of the answer to a prepare. In a second round it is the slot's mark."""
    do.rule("durable", every(lambda r1: Implies(precedes(r1, r), durable(n, closed(n, s, r1)))))
    do.rule("above_snapshot", Not(compacted(n, s)))
    do.rule("voting", Not(forgetful(n)))
    do.set(bound, n, s, where=lambda r1: precedes(r1, r))
    do.set(answered, n, s, r)
    do.set(answered_vote, n, s, r, where=lambda r1, v: And(precedes(r1, r), kept_vote(n, s, r1, v)))


# ---- Proposing. The owner does one of these five for a slot in a round. ----

def claim(do: Step, p: Term, s: Term, r: Term, q: Term) -> None:
    do.rule("owner", leads(p, r))
    do.rule("once", Not(used(p, s, r)))
    do.rule("q1", q1_epoch(q) == epoch(r), every(lambda n: Implies(elects(n, q), answered(n, s, r))))
    do.set(used, p, s, r)
    do.set(claimed, s, r)


def found(q: Term, n: Term, s: Term, r: Term, r1: Term, v: Term) -> Term:
    return And(elects(n, q), answered_vote(n, s, r, r1, v))


def claim_free(do: Step, p: Term, s: Term, r: Term, q: Term) -> None:
    claim(do, p, s, r, q)
    do.rule("no_votes", every(lambda n, r1, v: Not(found(q, n, s, r, r1, v))))


@step
def propose(do: Step, p: Term, s: Term, r: Term, q: Term, v: Term) -> None:
    claim_free(do, p, s, r, q)
    do.set(proposed, s, r, v)


@step
def open_fast_path(do: Step, p: Term, s: Term, r: Term, q: Term) -> None:
    claim_free(do, p, s, r, q)
    do.set(opened, s, r)


@step
def give_turn(do: Step, p: Term, s: Term, r: Term, q: Term, proposer: Term) -> None:
    claim_free(do, p, s, r, q)
    do.set(turn, proposer, s, r)


@step
def propose_after_vows(do: Step, p: Term, s: Term, r: Term, q: Term, v: Term, r1: Term) -> None:
    """Marks tell nothing of earlier ballots. The owner has dealt with those when it opened the fast path."""
    do.given(second(r1, r))
    claim(do, p, s, r, q)
    do.rule("opened", opened(s, r1))
    do.rule("no_votes", every(lambda n, w: Not(found(q, n, s, r, r1, w))))
    do.set(proposed, s, r, v)


@step
def pick(do: Step, p: Term, s: Term, r: Term, q: Term, v: Term, m: Term, r1: Term, w: Term) -> None:
    """The answers have votes, among them m's for w in r1. A vote says whether it is of a fast path."""
    def is_choosable(entry: Term) -> Term:
        return some(lambda d: And(is_qf(d), deciders_epoch(d) == epoch(r), every(
            lambda n: Implies(And(decides(n, d), elects(n, q)), answered_vote(n, s, r, r1, entry)))))

    claim(do, p, s, r, q)
    do.given(found(q, m, s, r, r1, w))
    do.rule("highest", every(lambda n, r2, v2: Implies(found(q, n, s, r, r2, v2), Not(lower(r1, r2)))))
    do.rule("slow_path", Or(opened(s, r1), v == w))
    # Where none is choosable, any entry will do. The code takes the join of the cuts.
    do.rule("fast_path", Implies(And(opened(s, r1), some(lambda v2: is_choosable(v2))), is_choosable(v)))
    do.set(proposed, s, r, v)


@step
def take_turn(do: Step, p: Term, s: Term, r: Term, v: Term) -> None:
    do.given(running(p))
    do.rule("named_incarnation", turn(p, s, r))
    do.rule("once", Not(took_turn(p, s, r)))
    do.set(took_turn, p, s, r)
    do.set(proposed, s, r, v)


@step
def propose_fast(do: Step, s: Term, r: Term, v: Term) -> None:
    do.rule("opened", opened(s, r))
    do.set(proposed, s, r, v)


# ---- Voting and deciding ----

@step
def cast(do: Step, n: Term, s: Term, r: Term, v: Term, i: Term, t: Term, e: Term) -> None:
    """The voter knows the slots below t. A batch that their cuts reach has no effect at t or later, so it need not hold that one."""
    do.given(proposed(s, r, v), arrived(n, t, e))
    do.rule("voting", Not(forgetful(n)))
    do.rule("promise", Not(kept(n, closed(n, s, r))))
    do.rule("once", every(lambda w: Not(kept_vote(n, s, r, w))))
    do.rule("above_snapshot", Not(compacted(n, s)))
    do.rule("possession", every(lambda b: Implies(covers(v, b), Or(logged(batch(n, b)), joined(n, t, b)))))
    do.rule("no_later_excuse", Not(before(s, t)))
    append(do, i, vote, n, s, r, v)


@step
def report(do: Step, n: Term, s: Term, r: Term, v: Term) -> None:
    """In a status, a mark, a short vote or a promise, or to the voter itself."""
    do.given(kept_vote(n, s, r, v))
    do.rule("durable", durable(n, vote(n, s, r, v)))
    do.set(reported, n, s, r, v)


def commit(do: Step, n: Term, s: Term, t: Term, v: Term, e: Term) -> None:
    do.given(is_next(s, t))
    do.rule("in_order", arrived(n, s, e))
    do.set(knows, n, s, v)
    do.set(committed, n, s)
    do.set(arrived, n, t, epoch_after(e, v))
    do.set(joined, n, t, to=lambda b: Or(joined(n, s, b), reaches(v, b)))


@step
def decide(do: Step, n: Term, s: Term, t: Term, v: Term, e: Term, r: Term, d: Term) -> None:
    do.given(proposed(s, r, v))
    do.rule("quorum", every(lambda m: Implies(decides(m, d), reported(m, s, r, v))))
    do.rule("qf_on_fast_path", is_qf(d) == opened(s, r))
    do.rule("ballot_of_epoch", epoch(r) == e)
    do.rule("quorum_of_epoch", deciders_epoch(d) == e)
    commit(do, n, s, t, v, e)

    is_new = s == frontier()
    do.set(decision, s, v, r, d, where=lambda: is_new)
    do.set(frontier, to=t, where=lambda: is_new)
    do.set(slot_epoch, t, to=epoch_after(e, v), where=lambda: is_new)
    do.set(ordered_below, where=lambda s1, b: And(is_new, before(s, s1), reaches(v, b)))


@step
def give_entry(do: Step, n: Term, s: Term, v: Term) -> None:
    do.rule("known", knows(n, s, v))
    do.set(decided_entry, s, v)


@step
def learn(do: Step, n: Term, s: Term, t: Term, v: Term, e: Term) -> None:
    do.given(decided_entry(s, v))
    commit(do, n, s, t, v, e)


# ---- Lost disks ----

@step
def lose_disk(do: Step, n: Term) -> None:
    end_incarnation(do, n, FIRST_SLOT)
    do.set(forgetful, n)
    do.set(batch, n, to=NOWHERE)
    for kept_by_snapshot in (compacted, in_snapshot):
        do.set(kept_by_snapshot, n, to=False)


@step
def readmit(do: Step, n: Term, s: Term, r: Term, i: Term) -> None:
    """The member votes again, from slot s and round r on. Its forgotten votes from s on never count again.

    This step alone reads history, and takes messages back. It says what a readmission has to achieve. Where an epoch readmits, s and r are
    that epoch's first. Otherwise two rounds of questions find them, which readmission.pml checks at small sizes.
    """
    do.given(forgetful(n), ahead(log_end(n), i), logged(i))
    do.rule("caught_up", every(lambda t: Implies(before(t, s), committed(n, t))))
    do.rule("holds_batches", every(lambda t, v, b: Implies(And(before(t, s), executes(n, t, v, b)), Or(logged(batch(n, b)), in_snapshot(n, t)))))
    do.rule("dependent_slots", every(lambda t, v, r1, d: Implies(And(decision(t, v, r1, d), decides(n, d)), before(t, s))))
    do.rule("above_promises", every(lambda t, r1: Implies(bound(n, t, r1), lower(r1, r))))
    do.rule("above_own_ballots", every(lambda r1: Implies(And(prepared(r1), owner(r1) == n), lower(r1, r))))
    do.set(forgetful, n, to=False)
    do.set(compacted, n, where=lambda t: before(t, s))
    do.set(vote, n, to=NOWHERE, where=lambda t, *_: Not(before(t, s)))
    do.set(reported, n, to=False, where=lambda t, *_: Not(before(t, s)))
    for record in (promise, closed):
        do.set(record, n, to=lambda *place: If(lower(place[-1], r), i, NOWHERE))
    # It takes part once all this is durable.
    for end in (log_end, durable_end):
        do.set(end, n, to=i)


# ---- Rounds of reads ----

@step
def begin_read(do: Step, x: Term, e: Term) -> None:
    do.rule("new_round", every(lambda e1: Not(reading(x, e1))))
    do.set(reading, x, e)
    do.set(owed, x, where=lambda s: before(s, frontier()))


@step
def echo(do: Step, n: Term, x: Term, e: Term, s: Term) -> None:
    """The member has neither voted nor decided from s on."""
    do.rule("after_the_question", reading(x, e))
    do.rule("voting", Not(forgetful(n)))
    do.rule("names_votes", every(lambda t, r, v: Implies(And(kept_vote(n, t, r, v), epoch(r) == e), before(t, s))))
    do.rule("names_commit_index", every(lambda t: Implies(committed(n, t), before(t, s))))
    do.set(echoed, x, n, where=lambda t: Not(before(t, s)))


@step
def serve_read(do: Step, n: Term, x: Term, e: Term, q: Term, s: Term) -> None:
    """The reader answers from its state before slot s."""
    do.given(reading(x, e))
    do.rule("still_in_epoch", arrived(n, s, e))
    do.rule("quorum_of_epoch", q1_epoch(q) == e)
    do.rule("executed", every(lambda m: Implies(elects(m, q), echoed(x, m, s))))
    do.set(missed, x, where=lambda t: Not(before(t, s)))


# ---- What is proved of every state that these steps reach ----

THEOREMS = {
    # A crash forgets, so the two members need not know their entries at the same time.
    "one entry is decided for a slot": And(
        every(lambda n, s, v: Implies(knows(n, s, v), some(lambda r, d: decision(s, v, r, d)))),
        every(lambda s, v, r, d, w, r2, d2: Implies(And(decision(s, v, r, d), decision(s, w, r2, d2)), v == w))),
    # What a member executes follows from the decided entries alone.
    "all members execute the same batches in a slot": every(lambda n, s, v, b: Implies(
        knows(n, s, v), executes(n, s, v, b) == And(covers(v, b), Not(ordered_below(s, b))))),
    "a batch executes in at most one slot": every(lambda n, s, v, m, t, w, b: Implies(And(executes(n, s, v, b), executes(m, t, w, b)), s == t)),
    # It also holds when all members have crashed, and none knows the entry.
    "a quorum durably holds the batches that a slot executes, or a snapshot after them": every(lambda s, v, r, d, m, b: Implies(decision(s, v, r, d), And(
        deciders_epoch(d) == slot_epoch(s),
        Implies(And(decides(m, d), covers(v, b), Not(ordered_below(s, b)), Not(forgetful(m))), Or(durable(m, batch(m, b)), in_snapshot(m, s)))))),
    "a read sees all that was decided before it began": every(lambda x, s: Not(And(owed(x, s), missed(x, s)))),
}
