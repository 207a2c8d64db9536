#!/usr/bin/python3
"""Has z3 prove the theorems of specification.py, and find runs with all its steps. --rules shows that the proof needs each rule."""
import argparse
import itertools
import sys
from collections.abc import Iterator
from typing import NamedTuple

import specification as S
import z3  # type: ignore[import]
from invariant import LAYERS
from logic import ASSUMPTIONS, DEFINITIONS, SORTS, STATE, STEPS, And, Not, Or, Step, Term, after, every, some, take

# z3 counts its own work, so a result does not depend on the machine. A search that is unlucky begins again with another seed.
EFFORT, SEEDS = 2_000_000, 8
# An example needs more of these sorts than of the others.
MORE = {"Index": 4, "Round": 2, "Slot": 1, "Entry": 1}
INVARIANT = [part for layer in LAYERS.values() for part in layer.parts.values()]
# Between them, these runs take every step. A proof about steps that cannot happen would say nothing.
ELECTION, DECISION = "stand flush prepare answer", "cast flush report decide"
# Each is given with something that must then be true.
RUNS = {
    f"start {ELECTION} propose store {DECISION} give_entry learn snapshot drop crash": some(lambda n, s, v, b: S.executes(n, s, v, b)),
    f"start {ELECTION} open_fast_path propose_fast {DECISION} begin_read echo serve_read": S.slot_epoch(S.frontier()) != S.FIRST_EPOCH,
    f"start {ELECTION} open_fast_path propose_fast cast make_vow flush answer pick": True,
    f"start {ELECTION} open_fast_path make_vow flush answer propose_after_vows": True,
    f"start {ELECTION} give_turn take_turn cast {ELECTION} pick make_promise": True,
    f"lose_disk readmit start {ELECTION} propose {DECISION}": every(lambda n, m: n == m),
}


class Obligation(NamedTuple):
    name: str
    facts: list[Term]
    rules: dict[str, Term]
    goal: Term


def of_step(step: Step) -> Iterator[Obligation]:
    for layer_name, layer in LAYERS.items():
        facts = [part for name in (layer_name, *layer.uses) for part in LAYERS[name].parts.values()]
        for name, part in layer.parts.items():
            if not (goal := after(part, step.changes)).eq(part):
                yield Obligation(f'{step.name} keeps "{name}"', facts + step.inputs, step.rules | ASSUMPTIONS, goal)


def obligations() -> Iterator[Obligation]:
    yield Obligation("the invariant holds at first", [], {}, after(And(INVARIANT), STATE))
    for name in STEPS:
        yield from of_step(take(name))
    for name, theorem in S.THEOREMS.items():
        yield Obligation(name, INVARIANT, {}, theorem)


def solve(formulas: list[Term], seeds: int = SEEDS) -> Term:
    for seed in range(seeds):
        solver = z3.SimpleSolver()
        solver.set(rlimit=EFFORT * (1 + seed), random_seed=seed, ematching=seed % 2 == 0)
        solver.add(DEFINITIONS + formulas)
        if (result := solver.check()) != z3.unknown:
            break
    return result


def has_example(formulas: list[Term]) -> bool:
    """z3 finds one much sooner among few members, slots and so on."""
    def at_most(sort: Term, size: int) -> Term:
        return z3.ForAll([one := z3.Const("one", sort)], Or([one == z3.Const(f"{sort}{i}", sort) for i in range(size)]))

    sorts = dict.fromkeys(SORTS.values())
    return any(solve(formulas + [at_most(sort, size + MORE.get(str(sort), 0)) for sort in sorts], seeds=2) == z3.sat for size in (1, 2, 3))


def denial(obligation: Obligation, without: str = "") -> list[Term]:
    return [*obligation.facts, *(rule for name, rule in obligation.rules.items() if name != without), Not(obligation.goal)]


def unproved() -> Iterator[str]:
    for obligation in (whole := list(obligations())):
        if (result := solve(denial(obligation))) != z3.unsat:
            yield f"{'it is false' if result == z3.sat else 'z3 cannot tell'} that {obligation.name}"
    print(f"proof: {len(whole)} obligations for {len(STEPS)} steps and {len(S.THEOREMS)} theorems")


def needless_rules() -> Iterator[str]:
    """Only a state counts that meets the whole invariant, and from which the step breaks it. That z3 gives up does not."""
    whole = list(obligations())
    for rule in (rules := dict.fromkeys(name for obligation in whole for name in obligation.rules)):
        doubtful = (one for one in whole if rule in one.rules and solve(denial(one, without=rule), seeds=1) != z3.unsat)
        broken = next((one for one in doubtful if has_example(denial(one._replace(facts=one.facts + INVARIANT), without=rule))), None)
        if broken:
            print(f"without {rule}, it is false that {broken.name}", flush=True)
        else:
            yield f"no counterexample was found without {rule}"
    print(f"proof: {len(rules)} rules were left out, one at a time")


def impossible_runs() -> Iterator[str]:
    yield from (f"no run takes the step {name}" for name in STEPS.keys() - " ".join(RUNS).split())
    # An epoch without deciders would let an empty Q1 elect.
    has_quorums = every(lambda e: And(some(lambda q: S.q1_epoch(q) == e), some(lambda d: S.deciders_epoch(d) == e)))
    for run, end in RUNS.items():
        condition = And(has_quorums, end)
        for step in map(take, reversed(run.split())):
            condition = And(*step.inputs, *step.rules.values(), after(condition, step.changes))
        if not has_example([after(condition, STATE), *ASSUMPTIONS.values()]):
            yield f"no cluster was found that can do this: {run}"


def majorities(count: int) -> Term:
    """So many members, whose quorums are all the majorities. A QF is all of them."""
    members = [z3.Const(f"member{i}", S.Member) for i in range(count)]
    sets = list(itertools.combinations(range(count), count // 2 + 1))
    facts = [z3.Distinct(members), every(lambda n: Or([n == one for one in members]))]
    for number, chosen in enumerate([*sets, range(count)]):
        q, d = z3.Const(f"q{number}", S.Q1), z3.Const(f"d{number}", S.Deciders)
        facts += [S.q1_epoch(q) == S.FIRST_EPOCH, S.deciders_epoch(d) == S.FIRST_EPOCH, S.is_qf(d) == (len(chosen) == count)]
        facts += [And(S.elects(one, q), S.decides(one, d)) if i in chosen else Not(Or(S.elects(one, q), S.decides(one, d))) for i, one in enumerate(members)]
    return And(facts)


def excluded_worlds(assumptions: list[Term]) -> Iterator[str]:
    """The runs above need only one member. Assumptions that allowed no more would make the proof true and useless."""
    worlds = {f"majorities of {count} members": majorities(count) for count in (3, 5)}
    worlds |= {f"three of the sort {sort}": z3.Distinct(*z3.Consts("one two three", sort)) for sort in dict.fromkeys(SORTS.values())}
    worlds["a cut that reaches a batch without covering it"] = some(lambda v, b, b2: And(S.reaches(v, b), Not(S.covers(v, b)), S.covers(v, b2)))
    worlds["two ballots with different owners"] = some(lambda r, r2: And(S.is_ballot(r), S.is_ballot(r2), S.precedes(r, r2), S.owner(r) != S.owner(r2)))
    yield from (f"the assumptions exclude {name}" for name, world in worlds.items() if solve([*assumptions, world]) != z3.sat)


def faults() -> Iterator[str]:
    yield from (*unproved(), *impossible_runs(), *excluded_worlds([*ASSUMPTIONS.values()]))
    if not any(excluded_worlds([*ASSUMPTIONS.values(), every(lambda n, m: n == m)])):
        yield 'the check of the assumptions passes with the axiom "there is one member"'


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rules", action="store_true")
    sys.exit("\n".join(needless_rules() if parser.parse_args().rules else faults()) or None)
