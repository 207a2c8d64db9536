// What a client knows of one replica's monotonic clock. Pure.

/// A deadline travels as a time of that clock, so a command that waits in a socket gains no time. The estimate is never late: it is early by
/// the shortest delay of a message.
package struct ReplicaClock {
    /// Clocks drift apart by less than 1 in so many.
    private static let drift: UInt64 = 5_000
    /// A client that has read all statuses has one that is younger than this, in microseconds.
    private static let statusAgeMaximum: UInt64 = 2_000_000

    /// The replica's clock had reached `replica` when this host's showed `local`. Microseconds.
    private var sample: (replica: UInt64, local: UInt64) = (0, .max)
    /// Since when all statuses have been older than ``statusAgeMaximum`` by the estimate.
    private var lateSince: UInt64?

    package init() {}

    package mutating func note(_ replica: UInt64, now: UInt64) {
        let replica = min(replica, Deadline.localBit / 2)
        let (local, expected) = (now / 1_000, time(at: now / 1_000))
        lateSince = replica + Self.statusAgeMaximum < expected ? lateSince ?? local : nil
        // Statuses that waited in the socket are soon followed by a recent one. If none follows, this host's clock has jumped ahead,
        // or the replica's has stood still. The old sample would then make every deadline late.
        let isOutdated = lateSince.map { local >= $0 + Self.statusAgeMaximum / 2 } ?? false
        if replica >= expected || isOutdated { (sample, lateSince) = ((replica, local), nil) }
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
