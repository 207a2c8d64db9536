"""Runs each stage as soon as its builds exist and the machine has room for it."""

import contextlib
import os
import resource
import signal
import subprocess
import time
from collections.abc import Generator
from dataclasses import dataclass
from pathlib import Path

from clock import StageClock
from stage import Load, Outcome, Stage, read_outcome

WAITING_AT_ONCE = 3
COMPUTING_AT_ONCE = 2
CLEAN_UP_SECONDS = 30


@dataclass
class Result:
    stage: Stage
    outcome: Outcome
    output: str
    seconds: float = 0
    cpu_seconds: float = 0


def cpu_seconds_of_children() -> float:
    """It rises when a process that has ended is waited for."""
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


class Job:
    """A running stage. Its process group lets a timeout or Ctrl-C reach all that it has started."""

    def __init__(self, stage: Stage, logs: Path) -> None:
        self.stage = stage
        self._log = logs / f"{stage.name}.log"
        self._begin = time.monotonic()
        priority = ["nice", "-n", "19"] if stage.load is Load.COMPUTES else []
        with self._log.open("w") as log:
            self._process = subprocess.Popen(
                [*priority, "bash", "-eo", "pipefail", "-c", stage.command], stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                preexec_fn=os.setpgrp)
        self._clock = StageClock(self._process.pid, stage.timeout_seconds)

    def result(self) -> Result | None:
        seconds, cpu_before = time.monotonic() - self._begin, cpu_seconds_of_children()
        status = self._process.poll()
        if status is None and self._clock.seconds() < self.stage.timeout_seconds:
            return None
        self.end()
        output = self._log.read_text(errors="replace")
        if status is None:
            output += f"\nthe stage was ended after {seconds:.0f} s: its timeout is {self.stage.timeout_seconds:.0f} s, without waits for a CPU"
        return Result(self.stage, read_outcome(1 if status is None else status, output), output, seconds, cpu_seconds_of_children() - cpu_before)

    def end(self) -> None:
        deadline = time.monotonic() + CLEAN_UP_SECONDS
        with contextlib.suppress(ProcessLookupError):
            # A test may have stopped a replica.
            for number in (signal.SIGTERM, signal.SIGCONT):
                os.killpg(self._process.pid, number)
            while self._process.poll() is None and time.monotonic() < deadline:
                time.sleep(0.05)
            if self._process.poll() is None:
                os.killpg(self._process.pid, signal.SIGKILL)
        self._process.wait()


def has_room(load: Load, running: list[Load]) -> bool:
    if Load.ALONE in (load, *running):
        return not running
    if load is Load.COMPUTES:
        return running.count(load) < COMPUTING_AT_ONCE
    return Load.TIMED not in running and running.count(Load.WAITS) < (WAITING_AT_ONCE if load is Load.WAITS else 1)


def is_held_back(stage: Stage, waiting: list[Stage]) -> bool:
    """A timed stage would get no room until the end, when nothing is left to compute beside it."""
    return stage.load is Load.WAITS and any(earlier.load is Load.TIMED for earlier in waiting[:waiting.index(stage)])


def run(stages: list[Stage], logs: Path) -> Generator[Result, None, None]:
    """Earlier stages start first. Closing the generator ends those that run."""
    waiting = list(stages)
    jobs: list[Job] = []
    has_passed: dict[str, bool] = {}
    try:
        while waiting or jobs:
            for stage in [stage for stage in waiting if has_passed.keys() >= set(stage.needs)]:
                if failed := [name for name in stage.needs if not has_passed[name]]:
                    waiting.remove(stage)
                    has_passed[stage.name] = False
                    yield Result(stage, Outcome(skips=[f"all of it: it needs the stage {failed[0]}, which has not passed"]), "")
                elif not is_held_back(stage, waiting) and has_room(stage.load, [job.stage.load for job in jobs]):
                    waiting.remove(stage)
                    jobs.append(Job(stage, logs))
            time.sleep(0.1)
            for job in list(jobs):
                if result := job.result():
                    jobs.remove(job)
                    has_passed[job.stage.name] = not result.outcome.failed
                    yield result
    finally:
        for job in jobs:
            job.end()
