// Times the rounds of a port's ``FlightLimit``. The reactor tells when the outcomes came, so a client that polls late does not look overloaded.
import CTrireme
import TriremeRequests

/// Two words of a port, for its commands or for its reads.
struct FlightTimer {
    /// The client writes the number after the round's last request here. The reactor writes the time into the next word.
    private let words: UnsafeMutablePointer<UInt64>

    init(at memory: UnsafeMutableRawPointer) { words = memory.assumingMemoryBound(to: UInt64.self) }

    /// The reactor calls it before it hands out the replies from this number on.
    @inline(__always) func noteAnswered(from number: UInt64, now: @autoclosure () -> UInt64) {
        if number < trm_load_relaxed_u64(words) { trm_store_relaxed_u64(words + 1, now()) }
    }

    // MARK: The client's thread

    @inline(never) func begin(_ limit: inout FlightLimit, inFlight: Int, nextNumber: UInt64) {
        trm_store_relaxed_u64(words, nextNumber)
        limit.begin(inFlight: inFlight, now: trm_monotonic_nanoseconds())
    }

    func note(outcomes: Int, tookAll: Bool, in limit: inout FlightLimit, inFlight: Int, nextNumber: UInt64) {
        guard limit.isTiming else { return }
        limit.note(outcomes: outcomes, at: tookAll ? trm_load_relaxed_u64(words + 1) : nil)
        // Beyond the limit, no submission begins the next round.
        if !limit.isTiming, inFlight >= limit.count { begin(&limit, inFlight: inFlight, nextNumber: nextNumber) }
    }
}
