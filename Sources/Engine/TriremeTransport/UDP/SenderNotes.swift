// What datagrams have shown about their senders. It serves the operator's reports, and decides nothing. The reactor's thread.
import TriremeCore

public struct SenderNotes {
    public private(set) var strangers: Strangers = Strangers()
    /// What each member has said of itself last; empty: nothing since it has its address.
    public private(set) var introductions: [[UInt8]] = Array(repeating: [], count: Limits.members)
    /// When a datagram with another clusterID last came from each member's address.
    public private(set) var otherClusterAt: InlineArray<16, UInt64> = InlineArray(repeating: 0)
    /// The same for a datagram of another history.
    public private(set) var otherHistoryAt: InlineArray<16, UInt64> = InlineArray(repeating: 0)
    private(set) var keyTroubles: KeyTroubles = KeyTroubles()

    mutating func note(_ stranger: Stranger, now: UInt64) { strangers.heard(stranger, now: now) }
    mutating func takeStranger(now: UInt64) -> Stranger? { strangers.takeNotice(now: now) }

    /// A datagram from this member's own address was refused.
    mutating func note(_ reason: Refusal, secret: UInt16, of member: ReplicaID, now: UInt64) {
        if reason == .cluster { otherClusterAt[member.index] = now }
        if reason == .history { otherHistoryAt[member.index] = now }
        keyTroubles.note(reason, secret: secret, of: member, now: now)
    }

    mutating func note(introduction: UnsafeRawBufferPointer, of member: ReplicaID) {
        if !introductions[member.index].elementsEqual(introduction) {
            introductions[member.index] = Array(introduction)
        }
    }
    /// Another machine may have the member's new address.
    mutating func noteMove(of member: ReplicaID) { introductions[member.index].removeAll() }
}
