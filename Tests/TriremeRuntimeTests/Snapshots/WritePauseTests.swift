// No backup can hold writes back for long, however it asks.
import Testing
import TriremeCore
import TriremeRuntime

@Suite struct WritePauseTests {
    private let start: UInt64 = 50_000_000_000
    private let millisecond: UInt64 = 1_000_000

    @Test func aPauseEndsOnRequestOrWhenItsSenderFallsSilent() {
        var brake = WriteBrake(refuseAfterNanoseconds: 2_000 * millisecond)
        brake.take(PauseRequest.lease, now: start)
        #expect(brake.opensAt == start + 300 * millisecond)
        // A catch-up's pace does not open it.
        brake.take(CatchUpPace(member: ReplicaID(1), gapNanoseconds: millisecond), now: start)
        brake.noteSealed(now: start)
        #expect(brake.opensAt == start + 300 * millisecond)
        brake.take(PauseRequest.end, now: start + 20 * millisecond)
        #expect(brake.opensAt == start + 20 * millisecond)
    }

    @Test func aThreadThatReadsAnEarlierTimeEndsThePause() {
        var pause = WritePause(refuseAfterNanoseconds: 0)
        pause.hold(nanoseconds: .max, now: start)
        pause.hold(nanoseconds: 0, now: start - millisecond)
        #expect(pause.endsAt == start)
    }

    @Test(arguments: [(2_000, 1_000), (200, 100), (0, 1_000), (3_600_000, 3_000)] as [(UInt64, UInt64)])
    func endlessRequestsLeaveWritesAThirdOfTheTime(refuseAfter: UInt64, limit: UInt64) {
        var pause = WritePause(refuseAfterNanoseconds: refuseAfter * millisecond)
        var (free, run, longest): (UInt64, UInt64, UInt64) = (0, 0, 0)
        for now in stride(from: start, to: start + 9_000 * millisecond, by: Int(millisecond)) {
            pause.hold(nanoseconds: .max, now: now)
            (free, run) = now < pause.endsAt ? (free, run + 1) : (free + 1, 0)
            longest = max(longest, run)
        }
        #expect(longest == limit && free == 3_000)
    }
}
