// Computing of a stated cost: what a benchmark puts in the place of a state machine that does more than count.
import CTrireme

/// So many steps for each command, each of which needs the result of the one before: no processor can do them side by side, and all
/// replicas do the same.
package struct Labour: Sendable {
    package var steps: Int
    package init(steps: Int = 0) { self.steps = steps }

    /// As many steps as take this long for one command here and now, while the machine is quiet.
    package init(microseconds: Double) {
        let trial = 4_000_000
        var shortest = UInt64.max
        for round in 1...5 {
            let since = trm_monotonic_nanoseconds()
            let result = Labour(steps: trial).done(commands: 1, from: UInt64(round))
            let took = trm_monotonic_nanoseconds() &- since
            // The result is used, so that the steps are done.
            if result != 0 { shortest = min(shortest, took) }
        }
        steps = max(1, Int((microseconds * 1_000 * Double(trial) / Double(shortest)).rounded()))
    }

    @inline(never)
    func done(commands: Int, from seed: UInt64) -> UInt64 {
        var value = seed | 1
        for _ in 0..<commands * steps { value = (value ^ value >> 32) &* 0x9E37_79B9_7F4A_7C15 }
        return value
    }
}
