// The reads that a replica has named on one connection, and which of them are to blame when that ends. Pure.
import TriremeBasics
import TriremeClientProtocol

package struct SuspectReads {
    /// More than a replica has threads.
    private static let countMaximum: Int = 128
    /// A replica that has refused a read says goodbye within 5 s, whatever the client's timeout.
    private static let stallMaximum: UInt64 = 3_000_000_000
    /// Longer than the wait for that goodbye.
    private static let stuckMemory: UInt64 = 10_000_000_000
    /// Named since the last status. If no status follows, the replica has crashed in them.
    private var named: [FatalRead] = []
    /// Named right before the last status, each with the time of the first status that had it.
    private var running: [(read: FatalRead, since: UInt64)] = []
    private var statusAt: UInt64 = 0
    /// The last status that called the replica stuck, while reads are in flight.
    private var stuckAt: UInt64?

    package init() {}

    /// Whether the reads in flight could stall the next replica. This one may have refused them and recovered, so a recent stall counts too.
    package func mayStall(isBroken: Bool) -> Bool {
        stuckAt.map { statusAt.elapsed(since: $0) <= Self.stuckMemory } ?? false || !running.isEmpty && !isBroken
    }

    package mutating func note(_ read: FatalRead) { if named.count < Self.countMaximum { named.append(read) } }
    /// Returns whether the replica has moved on since the status before.
    package mutating func noteStatus(now: UInt64, isStuck: Bool = false, hasReadsInFlight: Bool = true) -> Bool {
        stuckAt = !hasReadsInFlight ? nil : isStuck ? now : stuckAt
        let former = running
        running = exchange(&named, with: []).map { read in former.first { $0.read == read } ?? (read, now) }
        statusAt = now
        return !former.elementsEqual(running) { $0.read == $1.read }
    }
    /// After an orderly goodbye a slow read goes to the next replica, like any other.
    package mutating func noteGoodbye() { running = [] }

    /// - Parameter stall: a read that the replica has named for so many nanoseconds has stalled it.
    package func fatal(isBroken: Bool, stall: UInt64) -> [FatalRead] {
        named
            + running.filter { isBroken || statusAt.elapsed(since: $0.since) >= min(stall, Self.stallMaximum) }.map(
                \.read)
    }
}
