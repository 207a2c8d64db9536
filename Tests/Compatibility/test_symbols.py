"""The check of symbols must tell an edit that breaks a program from one that does not."""

import unittest

from symbols import Symbol, breaks, documented

CALL = "func submit(_: [UInt8], timeout: Duration = …) async throws -> Reply"


def problems(old: list[str], new: list[str]) -> int:
    return len(list(breaks({Symbol("Type", each) for each in old}, {Symbol("Type", each) for each in new})))


class SymbolTests(unittest.TestCase):
    def test_what_may_change(self) -> None:
        for old, new in [
            (CALL, CALL.replace("timeout", "then: (Int, Int) -> [Int: Int] = …, timeout")), (CALL, CALL.replace("[UInt8]", "[UInt8] = …")),
            ("var id: Int { get }", "var id: Int"), ("requires fire(_:)", "func fire(_: Int)"), ("init<A, B>(a: A)", "init<A, B>(a: A, b: B? = …)"),
        ]:
            self.assertEqual(problems([old], [new, "func added()"]), 0, new)

    def test_what_breaks_a_program(self) -> None:
        for old, new in [
            (CALL, CALL.replace("timeout", "then: Int, timeout")), (CALL, CALL.replace(" = …", "")), (CALL, CALL.replace("timeout", "within")),
            (CALL, CALL.replace("Reply", "Reply?")), (CALL, CALL.replace(", timeout: Duration = …", "")), ("func stop()", "func stop() throws"),
            ("var id: Int", "var id: Int { get }"), ("is Sendable", "is Hashable"), ("static func < (_: A, _: A) -> Bool", "func other()"),
        ]:
            self.assertEqual(problems([old], [new]), 1, new)
        self.assertEqual(problems(["case one"], ["case one", "case two"]), 1)
        self.assertEqual(problems(["requires one()"], ["requires one()", "requires two()"]), 1)

    def test_only_what_the_docs_reach_is_recorded(self) -> None:
        shown = {
            Symbol("", "class Replica"), Symbol("Replica", "init(path: String)"), Symbol("Replica", "var status: Status { get }"),
            Symbol("", "struct Status"), Symbol("Status", "is Sendable"), Symbol("Status", "var role: Status.Role"),
            Symbol("Status", "enum Role"), Symbol("Status.Role", "case voter"), Symbol("Status.Role", "case witness"),
        }
        hidden = {Symbol("Replica", "func path()"), Symbol("", "struct Probe"), Symbol("Probe", "init()"), Symbol("Probe", "var status: Int")}
        recorded = documented(shown | hidden, {"Replica", "status", "role", "voter"})
        self.assertEqual(recorded, shown)
        self.assertEqual(list(breaks(recorded, shown | hidden)), [])
        self.assertEqual(list(breaks(recorded, shown)), [])
