"""The check of symbols must tell an edit that breaks a program from one that does not."""

import unittest

from symbols import Symbol, breaks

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
