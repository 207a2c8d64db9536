// Decides which changes of the paths to other members the log mentions: each one once.
import TriremeCore

public enum PathChange: Equatable, Sendable {
    /// This member hears no multicast of this replica, and is sent its own copy of everything.
    case unicast(ReplicaID)
    case multicast(ReplicaID)
    /// Batches are cut for this MTU from now on. `narrowest` is the member on whose account, `before` the MTU until now.
    case mtu(Int, before: Int, narrowest: ReplicaID)
}

public struct PathReport: Sendable {
    /// These two only limit how much is logged.
    static let everyNanoseconds: UInt64 = 500_000_000
    /// A larger MTU is reported after it has lasted this long, since it is found in steps.
    static let steadyNanoseconds: UInt64 = 3_000_000_000
    private var unicastMembers: UInt16 = 0
    private var mtuBytes: Int
    private var latest: (mtuBytes: Int, since: UInt64)
    private var dueAt: UInt64 = 0

    public init(mtuBytes: Int) {
        self.mtuBytes = mtuBytes
        latest = (mtuBytes, 0)
    }

    /// The next change to tell, if any.
    public mutating func take(
        now: UInt64, unicastMembers: @autoclosure () -> UInt16, mtuBytes found: @autoclosure () -> Int,
        narrowest: @autoclosure () -> ReplicaID
    ) -> PathChange? {
        guard now >= dueAt else { return nil }
        let present = unicastMembers()
        let changed = self.unicastMembers ^ present
        if changed != 0 {
            let bit = changed & (0 &- changed)
            let member = ReplicaID(bit.trailingZeroBitCount)
            self.unicastMembers ^= bit
            return present & bit != 0 ? .unicast(member) : .multicast(member)
        }
        dueAt = now + Self.everyNanoseconds
        let mtuBytes = found()
        if mtuBytes != latest.mtuBytes { latest = (mtuBytes, now) }
        guard mtuBytes < self.mtuBytes || mtuBytes > self.mtuBytes && now >= latest.since + Self.steadyNanoseconds
        else {
            return nil
        }
        defer { self.mtuBytes = mtuBytes }
        return .mtu(mtuBytes, before: self.mtuBytes, narrowest: narrowest())
    }
}
