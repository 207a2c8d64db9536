"""One command of the tests, and what its output says."""

import enum
import re
from dataclasses import dataclass, field

SUITE_TOTAL = re.compile(r"Test run with (\d+) tests? .*(?:passed|failed) after")
SUITE_FAILURE = re.compile(r"^\S Test (?!run with ).* failed after", re.M)
SUITE_SKIP = re.compile(r'^\S Test (.*?) skipped(?:: "(.*)"|\.)$', re.M)
PLAIN_TOTAL = re.compile(r"^(\d+) passed, (\d+) failed$", re.M)
PLAIN_SKIP = re.compile(r"^(?:SKIPPED:|skipped ) (.*)$", re.M)


class Load(enum.Enum):
    """What a stage asks of the machine."""

    WAITS = "mostly waits for processes, beside other such stages"
    TIMED = "asserts times, so only stages of low priority run beside it"
    COMPUTES = "runs at low priority"
    ALONE = "has the machine to itself"


@dataclass(frozen=True)
class Stage:
    name: str
    command: str
    load: Load = Load.WAITS
    needs: tuple[str, ...] = ()
    # Names that select several stages, with spaces between them.
    groups: str = ""
    timeout_seconds: float = 1800

    @property
    def names(self) -> set[str]:
        return {self.name, *self.groups.split()}


@dataclass
class Outcome:
    passed: int = 0
    failed: int = 0
    skips: list[str] = field(default_factory=list)


def read_outcome(status: int, output: str) -> Outcome:
    """A stage that prints no counts is one check. A suite that has run no test fails."""
    suite_skips = [f"{name}: {reason or 'no reason is given'}" for name, reason in SUITE_SKIP.findall(output)]
    skips = list(dict.fromkeys(suite_skips + PLAIN_SKIP.findall(output)))
    if totals := [int(total) for total in SUITE_TOTAL.findall(output)]:
        failed = len(SUITE_FAILURE.findall(output))
        outcome = Outcome(sum(totals) - failed - len(suite_skips), failed + totals.count(0), skips)
    elif counts := PLAIN_TOTAL.findall(output):
        outcome = Outcome(sum(int(passed) for passed, _ in counts), sum(int(failed) for _, failed in counts), skips)
    else:
        outcome = Outcome(int(status == 0 and not any(skip.startswith("all of it:") for skip in skips)), 0, skips)
    if status != 0 or not (outcome.passed or skips):
        outcome.failed = max(outcome.failed, 1)
    return outcome


def excerpt(output: str) -> list[str]:
    """The lines of a failed stage that say most: a suite's issues and a compiler's errors, and then the end."""
    lines = [line[:300] for line in output.splitlines() if line.strip() and line[0] not in "◇✔"]
    telling = [line for line in lines[:-25] if re.search(r"^✘|error:|FAILED|SUMMARY:", line)]
    return telling[:15] + lines[-25:]
