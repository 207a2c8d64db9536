// The time in which execution fires many timers of one slot. Pure: times are nanoseconds.
import TriremeCore

/// Every member spends that time at the same slot, so none is behind for it, and a client would gain nothing by leaving.
package struct FiringTime {
    private var last: (portions: UInt64, slot: UInt64, at: UInt64) = (0, 0, 0)
    private var firedAt: UInt64?
    /// The last change was a portion, and its slot went on. A look that also saw the slot end says nothing about the time after it.
    private var wasWithinSlot: Bool = false

    package init() {}

    /// The last portion was half a second ago at most.
    func isUnderWay(now: UInt64) -> Bool { firedAt.map { now < $0 + 500_000_000 } ?? false }

    /// Returns the time between the last portion and a new one of the same slot.
    package mutating func take(portions: UInt64, slot: UInt64, now: UInt64) -> UInt64 {
        guard portions != last.portions || slot != last.slot else { return 0 }
        let goesOn: Bool = slot == last.slot && wasWithinSlot
        wasWithinSlot = slot == last.slot
        if portions != last.portions { firedAt = now }
        defer { last = (portions, slot, now) }
        return goesOn ? now - min(now, last.at) : 0
    }

    /// Whether a member has left another one behind. Members that wait for the same timers may have handed some more slots to their threads.
    package static func isFar(_ slot: UInt64, beyond other: UInt64) -> Bool {
        slot - min(slot, other) > Limits.votesAheadSlots
    }
}
