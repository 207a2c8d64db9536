// Says whether one member keeps up with the order. Pure.

/// It goes by time, since a distant member is always many slots behind.
struct LagWatch {
    private let limitMicroseconds: UInt64
    /// A slot that was decided, and when that was known here.
    private var goal: (slot: UInt64, since: UInt64)?
    /// It holds from a member's start until it has reached a goal in time.
    private(set) var isBehind: Bool = true

    init(limitMicroseconds: UInt64) { self.limitMicroseconds = limitMicroseconds }

    /// - Parameter slot: the member's; `nil` while it is not heard.
    mutating func note(slot: UInt64?, decidedSlot: UInt64, now: UInt64) {
        guard let slot else {
            (goal, isBehind) = (nil, true)
            return
        }
        let (wanted, since) = goal ?? (decidedSlot, now)
        if now - since > limitMicroseconds { isBehind = true } else if slot >= wanted { isBehind = false }
        goal = slot >= wanted ? nil : (wanted, since)
    }
}
