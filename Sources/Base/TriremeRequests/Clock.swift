// The clock of timeouts.
import CTriremeClock

package func monotonicNanoseconds() -> UInt64 { trm_monotonic_nanoseconds() }

extension Duration {
    /// At least 0, and at most some 146 years, so that it can be added to a clock.
    package var wholeNanoseconds: UInt64 {
        let (seconds, attoseconds) = components
        guard seconds >= 0, attoseconds >= 0 else { return 0 }
        return UInt64(min(seconds, 1 << 32)) * 1_000_000_000 + UInt64(attoseconds / 1_000_000_000)
    }
}
