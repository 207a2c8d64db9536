"""The checks guard the names that the docs show, and accept a break only with its upgrade step."""

import unittest

from names import documented
from promise import excused, words_of

CHANGELOG = """# Changelog

## Unreleased (0.3.0)

### Before you upgrade

- Write `--fast` for `--quick`.

### Changes

- `--slow` is gone.

## 0.2.0

### Before you upgrade

- Leave `--old` out.
"""


class PromiseTests(unittest.TestCase):
    def test_a_break_needs_a_step_of_the_newest_release(self) -> None:
        listed = ["quick → Write `--fast`", "slow → `--slow` is gone", "old → Leave `--old` out", "bare", "empty → ", "# quick → Write `--fast`"]
        self.assertEqual(excused("\n".join(listed), CHANGELOG), {"quick"})

    def test_only_documented_names_are_recorded(self) -> None:
        words = words_of("`trireme status --json` has `member0IsHeard` for all members. Set `log.segments`, and send GET.")
        shown = {
            "command\tstatus", "flag\tstatus --json", "status\tmembers.[].isHeard", "shards status\tmembers", "setting\tlog.segments integer",
            "resp\tget", "metric\ttrireme_turns_total counter", "shards route\t/shards/0/healthz 200 text/plain",
        }
        hidden = {"command\tbench-replica", "flag\tbench-replica --json", "flag\tstatus --log", "status\tmembers.[].page", "resp\treset"}
        self.assertEqual(documented(shown | hidden, words), shown)
