// The reads that a replica has named on one connection, and which of them are to blame when that ends. Pure.
import TriremeClientProtocol

package struct SuspectReads {
    /// More than a replica has threads.
    private static let countMaximum: Int = 128
    /// Named since the last status. If no status follows, the replica has crashed in them.
    private var named: [FatalRead] = []
    /// Named right before the last status: the replica had been in them for long.
    private var running: [FatalRead] = []

    package init() {}

    package mutating func note(_ read: FatalRead) { if named.count < Self.countMaximum { named.append(read) } }
    /// Returns whether the replica has moved on since the status before.
    package mutating func noteStatus() -> Bool {
        defer { (running, named) = (named, []) }
        return running != named
    }

    /// A read that is only slow goes to the next replica after a goodbye or a partition, like any other.
    package func fatal(hasDiedOrStalled: Bool) -> [FatalRead] { hasDiedOrStalled ? named + running : named }
}
