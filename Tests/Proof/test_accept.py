"""accept.py on short logs that are written by hand."""
import re
import unittest

from accept import ACCEPTED, NO_STEPS, Unreadable, verdicts

FIRST, SECOND = "1:1:0:0:0", "1:2:2:0:0"
# Members 0 and 1 of three decide a cut.
DECIDED = f"""- run replay 1; - cluster 0 3 3,5,6 3,5,6 7; - entry 0 cut cut 0:1:1; - entry 0 empty nothing
    0.1 open 0 1 1; 0.1 start; 0.2 open 1 1 1; 0.2 start; 0.3 open 2 1 1 announces; 0.3 start
    0.1 append 1 promise {FIRST}; 0.1 durable 1; 0.2 append 1 promise {FIRST}; 0.2 durable 1; 0.2 answer {FIRST} 1
    0.1 hears {FIRST} 1; 0.1 propose 1 {FIRST} 1 cut
    0.1 append 2 batch 0 1 1; 0.1 append 3 vote 1 {FIRST} 1 cut; 0.1 durable 3
    0.2 append 2 batch 0 1 1; 0.2 append 3 vote 1 {FIRST} 1 cut; 0.2 durable 3; 0.2 report {FIRST} 1 1; 0.1 commit 1 cut votes"""
READMITTED = """0.4 open 1 2 2; 0.4 start; 0.4 commit 1 cut entries; 0.4 append 1 batch 0 1 1; 0.4 durable 1
    0.4 append 2 promise 1:2:1:0:0; 0.4 durable 2; 0.4 readmitted; 0.4 echo 1 1"""
# The read begins before the readmission, and is served when its reader knows of a later slot.
READ_EARLY = READMITTED.replace("0.4 start", "0.4 start; 0.4 read 1 1") + f"""; 0.1 echo 1 1 1:2:1
    0.1 propose 2 {FIRST} 1 empty; 0.1 append 4 vote 2 {FIRST} 1 empty; 0.1 durable 4
    0.3 append 1 vote 2 {FIRST} 1 empty; 0.3 durable 1; 0.3 report {FIRST} 2 2; 0.1 commit 2 empty votes
    0.4 execute 1 0 1 1 1; 0.4 executed 1; 0.4 commit 2 empty entries; 0.4 serve 1"""
# The crash comes before the line of its readmission, and its first deed is to stand.
STANDS_FIRST = READMITTED.replace("0.4 readmitted; 0.4 echo 1 1", """0.5 open 1 3 2; 0.5 found batch 0 1 1; 0.5 found promise 1:2:1:0:0
    0.5 start; 0.5 commit 1 cut entries; 0.5 append 1 promise 1:3:1:0:0; 0.5 durable 1; 0.5 prepare 1:3:1:0:0""")
RESTARTED = f"0.4 open 1 2 1; 0.4 found batch 0 1 1; 0.4 found vote 1 {FIRST} 1 cut; 0.4 start"
REPAIRED = f"""0.3 append 1 batch 0 1 1; 0.3 durable 1; 0.4 open 2 2 1 damaged; 0.4 start
    0.4 append 1 batch 0 1 1; 0.4 append 2 vote 1 {FIRST} 1 cut"""
ALONE = f"""- run replay 1; - cluster 0 1 1 1 1; - entry 0 cut cut 0:1:1; 0.1 open 0 1 1; 0.1 start; 0.1 append 1 batch 0 1 1; 0.1 durable 1
    0.2 open 0 2 1 damaged; 0.2 start; 0.2 append 1 promise {FIRST}; 0.2 durable 1
    0.2 propose 1 {FIRST} 1 cut; 0.2 append 2 vote 1 {FIRST} 1 cut; - end"""
# Slot 2 has two lanes. Of three, lane 2 is the first there.
EXECUTED = f"""- entry 0 two cut 0:1:2 2:1:1; 0.1 propose 2 {FIRST} 1 two
    0.1 append 4 batch 0 1 2; 0.1 append 5 batch 2 1 1; 0.1 append 6 vote 2 {FIRST} 1 two; 0.1 durable 6
    0.2 append 4 batch 0 1 2; 0.2 append 5 batch 2 1 1; 0.2 append 6 vote 2 {FIRST} 1 two; 0.2 durable 6; 0.2 report {FIRST} 1 2
    0.1 execute 1 0 1 1 1; 0.1 executed 1; 0.1 reply 1 0 1 1
    0.1 commit 2 two votes; 0.1 execute 2 2 1 1 1; 0.1 execute 2 0 1 2 2; 0.1 executed 2"""
# The disk has lost a vote that the member has reported.
DAMAGED = f"0.4 open 1 2 1 damaged; 0.4 found batch 0 1 1; 0.4 found vote 1 {FIRST} 1 cut; 0.4 start; 0.4 echo 1 1"
# Member 1 gets another disk, and its former process goes on.
THAWED = "0.4 open 1 2 2; 0.4 start; 0.2 durable 3; 0.3 commit 1 cut entries"
ELECTED = f"""0.3 append 1 promise {SECOND}; 0.3 durable 1; 0.2 append 4 promise {SECOND}; 0.2 durable 4
    0.2 lists 1 {FIRST} 1 cut; 0.2 answer {SECOND} 1; 0.3 hears {SECOND} 1; 0.3 propose 1 {SECOND} 1 cut"""


def whole(story: str) -> str:
    return f"{DECIDED}; {story}; - end\n".replace("; ", "\n")


def outcome(log: str) -> str:
    (verdict,) = verdicts(log.splitlines(keepends=True))
    return verdict.outcome


class AcceptTests(unittest.TestCase):
    def test_one_wrong_line_is_refused_by_its_rule(self) -> None:
        for story, right, wrong, rule in [
            ("", "0.2 durable 3", "", "report.durable"),
            ("", "0.2 append 2 batch 0 1 1", "", "cast.possession"),
            ("", "0.1 durable 3", "", "decide.quorum"),
            ("", f"0.1 hears {FIRST} 1", "", "propose.q1"),
            (RESTARTED, "0.4 start", "0.4 start\n0.2 durable 3", "crash"),
            (RESTARTED, "0.4 start", f"0.4 start\n0.4 commit 1 cut entries\n0.4 install 1 0:1:1\n0.4 mark 1 {FIRST}", "answer.above_snapshot"),
            (READMITTED, "0.4 append 1 batch 0 1 1", "", "readmit.holds_batches"),
            (READMITTED, "0.4 durable 2", "", "readmit.above_promises"),
            (READMITTED, "0.4 readmitted", "", "echo.voting"),
            (STANDS_FIRST, "0.5 prepare 1:3:1", "0.5 prepare 1:2:1", "prepare.same_incarnation"),
            (READ_EARLY, "0.1 echo 1 1 1:2:1", "", "serve_read.executed"),
            (RESTARTED, "0.4 found batch 0 1 1", "", "crash"),
            (REPAIRED, "0.4 append 1 batch 0 1 1", "", "cast.possession"),
            (EXECUTED, "0.1 execute 2 2 1 1 1\n0.1 execute 2 0 1 2 2", "0.1 execute 2 0 1 2 2\n0.1 execute 2 2 1 1 1", "executes"),
            (EXECUTED, "0.1 reply 1 0 1 1", "0.1 reply 2", "a reply follows its decision"),
            (EXECUTED, "0.1 reply 1 0 1 1", "0.1 reply 1 0 1 2", "a reply follows its decision"),
            (DAMAGED, f"0.4 found vote 1 {FIRST} 1 cut", f"0.4 found promise {FIRST}", "echo.voting"),
            (ELECTED, f"{SECOND} 1 cut", f"{SECOND} 1 empty", "pick.slow_path"),
        ]:
            with self.subTest(rule):
                self.assertEqual(outcome(whole(story)), ACCEPTED)
                self.assertIn(f"breaks {rule}:", outcome(whole(story).replace(right, wrong)))

    def test_only_a_member_that_is_alone_may_vote_for_a_damaged_batch(self) -> None:
        log = ALONE.replace("; ", "\n")
        self.assertIn("has lost its disk", outcome(log))
        for line in [" damaged", "0.1 append 1 batch 0 1 1", "0.1 durable 1"]:
            self.assertIn("breaks cast.possession:", outcome(log.replace(line, "")))

    def test_only_what_the_disk_has_stored_is_durable(self) -> None:
        log = re.sub(r"(\S+) append \d+ (.*)", r"\g<0>\n\1 stored \2", whole("")).replace("replay", "standard")
        self.assertEqual(outcome(log), ACCEPTED)
        self.assertIn("breaks flush:", outcome(log.replace("0.2 stored batch 0 1 1", "")))

    def test_agreement_is_checked_after_a_run_has_left_the_specification(self) -> None:
        self.assertIn("a frozen process", outcome(whole(THAWED)))
        self.assertIn("breaks one entry is decided for a slot:", outcome(whole(THAWED.replace("1 cut", "1 empty"))))

    def test_only_the_transfers_mix_may_lack_steps(self) -> None:
        self.assertIn(NO_STEPS, outcome("- run transfers 1\n- end\n"))
        self.assertRaises(Unreadable, outcome, "- run standard 1\n- end\n")

    def test_a_log_that_is_cut_or_mangled_accuses_nobody(self) -> None:
        log = whole(ELECTED)
        for bad in [*(log[:length] for length in range(20, len(log) - 1)), log[2:], log.replace("durable", "flushed")]:
            self.assertRaises(Unreadable, outcome, bad)
