// Paths that carry less than they should for a while, and links that are missing for good.
import TriremeCore

/// What a path swallows, again and again: for ``lastsNanoseconds`` of every ``everyNanoseconds``, until the sender's transport has noticed.
package struct PathTrouble: Sendable {
    package enum Kind: Sendable {
        /// Batches of more than so many bytes: their datagrams are too long for a switch.
        case long(Int)
        /// What goes to all. Of control messages only the first moments' worth: then they are sent to each member as well.
        case multicast
        /// All batches of one member.
        case lane(ReplicaID)
    }
    var kind: Kind
    var everyNanoseconds: UInt64
    var lastsNanoseconds: UInt64
    /// In how long a transport notices that nobody hears its multicast.
    static let noticedNanoseconds: UInt64 = 35_000_000
    /// No narrow path carries a longer packet.
    private static let narrowPacketBytes: Int = 1_280

    func swallows(_ datagram: Datagram, toAll: Bool, now: UInt64) -> Bool {
        let since = now % everyNanoseconds
        guard since < lastsNanoseconds else { return false }
        switch kind {
        case .long(let bytes) where datagram.kind == .fragment:
            return datagram.length > min(bytes, Self.narrowPacketBytes)
        case .multicast where datagram.kind == .fragment: return toAll
        case .long(let bytes): return datagram.kind == .batch && datagram.length > bytes
        case .lane(let lane): return datagram.kind == .batch && datagram.batch.lane == lane
        case .multicast: return toAll && (datagram.kind == .batch || since < Self.noticedNanoseconds)
        }
    }
}

extension Wire {
    /// Whether the transports know that nobody hears what is multicast.
    var isMulticastSilent: Bool {
        guard let pathTrouble, case .multicast = pathTrouble.kind else { return false }
        let since = queue.now % pathTrouble.everyNanoseconds
        return since < pathTrouble.lastsNanoseconds && since >= PathTrouble.noticedNanoseconds
    }

    /// Everybody hears the others at first, since a start wants answers of most of them.
    static let missingFrom: UInt64 = 50_000_000

    /// From then on `member` reaches the others, and is reached, only through `bridge`.
    func leaveOnly(_ bridge: Int, to member: Int) {
        for other in 0..<members where other != member && other != bridge {
            missing[member * members + other] = true
            missing[other * members + member] = true
        }
    }
}
