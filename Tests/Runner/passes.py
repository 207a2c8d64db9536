"""The slow stages that have passed on this commit, so that a run which was stopped can resume."""

import json
import subprocess
from pathlib import Path

from stage import Outcome, Stage


def clean_commit(tree: Path) -> str | None:
    """None if the tree differs from its commit, or has no repository."""
    def git(*words: str) -> str | None:
        done = subprocess.run(["git", "-C", tree, *words], capture_output=True, text=True)
        return done.stdout.strip() if done.returncode == 0 else None

    return git("rev-parse", "HEAD") if git("status", "--porcelain") == "" else None


class Passes:
    """A pass counts only if the tree was the same commit before and after the stage."""

    def __init__(self, file: Path, tree: Path) -> None:
        self._file, self._tree = file, tree
        self._commit = clean_commit(tree)
        self._checks: dict[str, int] = {}
        if self._commit and file.exists():
            self._checks = json.loads(file.read_text()).get(self._commit, {})

    @property
    def is_recording(self) -> bool:
        return self._commit is not None

    def split(self, stages: list[Stage]) -> tuple[dict[str, int], list[Stage]]:
        """The stages that are done, each with its count of checks, and those to run. A build runs again for whatever needs it."""
        needed: set[str] = set()
        for stage in reversed(stages):
            if stage.name in needed or stage.name not in self._checks:
                needed |= {stage.name, *stage.needs}
        return ({stage.name: self._checks[stage.name] for stage in stages if stage.name not in needed},
                [stage for stage in stages if stage.name in needed])

    def note(self, stage: Stage, outcome: Outcome) -> None:
        if self._commit is None or self._commit != clean_commit(self._tree):
            self._commit = None
            return
        self._checks.pop(stage.name, None)
        if not outcome.failed and not outcome.skips:
            self._checks[stage.name] = outcome.passed
        draft = self._file.with_suffix(".new")
        draft.write_text(json.dumps({self._commit: self._checks}))
        draft.replace(self._file)
