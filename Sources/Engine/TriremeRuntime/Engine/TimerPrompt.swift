// When this replica seals an empty batch so that a timer fires (PROTOCOL §16). Pure.

package struct TimerPrompt {
    /// Timers that follow each other more closely share a batch.
    package static var intervalNanoseconds: UInt64 { 1_000_000 }
    /// How long the other members leave it to the sequencer, beyond the time that a decision takes.
    package static var deputyNanoseconds: UInt64 { 10_000_000 }
    /// A timer that is further away is looked at again before then.
    private static var horizonMicroseconds: UInt64 { 1 << 40 }

    /// On the monotonic clock; `UInt64.max` for never.
    package private(set) var dueAt = UInt64.max
    private var nextAt: UInt64 = 0

    package init() {}

    /// - Parameters:
    ///   - timer: the agreed time of the earliest timer.
    ///   - agreedTime: what a cut would be stamped with now.
    ///   - deputy: `nil` at the sequencer. At other members, when a batch was executed last, and how long a decision takes.
    package mutating func review(
        timer: UInt64, agreedTime: UInt64, deputy: (executedAt: UInt64, decisionNanoseconds: UInt64)?, now: UInt64
    ) {
        let distance = 1_000 * min(max(timer, agreedTime) - min(timer, agreedTime), Self.horizonMicroseconds)
        dueAt = timer > agreedTime ? now + distance : now - min(now, distance)
        if let deputy {
            dueAt = max(dueAt, deputy.executedAt) + Self.deputyNanoseconds + 2 * deputy.decisionNanoseconds
        }
        dueAt = max(dueAt, nextAt)
    }
    package mutating func rest() { dueAt = .max }
    package mutating func noteSealed(now: UInt64) { (dueAt, nextAt) = (.max, now + Self.intervalNanoseconds) }
}
