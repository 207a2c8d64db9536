// What a client knows of one replica's monotonic clock. Pure.

/// A deadline travels as a time of that clock, so a command that waits in a socket gains no time. The estimate is never late: it is early by
/// the shortest delay of a message.
package struct ReplicaClock {
    /// Clocks drift apart by less than 1 in so many.
    private static let drift: UInt64 = 5_000

    /// The replica's clock had reached `replica` when this host's showed `local`. Microseconds.
    private var sample: (replica: UInt64, local: UInt64) = (0, .max)

    package init() {}

    package mutating func note(_ replica: UInt64, now: UInt64) {
        let replica = min(replica, Deadline.localBit / 2)
        if replica >= time(at: now / 1_000) { sample = (replica, now / 1_000) }
    }

    /// - Parameter deadline: as `Deadline.word`; 0: none.
    package func translate(_ deadline: UInt64) -> UInt64 {
        guard deadline & Deadline.localBit != 0 else { return deadline }
        return Deadline.localBit | time(at: deadline & ~Deadline.localBit)
    }

    /// The least that the replica's clock shows at this time of the host; 0 for a time before the sample.
    private func time(at local: UInt64) -> UInt64 {
        guard local >= sample.local else { return 0 }
        let span = local - sample.local
        return sample.replica + span - span / Self.drift
    }
}
