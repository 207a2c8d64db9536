// Notices when the own monotonic clock may have jumped or stalled (PROTOCOL §5, time). Pure: time is a value, in nanoseconds.

/// ``AgreedClock`` keeps the members' clocks as offsets from the own monotonic clock, so a fault of that clock falsifies all of them alike.
///
/// A jump ahead looks like a pause of this replica. A stall, as in a suspend, looks like a step ahead of the wall clock. Either is a *gap*,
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
    /// Pauses of the gaps, until the wait has ended and a reading has come.
    private var doubtfulNanoseconds: UInt64 = 0
    /// How much of those the readings so far show to be a jump; `nil` before the first one.
    private var jumpNanoseconds: UInt64?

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
        // The next readings show only what the clock has gained since the last ones.
        doubtfulNanoseconds = doubtfulNanoseconds - (jumpNanoseconds.take() ?? 0) + paused
    }

    /// A member's reading counts. Returns by how much more the own monotonic clock has jumped than earlier readings have shown.
    ///
    /// The largest gain counts, since the first member to answer may share the machine, and so the jump.
    ///
    /// - Parameter gain: of the own monotonic clock on the member's; `nil` where that is unknown. Without other readings, the whole gap then counts.
    mutating func noteReading(of member: ReplicaID, gain: UInt64?) -> UInt64 {
        stale.remove(member)
        let paused = exchange(&pausedNanoseconds, with: 0)
        guard doubtfulNanoseconds > 0 else { return 0 }
        // Pauses since the gap may be part of the same jump.
        doubtfulNanoseconds += paused
        let former: UInt64 = jumpNanoseconds ?? 0
        let jump: UInt64 = max(former, min(gain ?? jumpNanoseconds ?? .max, doubtfulNanoseconds))
        jumpNanoseconds = jump
        if endedAt == nil { (doubtfulNanoseconds, jumpNanoseconds) = (0, nil) }
        return jump - former
    }

    /// Ends the wait. Members that have not been heard stay stale.
    mutating func close() {
        precondition(endedAt != nil, "a gap was closed twice")
        endedAt = nil
        if jumpNanoseconds.take() != nil { doubtfulNanoseconds = 0 }
    }
}
