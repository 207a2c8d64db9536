// What a restart must remember of a difference of states that no majority has settled (PROTOCOL §5, doubt).
import TriremeCore

package struct StoredDoubt: Equatable, Sendable {
    private static let slotBits: Int = 48

    /// The states have differed after this slot. A replay may find them equal before it.
    package let slot: UInt64
    /// Whose states have differed from this replica's; empty where there is no doubt. The replica itself stands for an accepted replay.
    package let members: MemberSet

    package init(slot: UInt64 = 0, members: MemberSet = MemberSet()) { (self.slot, self.members) = (slot, members) }

    init(word: UInt64) {
        self.init(slot: word & (1 << Self.slotBits - 1), members: MemberSet(bits: UInt16(word >> Self.slotBits)))
    }
    var word: UInt64 { min(slot, 1 << Self.slotBits - 1) | UInt64(members.bits) << Self.slotBits }
}
