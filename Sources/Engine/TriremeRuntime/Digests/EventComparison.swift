// Whether another member emits the same events as this replica (PROTOCOL §5, comparing states). Pure.

/// Each replica adds up the hashes of its events from its last restore on. While two replicas emit the same events, their sums keep one
/// distance. So no sum has to be stored.
struct EventComparison {
    /// A difference stays, since consumers may have read both sides.
    private(set) var result: Comparison = Comparison()
    private var first: (slot: UInt64, distance: UInt64)?

    /// - Parameter commonStart: the slot after which both sums began, if that is the same one.
    mutating func note(own: UInt64, other: UInt64, at slot: UInt64, commonStart: UInt64?) {
        let base = first ?? commonStart.map { ($0, 0) } ?? (slot, own &- other)
        first = base
        guard !result.differs else { return }
        if own &- other == base.distance {
            result.lastEqualSlot = max(result.lastEqualSlot, slot)
        } else if slot > max(base.slot, result.lastEqualSlot) {
            result.firstUnequalSlot = slot
        } else {
            result = Comparison(firstUnequalSlot: max(base.slot, slot))
        }
    }
}
