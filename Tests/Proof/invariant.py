"""The inductive invariant: it holds at first, each step keeps it, and it implies the theorems.

Its parts are in layers. The proof of a layer may use only that layer and those that it names, which keeps the solver's work small.
"""
from typing import NamedTuple

import specification as S
from logic import And, Implies, Not, Or, Term, every, some


class Layer(NamedTuple):
    uses: list[str]
    parts: dict[str, Term]


def voted(n: Term, s: Term, r: Term, v: Term) -> Term:
    return S.logged(S.vote(n, s, r, v))


def within_log(n: Term, i: Term) -> Term:
    return Implies(S.logged(i), Not(S.ahead(S.log_end(n), i)))


def never_decides(d: Term, s: Term, r1: Term, v: Term, r2: Term) -> Term:
    """One of these deciders has said that it has closed r1, and has not voted for v in it. So it never will."""
    return Implies(
        And(S.precedes(r1, r2), S.deciders_epoch(d) == S.epoch(r1), Implies(S.opened(s, r1), S.is_qf(d))),
        some(lambda n: And(S.decides(n, d), S.bound(n, s, r1), Not(voted(n, s, r1, v)))))


def is_decided(s: Term, v: Term) -> Term:
    return some(lambda r, d: S.decision(s, v, r, d))


LAYERS = {
    "log": Layer([], {
        "durable prefix": every(lambda n: And(S.logged(S.log_end(n)), Not(S.ahead(S.log_end(n), S.durable_end(n))))),
        "batches": every(lambda n, b: within_log(n, S.batch(n, b))),
        "votes": every(lambda n, s, r, v: within_log(n, S.vote(n, s, r, v))),
        "a vote lies ahead of its round's end": every(lambda n, s, r, v: Implies(voted(n, s, r, v), Not(S.ahead(S.closed(n, s, r), S.vote(n, s, r, v))))),
        "reports are durable": every(lambda n, s, r, v: Implies(S.reported(n, s, r, v), S.durable(n, S.vote(n, s, r, v)))),
        "answers bind": every(lambda n, s, r, r1: Implies(And(S.answered(n, s, r), S.precedes(r1, r)), S.bound(n, s, r1))),
        "answers are durable": every(lambda n, s, r: Implies(S.bound(n, s, r), S.durable(n, S.closed(n, s, r)))),
    }),
    "votes": Layer(["log"], {
        "a snapshot is below the commit index": every(lambda n, s: Implies(S.compacted(n, s), S.committed(n, s))),
        "a snapshot stands for its slots' votes": every(lambda n, s: Implies(S.in_snapshot(n, s), S.compacted(n, s))),
        "a vote has a proposal": every(lambda n, s, r, v: Implies(voted(n, s, r, v), S.proposed(s, r, v))),
        "one vote in a round": every(lambda n, s, r, v, w: Implies(And(voted(n, s, r, v), voted(n, s, r, w)), v == w)),
        "an answer has the lower votes": every(lambda n, s, r, r1, v: Implies(
            And(S.answered(n, s, r), S.precedes(r1, r), voted(n, s, r1, v)), S.answered_vote(n, s, r, r1, v))),
        "and forgotten ones at most": every(lambda n, s, r, r1, v, w: Implies(S.answered_vote(n, s, r, r1, v), And(
            S.answered(n, s, r), S.precedes(r1, r), S.proposed(s, r1, v), Implies(voted(n, s, r1, w), v == w)))),
        "a report has a vote": every(lambda n, s, r, v: Implies(S.reported(n, s, r, v), voted(n, s, r, v))),
    }),
    "owners": Layer(["log"], {
        "a candidate has promised": every(lambda p, r: Implies(S.stands(p, r), And(
            S.is_ballot(r), S.owner(r) == S.member(p), S.kept(S.member(p), S.promise(S.member(p), r))))),
        "one candidate": every(lambda p, p2, r: Implies(And(S.stands(p, r), S.stands(p2, r)), p == p2)),
        "a prepared ballot is durable": every(lambda r, r1: Implies(
            And(S.prepared(r1), S.is_ballot(r), S.belongs(r1, r)), S.durable(S.owner(r), S.promise(S.owner(r), r)))),
        "its candidate has prepared it": every(lambda p, r, r1: Implies(And(S.stands(p, r), S.belongs(r1, r), S.prepared(r1)), S.leads(p, r1))),
        "one leader": every(lambda p, p2, r: Implies(S.leads(p, r), And(S.prepared(r), Implies(S.leads(p2, r), p == p2)))),
        "it remembers its claims": every(lambda p, s, r: Implies(S.claimed(s, r), And(S.prepared(r), Implies(S.leads(p, r), S.used(p, s, r))))),
    }),
    "proposals": Layer(["owners"], {
        "no incarnation runs twice": every(lambda p: Not(And(S.running(p), S.ended(p)))),
        "a proposal has a claim": every(lambda s, r, v, p: Implies(Or(S.proposed(s, r, v), S.opened(s, r), S.turn(p, s, r)), S.claimed(s, r))),
        "one turn": every(lambda p, p2, s, r: Implies(S.turn(p, s, r), And(Not(S.opened(s, r)), Implies(S.turn(p2, s, r), p == p2)))),
        "a taken turn is remembered": every(lambda p, s, r, v: Implies(
            And(S.turn(p, s, r), S.proposed(s, r, v)), Or(S.ended(p), And(S.running(p), S.took_turn(p, s, r))))),
        "one proposal on the slow path": every(lambda s, r, v, w: Implies(And(S.proposed(s, r, v), S.proposed(s, r, w)), Or(S.opened(s, r), v == w))),
    }),
    "choices": Layer(["log", "votes", "owners", "proposals"], {
        "a proposal overlooks nothing": every(lambda s, r1, r2, v, w, d: Implies(And(S.proposed(s, r2, w), v != w), never_decides(d, s, r1, v, r2))),
        "a fast path overlooks nothing": every(lambda s, r1, r2, v, d: Implies(S.opened(s, r2), never_decides(d, s, r1, v, r2))),
        "a turn overlooks nothing": every(lambda p, s, r1, r2, v, d: Implies(S.turn(p, s, r2), never_decides(d, s, r1, v, r2))),
        "fast quorums meet": every(lambda s, r, d1, d2: Implies(
            And(S.opened(s, r), S.is_qf(d1), S.is_qf(d2), S.deciders_epoch(d1) == S.epoch(r), S.deciders_epoch(d2) == S.epoch(r)),
            some(lambda n: And(S.decides(n, d1), S.decides(n, d2))))),
    }),
    "order": Layer(["votes", "owners", "proposals", "choices"], {
        "a decision has its votes": every(lambda s, v, r, d, n: Implies(S.decision(s, v, r, d), And(
            S.before(s, S.frontier()), S.proposed(s, r, v), S.is_qf(d) == S.opened(s, r), S.epoch(r) == S.slot_epoch(s),
            S.deciders_epoch(d) == S.epoch(r), Implies(S.decides(n, d), S.reported(n, s, r, v))))),
        "one decision": every(lambda s, v, r, d, w, r2, d2: Implies(And(S.decision(s, v, r, d), S.decision(s, w, r2, d2)), v == w)),
        "no gaps": every(lambda s: Implies(S.before(s, S.frontier()), some(lambda v: is_decided(s, v)))),
        "knowledge is true": every(lambda n, s, v, w, r, d: Implies(Or(S.knows(n, s, v), S.decided_entry(s, v)), And(
            S.before(s, S.frontier()), Implies(S.decision(s, w, r, d), v == w)))),
        "the commit index is true": every(lambda n, s, v, r, d: Implies(S.committed(n, s), And(
            S.before(s, S.frontier()), Implies(S.decision(s, v, r, d), S.knows(n, s, v))))),
        "epochs follow the entries": every(lambda s, t, v, r, d: Implies(
            And(S.decision(s, v, r, d), S.is_next(s, t)), S.slot_epoch(t) == S.epoch_after(S.slot_epoch(s), v))),
        "a member is in the slot's epoch": every(lambda n, s, e: Implies(S.arrived(n, s, e), And(Not(S.before(S.frontier(), s)), e == S.slot_epoch(s)))),
    }),
    "cuts": Layer(["votes", "proposals", "choices", "order"], {
        "the join grows": every(lambda s, t, b: Implies(And(S.ordered_below(s, b), S.before(s, t)), S.ordered_below(t, b))),
        "up to the frontier": every(lambda s, b: Implies(S.ordered_below(s, b), S.ordered_below(S.frontier(), b))),
        "by the entries": every(lambda s, t, v, r, d, b: Implies(
            And(S.decision(s, v, r, d), S.is_next(s, t)), S.ordered_below(t, b) == Or(S.ordered_below(s, b), S.reaches(v, b)))),
        "later slots pass over what was covered": every(lambda s, t, v, r, d, b: Implies(
            And(S.decision(s, v, r, d), S.covers(v, b), S.before(s, t)), S.ordered_below(t, b))),
        "at every member": every(lambda n, s, e, v, b: Implies(Or(S.arrived(n, s, e), S.knows(n, s, v)), S.joined(n, s, b) == S.ordered_below(s, b))),
    }),
    "possession": Layer(["log", "votes", "order", "cuts"], {
        "the deciders hold them": every(lambda n, s, v, r, d, b: Implies(
            And(S.decision(s, v, r, d), S.decides(n, d), S.covers(v, b)),
            Or(S.ordered_below(s, b), S.forgetful(n), S.durable(n, S.batch(n, b)), S.in_snapshot(n, s)))),
        "batches lie ahead of their vote": every(lambda n, s, r, v, b: Implies(
            And(S.kept_vote(n, s, r, v), S.covers(v, b)), Or(S.ordered_below(s, b), S.ahead(S.batch(n, b), S.vote(n, s, r, v))))),
    }),
    "reads": Layer(["votes", "order"], {
        "one epoch": every(lambda x, e, e2: Implies(And(S.reading(x, e), S.reading(x, e2)), e == e2)),
        "it has begun": every(lambda x, n, s: Implies(Or(S.echoed(x, n, s), S.missed(x, s)), some(lambda e: S.reading(x, e)))),
        "it is owed a prefix": every(lambda x, s, t: Implies(S.owed(x, t), And(S.before(t, S.frontier()), Implies(S.before(s, t), S.owed(x, s))))),
        "the deciders name what is owed": every(lambda x, s, v, r, d, n: Implies(
            And(S.owed(x, s), S.decision(s, v, r, d), S.reading(x, S.epoch(r)), S.decides(n, d)), Not(S.echoed(x, n, s)))),
        "nothing is missed": every(lambda x, s: Not(And(S.owed(x, s), S.missed(x, s)))),
    }),
}
