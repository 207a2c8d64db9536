// Times the rounds of a port's ``FlightLimit``. The reactor tells when the outcomes came, so a client that polls late does not look overloaded.
import CTrireme
import TriremeRequests

/// Two words of a port, for its commands or for its reads.
struct FlightTimer {
    /// The client writes the first number that is not timed here. The reactor writes the time into the next word.
    private let words: UnsafeMutablePointer<UInt64>

    init(at memory: UnsafeMutableRawPointer) { words = memory.assumingMemoryBound(to: UInt64.self) }

    /// The reactor calls it before it hands out the replies from this number on.
    @inline(__always) func noteAnswered(from number: UInt64, now: @autoclosure () -> UInt64) {
        if number < trm_load_relaxed_u64(words) { trm_store_relaxed_u64(words + 1, now()) }
    }

    // MARK: The client's thread

    /// One poll may bring later requests' replies too. They count in the round, so their time has to count as well. But a program's own thread
    /// may have submitted those much later, and that must not set a limit.
    ///
    /// - Parameter nextNumber: `nil` for a client that takes its outcomes at once.
    @inline(never) func begin(_ limit: inout FlightLimit, inFlight: Int, nextNumber: UInt64?, clock: () -> UInt64) {
        limit.begin(inFlight: inFlight, now: clock())
        trm_store_relaxed_u64(words, limit.count == .max ? nextNumber ?? .max : .max)
    }

    func note(outcomes: Int, tookAll: Bool, in limit: inout FlightLimit, inFlight: Int, clock: () -> UInt64) {
        guard limit.isTiming else { return }
        limit.note(outcomes: outcomes, at: tookAll ? trm_load_relaxed_u64(words + 1) : nil)
        if !limit.isTiming { endRound(of: &limit, inFlight: inFlight, clock: clock) }
    }

    /// The client has taken reads that were refused because the state machine is stuck. That can happen when a client sends more reads
    /// than the state machine answers within `refuseAfterMilliseconds`.
    @inline(never) func noteStuck(in limit: inout FlightLimit, inFlight: Int, clock: () -> UInt64) {
        limit.noteStuck(now: clock())
        endRound(of: &limit, inFlight: inFlight, clock: clock)
    }

    private func endRound(of limit: inout FlightLimit, inFlight: Int, clock: () -> UInt64) {
        trm_store_relaxed_u64(words, 0)
        // Beyond the limit, no submission begins the next round.
        if inFlight >= limit.count { begin(&limit, inFlight: inFlight, nextNumber: nil, clock: clock) }
    }
}
