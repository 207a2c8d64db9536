// Which marks a replay is held to, and the slots that its refusal names.
import Testing
import TriremeCore
import TriremeRuntime
import TriremeStorage

private func mark(_ slot: UInt64, digest: UInt64? = nil, events: UInt64 = 0, after: UInt64 = 0) -> StateMark {
    StateMark(slot: slot, digest: digest ?? slot, events: events, eventsAfter: after)
}
private func proof(_ starts: [StateMark]...) -> ReplayProof {
    var proof = ReplayProof()
    for (number, marks) in starts.enumerated() {
        for mark in marks { proof.take(mark, writer: Generation(epoch: 1, counter: UInt32(number + 1))) }
    }
    return proof
}

@Suite struct ReplayMarkTests {
    @Test func aRefusalNamesWhereTheLastingDifferenceBegan() throws {
        var proof = proof((1...9).map { mark(10 * $0) })
        for replayed in [mark(10, digest: 0), mark(20), mark(25, digest: 0), mark(40, digest: 0), mark(50, digest: 0)] {
            try proof.check(replayed)
        }
        let failure = #expect(throws: EngineFailure.self) { try proof.check(mark(90, digest: 0)) }
        #expect(failure?.description.contains("last equal after slot 20, first unequal after slot 40") == true)
        #expect(proof.lastSlot == 90)
    }

    @Test func aLaterStartReplacesTheMarksOfEarlierOnes() {
        #expect(proof([mark(10), mark(20)], [mark(5)]).lastSlot == 5)
        #expect(proof([mark(10), mark(20)], [.void]).lastSlot == nil)
        #expect(proof([mark(10), mark(20), mark(10)]).lastSlot == 10)
    }

    @Test func aStopDoesNotRepeatTheOnlyDigestIfThatWasSlow() {
        var schedule = DigestSchedule()
        #expect(schedule.wantsLast(slot: 1))
        schedule.note(cost: 20_000_000_000, isCheckpoint: false)
        #expect(!schedule.wantsLast(slot: 1))
    }

    @Test func eventsCountOnlyFromTheSameSnapshot() throws {
        var (same, other) = (proof([mark(10, events: 1, after: 3)]), proof([mark(10, events: 1, after: 7)]))
        #expect(throws: EngineFailure.self) { try same.check(mark(10, events: 2, after: 3)) }
        try other.check(mark(10, events: 2, after: 3))
        #expect(other.lastSlot == nil)
    }
}
