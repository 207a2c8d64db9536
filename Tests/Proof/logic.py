"""The notation of the specification: sorts, state, steps and their rules, as formulas of z3."""
from __future__ import annotations

import dataclasses
import inspect
import itertools
import re
from collections.abc import Callable
from typing import Any, TypeAlias

import z3  # type: ignore[import]

Term: TypeAlias = Any
And, Or, Not, Implies, If = z3.And, z3.Or, z3.Not, z3.Implies, z3.If

# The first letter of a variable's name gives its sort.
SORTS: dict[str, Term] = {}
STATE: dict[Term, Callable[..., Term]] = {}
ASSUMPTIONS: dict[str, Term] = {}
DEFINITIONS: list[Term] = []
STEPS: dict[str, Callable[..., None]] = {}
_numbers = itertools.count()


def sort(name: str, letters: str) -> Term:
    SORTS.update(dict.fromkeys(letters, z3.DeclareSort(name)))
    return SORTS[letters[0]]


def variables(body: Callable[..., object], skipping: int = 0) -> list[Term]:
    return [z3.Const(f"{name}.{next(_numbers)}", SORTS[name[0]]) for name in list(inspect.signature(body).parameters)[skipping:]]


def every(body: Callable[..., Term]) -> Term:
    return z3.ForAll(bound := variables(body), body(*bound))


def some(body: Callable[..., Term]) -> Term:
    return z3.Exists(bound := variables(body), body(*bound))


def fixed(name: str, *domain: Term, gives: Term = None) -> Term:
    """A relation or a function that no step changes. The proof holds for each one that meets the assumptions."""
    return z3.Function(name, *domain, z3.BoolSort() if gives is None else gives)


def state(name: str, *domain: Term, gives: Term = None, at_first: Callable[..., Term] = lambda *_: z3.BoolVal(False)) -> Term:
    function = fixed(name, *domain, gives=gives)
    STATE[function] = at_first
    return function


def total_order(ordered: Term) -> Term:
    """Returns the relation "less than"."""
    less, (a, b, c) = fixed(f"{ordered}.less", ordered, ordered), z3.Consts("a b c", ordered)
    DEFINITIONS.extend([
        z3.ForAll([a], Not(less(a, a))), z3.ForAll([a, b], Or(less(a, b), a == b, less(b, a))),
        z3.ForAll([a, b, c], Implies(And(less(a, b), less(b, c)), less(a, c))),
    ])
    return less


@dataclasses.dataclass
class Step:
    """One kind of step, for any values of its parameters. Conditions and new values all speak of the state before it."""

    name: str
    inputs: list[Term] = dataclasses.field(default_factory=list)
    rules: dict[str, Term] = dataclasses.field(default_factory=dict)
    changes: dict[Term, Callable[..., Term]] = dataclasses.field(default_factory=dict)

    def given(self, *conditions: Term) -> None:
        """What its parameters mean, and which messages it receives."""
        self.inputs.extend(conditions)

    def rule(self, name: str, *conditions: Term) -> None:
        """What an implementation has to check. The proof must break without it."""
        self.rules[f"{self.name}.{name}"] = And(*conditions)

    def set(self, function: Term, *place: Term, to: Term = True, where: Callable[..., Term] = lambda *_: True) -> None:
        """`place` has the first arguments. `where`, and `to` if it is a function, get the others."""
        former = self.changes.get(function, function)

        def changed(*arguments: Term) -> Term:
            rest = arguments[len(place):]
            is_here = And(*(a == b for a, b in zip(arguments, place)), where(*rest))
            return If(is_here, to(*rest) if callable(to) else to, former(*arguments))

        self.changes[function] = changed


def step(body: Callable[..., None]) -> None:
    STEPS[body.__name__] = body


def take(name: str) -> Step:
    """That step, with new parameters."""
    STEPS[name](taken := Step(name), *variables(STEPS[name], skipping=1))
    return taken


def names_in(formula: Term) -> set[str]:
    return set(re.findall(r"\w+", formula.sexpr()))


def after(formula: Term, changes: dict[Term, Callable[..., Term]]) -> Term:
    """What has to hold before these changes, for `formula` to hold after them."""
    if names_in(formula).isdisjoint(function.name() for function in changes):
        return formula
    if z3.is_quantifier(formula):
        bound = [z3.Const(formula.var_name(i), formula.var_sort(i)) for i in range(formula.num_vars())]
        body = after(z3.substitute_vars(formula.body(), *reversed(bound)), changes)
        return (z3.ForAll if formula.is_forall() else z3.Exists)(bound, body)
    function = And if z3.is_and(formula) else Or if z3.is_or(formula) else changes.get(formula.decl(), formula.decl())
    return function(*(after(child, changes) for child in formula.children()))
