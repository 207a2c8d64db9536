// When own commands are held back, and when their clients have waited too long, without an engine.
import Testing
import TriremeCore
import TriremeRuntime

@Suite struct SealGateTests {
    private static let ms: UInt64 = 1_000_000

    private func gate() throws -> SealGate {
        var settings = try EngineAloneTests().settings()
        settings.refuseAfterNanoseconds = 500 * Self.ms
        return SealGate(settings)
    }
    /// Looks every 10 ms while nothing is executed. Returns the millisecond at which the wait is too long.
    private func refusal(_ gate: inout SealGate, from first: UInt64, to last: UInt64) -> UInt64? {
        stride(from: first, through: last, by: 10).first {
            !gate.noteProgress(executed: 0, now: $0 * Self.ms) && gate.noteWait(now: $0 * Self.ms)
        }
    }

    @Test func clientsAreRefusedAfterTheirWaitAndServedAfterProgress() throws {
        var gate = try gate()
        #expect(refusal(&gate, from: 10, to: 2_000) == 510)
        gate.refuse(because: .noQuorum)
        let (hasProgress, wasRefusing, isStillRefusing) = (
            gate.noteProgress(executed: 1, now: 520 * Self.ms), gate.endWait(), gate.endWait()
        )
        #expect(hasProgress && wasRefusing && !isStillRefusing && gate.standstill == nil)
    }

    @Test func aPauseOfTheProcessIsNoWait() throws {
        var gate = try gate()
        #expect(refusal(&gate, from: 10, to: 310) == nil)
        #expect(refusal(&gate, from: 60_310, to: 62_000) == 60_510)
    }

    @Test func clientsHearOfAFullDiskWhileItLastsAndOnceWhenItIsOver() throws {
        var gate = try gate()
        let told = [false, true, true, false, false].map { gate.note(diskIsFull: $0) }
        #expect(told == [false, true, true, true, false])
    }

    @Test func aBackupHoldsBatchesBackForItsTime() throws {
        var gate = try gate()
        gate.take(PauseRequest.lease, now: 1_000 * Self.ms)
        #expect(!gate.isOpen(now: 1_001 * Self.ms) && gate.isOpen(now: 1_300 * Self.ms))
    }
}
