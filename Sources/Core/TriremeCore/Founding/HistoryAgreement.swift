// Decides whether a new data directory founds a history or joins one (PROTOCOL §9, founding). Pure: it has no clock and no I/O.

/// A commit in two phases, which founder 0 leads. It draws an ID, and every other founder pledges itself to that ID. Founder 0 settles once all
/// have, and the others settle when they hear the history. A founder that has a history never pledges, so it prevents every second founding.
///
/// The owner stores ``wanted``, and then calls ``noteStored(_:)``. Messages tell only what is stored ◆.
public struct HistoryAgreement: Hashable, Sendable {
    private static var leader: ReplicaID { ReplicaID(0) }

    private let me: ReplicaID
    private let founders: MemberSet
    private let base: UInt64
    private let nonce: UInt64
    private var echoes: [UInt64] = Array(repeating: 0, count: Limits.members)
    /// At the leader: the other founders that have pledged themselves to its ID.
    private var pledged: MemberSet = MemberSet()
    private var mayFoundAlone: Bool = false

    public private(set) var stored: ClusterHistory
    public private(set) var wanted: ClusterHistory
    /// The ID of a history that was founded without this directory. The replica joins it without a vote, since its member may have voted there ◆.
    public private(set) var existing: UInt64?

    /// - Parameters:
    ///   - base: see ``FoundingMessage/base``.
    ///   - nonce: random, and not 0. At founder 0 it becomes the history's ID.
    public init(stored: ClusterHistory, me: ReplicaID, founders: Int, base: UInt64 = 0, nonce: UInt64) {
        precondition(!stored.isSettled && nonce != 0)
        precondition(stored.stage == .joining || me.index < founders, "only founders found a history")
        (self.me, self.founders, self.base, self.nonce) = (me, .first(founders), base, nonce)
        (self.stored, wanted) = (stored, stored)
        advance()
    }

    /// Whether the replica knows its history, and only has to store it.
    public var isDecided: Bool { wanted.isSettled || existing != nil }

    public func message(to member: ReplicaID) -> FoundingMessage {
        FoundingMessage(stored, base: base, nonce: nonce, echo: echoes[member.index])
    }

    /// Returns whether the sender should get a message now, since it cannot know this replica's echo yet.
    @discardableResult
    public mutating func take(_ message: FoundingMessage, from member: ReplicaID) -> Bool {
        guard !message.history.isSettled else {
            noteHistory(message.history.id)
            return false
        }
        guard !isDecided, wanted.stage != .joining, founders.contains(member), member != me else { return false }
        let isNews: Bool = exchange(&echoes[member.index], with: message.nonce) != message.nonce
        // ◆ Founders that begin with different states would execute the same commands differently.
        guard message.history.stage == .pledged, message.base == base else { return isNews }
        if me == Self.leader {
            if message.history == stored { pledged.insert(member) }
            advance()
        } else if member == Self.leader, message.echo == nonce {
            // ◆ The leader had not settled when this process began. So no earlier directory of this member has voted in that history.
            wanted = message.history
        }
        return isNews
    }

    /// A member speaks in the history with this ID, so all its founders have pledged themselves to it.
    public mutating func noteHistory(_ id: UInt64) {
        guard !isDecided else { return }
        if wanted == ClusterHistory(.pledged, id: id) { wanted.stage = .settled } else { existing = id }
    }

    /// An only founder has listened for long enough. If its cluster had grown, the other members would have called it by now.
    public mutating func noteSilence() {
        mayFoundAlone = true
        advance()
    }

    public mutating func noteStored(_ history: ClusterHistory) {
        assert(!stored.isSettled, "a settled history never changes")
        stored = history
        advance()
    }

    private mutating func advance() {
        guard me == Self.leader, !isDecided, wanted.stage != .joining else { return }
        if founders.count == 1 {
            if mayFoundAlone { wanted = ClusterHistory(.settled, id: nonce) }
        } else if wanted.stage == .empty {
            wanted = ClusterHistory(.pledged, id: nonce)
        } else if pledged.count == founders.count - 1 {
            wanted.stage = .settled
        }
    }
}
