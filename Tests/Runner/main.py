"""Runs the tests. It prints each stage's duration, any failure, the skips and the counts, and keeps the rest in logs."""

import argparse
import contextlib
import os
import signal
import sys
import time
from pathlib import Path

import scheduler
from passes import Passes
from stage import Outcome, Stage, excerpt
from stages import ENGINE_ALONE, LONG, REGULAR, SOAK

LOGS = Path(".build/test-logs")


def select(names: list[str], stages: list[Stage]) -> list[Stage]:
    """The stages and groups with these names, and all that they need. A stage stands after those that it needs."""
    wanted = set(names)
    if unknown := wanted - {name for stage in stages for name in stage.names}:
        raise ValueError(f"there is no stage {min(unknown)!r}: --list names the stages, and --long --list the slow ones")
    for stage in reversed(stages):
        if stage.names & wanted:
            wanted |= {stage.name, *stage.needs}
    return [stage for stage in stages if stage.name in wanted]


def report(stages: list[Stage], logs: Path, allows_skips: bool, passes: Passes | None = None, resumes: bool = False) -> int:
    """Returns the exit code."""
    begin, total = time.monotonic(), Outcome()
    failed: list[str] = []
    if passes and resumes:
        done, stages = passes.split(stages)
        total.passed += sum(done.values())
        if done:
            print(f"passed before on this commit, and left out unless you give --again: {' '.join(done)}", flush=True)
    with contextlib.closing(scheduler.run(stages, logs)) as results:
        for result in results:
            name, outcome = result.stage.name, result.outcome
            verdict = "FAILED" if outcome.failed else "ok" if outcome.passed else "skipped"
            print(f"{verdict:8}{result.seconds:5.0f} s  {name:18}{result.cpu_seconds:5.0f} s of CPU", flush=True)
            if passes and passes.is_recording:
                passes.note(result.stage, outcome)
                if not passes.is_recording:
                    print("the tree has changed, so a later run cannot leave out the stages from here on: git status names the files", flush=True)
            if outcome.failed:
                failed.append(name)
                print(*(f"    {line}" for line in [*excerpt(result.output), f"all of it is in {logs}/{name}.log"]), sep="\n", flush=True)
            total.passed += outcome.passed
            total.failed += outcome.failed
            total.skips += [f"{name}: {skip}" for skip in outcome.skips]
    print(f"{time.monotonic() - begin:13.0f} s  in all")
    for skip in total.skips:
        print(f"skipped in {skip}")
    if failed:
        print(f"to repeat what failed: ./run test {' '.join(failed)}")
    elif total.skips and not allows_skips:
        print("--no-skips makes that a failure: give this machine what those checks need")
        total.failed += 1
    print(f"{total.passed} passed, {total.failed} failed, {len(total.skips)} skipped")
    return int(total.failed > 0)


def main() -> int:
    parser = argparse.ArgumentParser(prog="./run test", description=__doc__)
    parser.add_argument("names", nargs="*", metavar="STAGE", help="a stage or a group, regular or slow (default: all regular ones)")
    parser.add_argument("--long", action="store_true", help="take the slow stages by default, and resume them")
    parser.add_argument("--resume", action="store_true", help="leave out the stages that have passed on this commit")
    parser.add_argument("--again", action="store_true", help="with --long: also run those stages")
    parser.add_argument("--list", action="store_true", help="show the stages with their groups and commands, and run none")
    parser.add_argument("--no-skips", action="store_true", help="fail if this machine cannot run a check")
    options = parser.parse_intermixed_args()
    known = ENGINE_ALONE if options.names == ["engine"] else REGULAR + LONG + SOAK
    try:
        stages = select(options.names or [stage.name for stage in (LONG if options.long else REGULAR)], known)
    except ValueError as error:
        parser.error(str(error))
    if options.list:
        print(*(f"{stage.name:20}{stage.groups:18}{stage.command}" for stage in stages), sep="\n")
        return 0
    os.chdir(Path(__file__).resolve().parents[2])
    # make would hand its ARGS on to the stages that call make.
    for name in ("MAKEFLAGS", "MAKELEVEL", "ARGS"):
        os.environ.pop(name, None)
    os.environ["NO_COLOR"] = "1"
    os.environ["PATH"] += ":/usr/sbin:/sbin"
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, lambda received, _: sys.exit(128 + received))
    LOGS.mkdir(parents=True, exist_ok=True)
    print(f"each stage writes to {LOGS}/STAGE.log; a first build takes some minutes", flush=True)
    # `./run test engine` has stages of the same names on another build.
    passes = None if known is ENGINE_ALONE else Passes(LOGS / "passes.json", Path.cwd())
    return report(stages, LOGS, not options.no_skips, passes, options.resume or (options.long and not options.names and not options.again))


if __name__ == "__main__":
    sys.exit(main())
