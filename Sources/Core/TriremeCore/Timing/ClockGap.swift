// Notices when the own monotonic clock may have jumped or stood still (PROTOCOL §5, time). Pure: time is a value, in nanoseconds.

/// ``AgreedClock`` keeps the members' clocks as offsets from the own monotonic clock, so a fault of that clock falsifies all of them alike.
///
/// A jump ahead looks like a pause of this replica. A standstill, as in a suspend, looks like a step ahead of the wall clock. Either is a *gap*,
/// and only fresh readings tell which it was.
struct ClockGap {
    /// Shorter ones keep the time within ``AgreedClock/tolerance``, and the next readings correct it.
    static let leastNanoseconds: UInt64 = 500_000_000

    /// Members whose last reading is from before a gap.
    private(set) var stale: MemberSet = MemberSet()
    /// When the last gap ended; `nil` once the proposer stamps again.
    private(set) var endedAt: UInt64?
    /// Whether the wall clock has stepped in it. Readings from before a suspend would then confirm the false offsets.
    private(set) var hasStepped: Bool = false
    /// Pauses since the last reading, which make a gap together.
    private var pausedNanoseconds: UInt64 = 0
    /// Pauses of the gaps that no reading has followed yet.
    private var doubtfulNanoseconds: UInt64 = 0

    /// Returns whether the pauses have become a gap.
    mutating func notePause(_ nanoseconds: UInt64) -> Bool {
        pausedNanoseconds += nanoseconds
        return pausedNanoseconds > Self.leastNanoseconds
    }

    /// - Parameter known: the other members whose clocks this replica has.
    mutating func open(known: MemberSet, hasStepped: Bool, now: UInt64) {
        let paused = exchange(&pausedNanoseconds, with: 0)
        guard !known.isEmpty else { return }
        (stale, endedAt, self.hasStepped) = (known, now, hasStepped)
        doubtfulNanoseconds += paused
    }

    /// A member's reading counts. For the first one after a gap, returns by how much the own monotonic clock may have jumped.
    mutating func noteReading(of member: ReplicaID) -> UInt64 {
        stale.remove(member)
        pausedNanoseconds = 0
        return exchange(&doubtfulNanoseconds, with: 0)
    }

    /// Ends the wait. Members that have not been heard stay stale.
    mutating func close() {
        precondition(endedAt != nil, "a gap was closed twice")
        endedAt = nil
    }
}
