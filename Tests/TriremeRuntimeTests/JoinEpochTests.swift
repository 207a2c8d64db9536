// The epoch that a joining machine takes.
import Testing
import TriremeCore
import TriremeRuntime

@Suite struct JoinEpochTests {
    private let now: UInt64 = 1_800_000_000

    private func epoch(own: UInt64, others: [UInt64], known: UInt64) -> UInt64 {
        var choice = JoinEpoch(founding: 1)
        for (member, seconds) in others.enumerated() {
            choice.note(known: Generation(epoch: UInt32(known), counter: 4), by: ReplicaID(member))
            choice.note(wallClock: seconds * 1_000_000, of: ReplicaID(member))
        }
        return UInt64(choice.epoch(wallClock: own * 1_000_000))
    }

    @Test(arguments: [0, 1_800_086_400, 9_000_000_000] as [UInt64]) func itsOwnWrongClockChangesNothing(own: UInt64) {
        #expect(epoch(own: own, others: [now, now], known: 1) == now)
    }
    @Test(arguments: [1_800_000_000, 1_800_086_400] as [UInt64]) func itIsAboveAPredecessors(known: UInt64) {
        let first = epoch(own: now, others: [now, now], known: known)
        #expect(first > known)
        // Those who answer may not have heard the machine that joined five seconds ago.
        #expect(epoch(own: now + 5, others: [now + 5], known: known) > first)
    }
    @Test func withoutAnswersItIsAboveTheFoundingEpochAndLeavesRoom() {
        #expect(epoch(own: 0, others: [], known: 0) == 2)
        #expect(epoch(own: 9_000_000_000, others: [], known: 0) <= 0xF000_0000)
    }
}
