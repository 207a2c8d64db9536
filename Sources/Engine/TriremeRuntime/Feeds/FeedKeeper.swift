// What the engine needs of the part of an application that keeps events and commands in files (PROTOCOL §17). The reactor's thread.
import TriremeCore

public protocol FeedKeeper: AnyObject {
    /// Sends one message to a member.
    typealias Send = (DatagramKind, ReplicaID, _ body: [UInt8]) -> Void

    /// Whether ``turn(now:donors:send:)`` has anything to do.
    var hasWork: Bool { get }
    /// Whether the replica lacks entries that another member may still give.
    var isCopying: Bool { get }
    /// Whether it lacks held entries that it cannot get now, since its disk is full or a member does not answer.
    var lacksHeld: Bool { get }
    /// Takes a pull or a piece.
    func take(_ kind: DatagramKind, _ body: UnsafeRawBufferPointer, from member: ReplicaID, now: UInt64)
    func turn(now: UInt64, donors: FeedDonors, send: Send)
    /// Another member's state is about to replace one that may be wrong. Removes all entries, and waits until that is durable.
    func distrustEntries()
    /// The disk has no room for a snapshot. Removes about so many bytes of the oldest entries.
    func giveWay(bytes: UInt64)
    /// The replica is about to unlock its directory.
    func close()
}

/// The other members that may have kept entries.
public struct FeedDonors: Sendable {
    public let me: ReplicaID
    public let all: MemberSet
    public let heard: MemberSet

    public init(me: ReplicaID, all: MemberSet, heard: MemberSet) { (self.me, self.all, self.heard) = (me, all, heard) }
}
