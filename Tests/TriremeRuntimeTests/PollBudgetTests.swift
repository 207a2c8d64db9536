// A reactor on a shared processor polls for decisions only as long as that pays.
import Testing
import TriremeRuntime

@Suite struct PollBudgetTests {
    private var budget = PollBudget()
    private var now: UInt64 = 0

    /// Waits for a decision once a millisecond for ten seconds, and returns the share of the waits that polled.
    private mutating func share(_ outcome: (Int) -> (microseconds: UInt64, foundWork: Bool)) -> Double {
        var polls = 0
        for _ in 0..<10_000 {
            now += 1_000_000
            guard budget.mayPoll(now: now) else { continue }
            polls += 1
            let (microseconds, foundWork) = outcome(polls)
            budget.polled(from: now, to: now + microseconds * 1_000, foundWork: foundWork)
            now += microseconds * 1_000
        }
        return Double(polls) / 10_000
    }

    @Test mutating func rareMissesDoNotStopIt() {
        let polled = share { $0 % 50 == 0 ? (200, false) : (80, true) }
        #expect(polled == 1)
    }
    @Test mutating func itRarelyPollsForDistantMembers() {
        let polled = share { _ in (200, false) }
        #expect(polled > 0 && polled < 0.03)
    }
    /// Every other poll loses the processor for a time slice, however well polling went before.
    @Test mutating func itStopsBesideABusyProgram() {
        _ = share { _ in (80, true) }
        let polled = share { ($0 % 2 == 0 ? 3_000 : 80, true) }
        #expect(polled < 0.01)
    }
    @Test mutating func itBeginsAgainASecondAfterALongStandstill() {
        let polled = share { ($0 == 1 ? 60_000_000 : 80, true) }
        #expect(polled > 0.89)
    }
}
