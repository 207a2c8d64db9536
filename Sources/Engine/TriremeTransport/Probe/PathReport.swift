// Decides which changes of the paths to other members the log mentions: each one once.
import TriremeCore

public enum PathChange: Equatable, Sendable {
    /// This member hears no multicast of this replica, and is sent its own copy of everything.
    case unicast(ReplicaID)
    case multicast(ReplicaID)
    /// This member loses so much of the multicast, and not of unicast, that it gets copies of the batches.
    case lossyMulticast(ReplicaID, lossPercent: Int)
    /// This member loses so many packets that they leave from another source port.
    case newPort(ReplicaID, ofMulticast: Bool, lossPercent: Int)
    /// Batches no longer wait for this member, whose link carries only so much.
    case slowLink(ReplicaID, bytesPerSecond: UInt64)
    /// Batches are cut for this MTU from now on. `narrowest` is the member on whose account, `before` the MTU until now.
    case mtu(Int, before: Int, narrowest: ReplicaID)
}

public struct PathReport: Sendable {
    /// These two only limit how much is logged.
    static let everyNanoseconds: UInt64 = 500_000_000
    /// An MTU is reported after it has lasted this long. A larger one is found in steps, and losses may lower it for a moment.
    static let steadyNanoseconds: UInt64 = 3_000_000_000
    private var unicastMembers: UInt16 = 0
    private var mtuBytes: Int
    private var latest: (mtuBytes: Int, since: UInt64)
    private var dueAt: UInt64 = 0
    /// A way that stays lossy gets a new port each second. The log says so once a minute.
    private static var portsNanoseconds: UInt64 { 60_000_000_000 }
    private var portsQuietUntil: InlineArray<16, UInt64> = InlineArray(repeating: 0)
    private var added: [PathChange] = []

    public init(mtuBytes: Int) {
        self.mtuBytes = mtuBytes
        latest = (mtuBytes, 0)
    }

    /// Adds a change that the receipts have shown.
    public mutating func add(_ change: PathChange, now: UInt64) {
        if case .newPort(let member, _, _) = change {
            guard now >= portsQuietUntil[member.index] else { return }
            portsQuietUntil[member.index] = now + Self.portsNanoseconds
        }
        added.append(change)
    }

    /// The next change to tell, if any.
    ///
    /// - Parameter overrun: the members whose links are too slow for the load. Such a link loses probes of any kind, so a change on the way
    ///   to one of them is told only if it outlasts that.
    public mutating func take(
        now: UInt64, unicastMembers: @autoclosure () -> UInt16, mtuBytes found: @autoclosure () -> Int,
        narrowest: @autoclosure () -> ReplicaID, overrun: @autoclosure () -> MemberSet = MemberSet()
    ) -> PathChange? {
        guard added.isEmpty else { return added.removeFirst() }
        guard now >= dueAt else { return nil }
        let (present, overrun) = (unicastMembers(), overrun())
        let changed = (self.unicastMembers ^ present) & ~overrun.bits
        if changed != 0 {
            let bit = changed & (0 &- changed)
            let member = ReplicaID(bit.trailingZeroBitCount)
            self.unicastMembers ^= bit
            return present & bit != 0 ? .unicast(member) : .multicast(member)
        }
        dueAt = now + Self.everyNanoseconds
        let mtuBytes = found()
        guard mtuBytes >= self.mtuBytes || !overrun.contains(narrowest()) else { return nil }
        if mtuBytes != latest.mtuBytes { latest = (mtuBytes, now) }
        guard mtuBytes != self.mtuBytes, now >= latest.since + Self.steadyNanoseconds else { return nil }
        defer { self.mtuBytes = mtuBytes }
        return .mtu(mtuBytes, before: self.mtuBytes, narrowest: narrowest())
    }
}
