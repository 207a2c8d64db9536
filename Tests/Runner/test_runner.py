"""The runner must not turn a failure into a pass."""

import contextlib
import io
import os
import subprocess
import tempfile
import unittest
from pathlib import Path

from main import report, select
from passes import Passes
from scheduler import has_room
from stage import Load, Outcome, Stage, read_outcome
from stages import ENGINE_ALONE, LONG, REGULAR, SOAK


def run(*stages: Stage, allows_skips: bool = True) -> tuple[int, list[str]]:
    with tempfile.TemporaryDirectory() as logs, contextlib.redirect_stdout(io.StringIO()) as output:
        return report(list(stages), Path(logs), allows_skips), output.getvalue().splitlines()


class RunnerTests(unittest.TestCase):
    def test_a_failure_is_shown_and_stops_only_what_needs_it(self) -> None:
        code, lines = run(Stage("a", "echo cause; false | cat; true"), Stage("b", "true", needs=("a",)), Stage("c", "echo noise"))
        self.assertEqual((code, lines[-1]), (1, "1 passed, 1 failed, 1 skipped"))
        self.assertIn("    cause", lines)
        self.assertNotIn("noise", "".join(lines))

    def test_a_run_resumes_only_on_the_same_clean_commit(self) -> None:
        with tempfile.TemporaryDirectory() as folder:
            tree, logs = Path(folder, "tree"), Path(folder)

            def commit() -> None:
                subprocess.run("git add . && git -c user.name=test -c user.email=test commit -qm test --allow-empty", shell=True, cwd=tree, check=True)

            def started(last: str = "true") -> str:
                commands = {"build": "true", "good": "true", "skips": "echo 'SKIPPED: a: b'", "last": last}
                stages = [Stage(name, f"echo {name} >>{logs}/started; {command}", Load.ALONE, ("build",) * (name == "last")) for name, command in commands.items()]
                (logs / "started").write_text("")
                with contextlib.redirect_stdout(io.StringIO()) as output:
                    self.assertEqual(report(stages, logs, True, Passes(logs / "passes.json", tree), resumes=True), int(last == "false"))
                self.assertEqual("the tree has changed" in output.getvalue(), last.startswith("touch"))
                return " ".join((logs / "started").read_text().split())

            subprocess.run(["git", "init", "-q", tree], check=True)
            commit()
            self.assertEqual(started("false"), "build good skips last")
            self.assertEqual(started(f"touch {tree}/edited"), "build skips last")
            self.assertEqual(started(), "build good skips last")
            (tree / "edited").unlink()
            self.assertEqual(started(), "build skips last")
            self.assertEqual(started(), "skips")
            commit()
            self.assertEqual(started(), "build good skips last")

    def test_a_stage_that_hangs_fails_even_if_it_ends_well(self) -> None:
        self.assertEqual(run(Stage("a", "trap 'exit 0' TERM; sleep 600 & wait", timeout_seconds=0.3))[0], 1)

    def test_waiting_for_a_cpu_is_no_hang_but_spinning_is(self) -> None:
        pinned = f"taskset -c {min(os.sched_getaffinity(0))}"
        spin = f"{pinned} bash -c 'while ((SECONDS < 5)); do :; done'"
        with subprocess.Popen(spin, shell=True):
            self.assertEqual(run(Stage("a", spin, Load.COMPUTES, timeout_seconds=3))[0], 0)
        self.assertEqual(run(Stage("a", "while :; do :; done", timeout_seconds=0.3))[0], 1)

    def test_the_whole_run_begins_with_the_stages_of_the_engine(self) -> None:
        names = [stage.name for stage in select(["engine"], ENGINE_ALONE)]
        self.assertCountEqual(names, [stage.name for stage in REGULAR[:len(ENGINE_ALONE)]])

    def test_a_new_machine_gets_the_browser(self) -> None:
        # Nothing is installed, and apt knows no package before its first update.
        tools = {"dpkg-query": "false", "id": "echo 0", "apt-cache": 'test -e "$CALLS"', "apt-get": 'echo "$@" >>"$CALLS"'}
        with tempfile.TemporaryDirectory() as folder:
            for name, body in tools.items():
                Path(folder, name).write_text(f"#!/bin/sh\n{body}\n")
                Path(folder, name).chmod(0o755)
            environment = {**os.environ, "PATH": f"{folder}:{os.environ['PATH']}", "CALLS": f"{folder}/calls"}
            subprocess.run([Path(__file__).resolve().parents[2] / "run", "install", "test"], env=environment, check=True, capture_output=True)
            self.assertIn("chromium", Path(folder, "calls").read_text())

    def test_skips_come_last_and_can_be_forbidden(self) -> None:
        stage = Stage("a", "echo 'SKIPPED: all of it: it needs root'")
        code, lines = run(stage)
        self.assertEqual((code, lines[-2:]), (0, ["skipped in a: all of it: it needs root", "0 passed, 0 failed, 1 skipped"]))
        self.assertEqual(run(stage, allows_skips=False)[0], 1)

    def test_counts_of_suites(self) -> None:
        output = '➜ Test a() skipped: "root"\n✘ Test b() failed after 1 s\n✘ Test run with 5 tests in 1 suite failed after 1 s'
        self.assertEqual(read_outcome(1, output), Outcome(3, 1, ["a(): root"]))
        self.assertEqual(read_outcome(0, "✔ Test run with 0 tests in 0 suites passed after 0 s").failed, 1)
        self.assertEqual(read_outcome(0, "0 passed, 0 failed").failed, 1)
        self.assertEqual(read_outcome(-11, "skipped  a.b: root\n7 passed, 0 failed"), Outcome(7, 1, ["a.b: root"]))

    def test_a_timed_stage_shares_the_machine_only_with_low_priority(self) -> None:
        for other in Load:
            self.assertEqual(has_room(Load.TIMED, [other]), other is Load.COMPUTES)
            self.assertEqual(has_room(other, [Load.TIMED]), other is Load.COMPUTES)

    def test_each_stage_can_run_alone(self) -> None:
        for stage in REGULAR + LONG + SOAK:
            chosen = select([stage.name], REGULAR + LONG + SOAK)
            self.assertEqual({need for each in chosen for need in each.needs}, {each.name for each in chosen[:-1]})
        self.assertRaises(ValueError, select, ["tpyo"], REGULAR)

    def test_every_script_has_a_stage(self) -> None:
        commands = " ".join(stage.command for stage in REGULAR + LONG + SOAK)
        scripts = [path.name for path in Path(__file__).parent.parent.glob("EndToEnd/*.sh") if os.access(path, os.X_OK)]
        self.assertTrue(scripts)
        self.assertEqual([name for name in scripts if f"/{name}" not in commands], [])
