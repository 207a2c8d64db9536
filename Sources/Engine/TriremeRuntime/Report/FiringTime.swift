// The time in which execution fires many timers of one slot. Pure: times are nanoseconds.

/// Every member spends that time at the same slot, so none is behind for it, and a client would gain nothing by leaving.
struct FiringTime {
    private var last: (portions: UInt64, slot: UInt64, at: UInt64) = (0, 0, 0)
    private var firedAt: UInt64?

    /// The last portion was half a second ago at most.
    func isUnderWay(now: UInt64) -> Bool { firedAt.map { now < $0 + 500_000_000 } ?? false }

    /// Returns the time since the last progress, if that and this one are within one slot.
    mutating func take(portions: UInt64, slot: UInt64, now: UInt64) -> UInt64 {
        guard portions != last.portions || slot != last.slot else { return 0 }
        if portions != last.portions { firedAt = now }
        defer { last = (portions, slot, now) }
        return slot == last.slot && last.at > 0 ? now - min(now, last.at) : 0
    }
}
