#!/usr/bin/env python3
"""Reads the output of `trireme simulate --steps`, and accepts a run only if each of its lines is made of steps of the specification."""
import argparse
import collections
import sys
from collections.abc import Iterable, Iterator
from typing import NamedTuple

from cluster import Cluster
from incarnation import Incarnation
from order import Learner
from values import Outside, Refused, rule

VERBS, LEARNER_VERBS = ({name[3:]: method for name, method in vars(one).items() if name.startswith("on_")} for one in (Incarnation, Learner))
# The explorer has no disk but its own word.
WITHOUT_DISKS = {"walks", "replay"}
FROZEN = "a frozen process runs beside its successor"
ACCEPTED, NO_STEPS = "accepted", "the run has no replica that writes its steps"
END = ["-", "end"]


class Unreadable(Exception):
    """The input is no whole log."""


class Verdict(NamedTuple):
    mix: str
    seed: str
    outcome: str
    is_refused: bool
    checked_lines: int

    @property
    def command(self) -> str:
        """It prints the run again."""
        of_explorer = {"walks": f"trireme explore --steps --seed {self.seed}", "replay": "the replay"}
        return of_explorer.get(self.mix, f"trireme simulate --steps --mix {self.mix} --seed {self.seed}")


class Run:
    def __init__(self, mix: str) -> None:
        self._has_disks = mix not in WITHOUT_DISKS
        self._clusters: dict[str, Cluster] = {}
        self._running: dict[str, dict[int, Incarnation]] = {}
        self._processes: dict[str, Incarnation] = {}
        # Why the specification has no steps for the rest of the run. What is decided, executed and answered is still checked.
        self.departure: str | None = None

    def take(self, who: str, verb: str, *rest: str) -> None:
        if process := self._processes.get(who):
            self._take(process, verb, rest)
        elif verb == "entry":
            self._clusters[rest[0]].order.define(*rest[1:])
        elif verb == "open":
            cluster = who.split(".")[0]
            member = self._clusters[cluster].members.get(int(rest[0]))
            # The explorer numbers a member's disks upwards, so a machine that was replaced starts again here.
            if member and not self._has_disks and int(rest[2]) < int(member.disk):
                self.departure = self.departure or FROZEN
            self._processes[who] = Incarnation(self._clusters[cluster], self._running[cluster], self._has_disks, *rest)
        elif verb == "cluster":
            self._clusters[rest[0]], self._running[rest[0]] = Cluster(*rest[1:]), {}
        elif verb != "end":
            raise ValueError(verb)
        elif not self._clusters:
            self.departure = NO_STEPS

    def _take(self, process: Incarnation, verb: str, rest: tuple[str, ...]) -> None:
        if verb in VERBS and not self.departure:
            try:
                if process.is_replaced:
                    rule("crash", process.is_frozen)
                    raise Outside(FROZEN)
                VERBS[verb](process, *rest)
                return
            except Outside as reason:
                self.departure = str(reason)
        if verb not in VERBS or verb in LEARNER_VERBS:
            LEARNER_VERBS[verb](process.learner, *rest)


def verdicts(lines: Iterable[str]) -> Iterator[Verdict]:
    """A verdict comes as soon as it is known, since a refused run may never end."""
    run: Run | None = None
    mix, seed, count = "", "", 0
    for number, line in enumerate(lines, 1):
        if not (words := line.split()):
            continue
        if not line.endswith("\n") and words != END:
            break
        count += 1
        try:
            if count == 1:
                mix, seed = words[2:] if words[:2] == ["-", "run"] else []
                run = Run(mix)
            elif run:
                run.take(*words)
                if run.departure == NO_STEPS and mix != "transfers":
                    raise Unreadable(f"seed {seed} of the {mix} mix has no steps; only the transfers mix may lack them")
                if words == END:
                    yield Verdict(mix, seed, f"kept agreement, and left the specification when {run.departure}" if run.departure else ACCEPTED, False, count)
        except Refused as broken:
            run = None
            yield Verdict(mix, seed, f"line {count} breaks {broken}: {line.strip()}", True, count)
        except (LookupError, TypeError, ValueError) as cause:
            raise Unreadable(f"line {number} is {line[:80].strip()!r}; the unchanged output of `trireme simulate --steps` is needed") from cause
        count = 0 if words == END else count
    if count:
        raise Unreadable(f"the log ends within seed {seed} of the {mix} mix; run the simulator alone to see why")


def main() -> str | None:
    argparse.ArgumentParser(description=__doc__).parse_args()
    runs: collections.Counter[tuple[str, str]] = collections.Counter()
    lines, refused = runs.copy(), 0
    try:
        for one in verdicts(sys.stdin):
            if one.is_refused:
                refused += 1
                print(f"{one.command}: {one.outcome}", flush=True)
            else:
                runs[one.mix, one.outcome] += 1
                lines[one.mix, one.outcome] += one.checked_lines
    except Unreadable as cut:
        return f"accept: {cut}"
    for mix, outcome in sorted(runs):
        print(f"{mix:<12}{runs[mix, outcome]:>6,} runs{lines[mix, outcome]:>13,} lines  {outcome}")
    if not runs and not refused:
        return "accept: the input has no run; give it the output of `trireme simulate --steps`"
    for mix in {mix for mix, _ in runs} | {"all"}:
        outcomes = [outcome for of, outcome in runs.elements() if mix in (of, "all") and NO_STEPS not in outcome]
        if len(outcomes) >= 20 and outcomes.count(ACCEPTED) < len(outcomes) // 5:
            return f"accept: under a fifth of the runs of --mix {mix} stay within the specification, so this check says little"
    return f"accept: the specification refuses {refused} of the runs" if refused else None


if __name__ == "__main__":
    sys.exit(main())
