// What movers and shards tell each other (PROTOCOL §20). Steps stay in logs, so these types follow the rules for commands in docs/coding/changes.md.
import TriremeConfiguration

/// One freeze of some ranges, as its source describes it.
package struct RangeMove: Sendable, Equatable {
    /// A piece and its move fit into the smallest `maximumCommandBytes`.
    package static let pieceBytes: Int = 32 << 10
    package static let rangesMaximum: Int = 512
    /// A lean stream may have so many, in at most ``rangesMaximum`` spans. Each stream walks through all keys of its source.
    static let leanRangesMaximum: Int = 4_096
    /// The most that one range may hold. Both shards keep a copy while it moves.
    package static let bytesMaximum: Int = 256 << 20
    /// The most that several ranges may hold together, so that none is frozen for long because of another.
    package static let sharedBytesMaximum: Int = 4 << 20

    package struct Request: Sendable, Equatable {
        package let id: TransactionHeader.ID
        package let source: Int
        package let target: Int
        package let ranges: KeyRanges

        package init(id: TransactionHeader.ID, source: Int, target: Int, ranges: KeyRanges) {
            (self.id, self.source, self.target, self.ranges) = (id, source, target, ranges)
        }
        var isWellFormed: Bool {
            source != target && [source, target].allSatisfy(Configuration.Shard.ids.contains) && ranges.isWellFormed
                && (1...RangeMove.leanRangesMaximum).contains(ranges.count)
                && ranges.spans.count <= RangeMove.rangesMaximum
        }
    }

    package let request: Request
    /// The source counts its freezes ◆. So a late copy of a request does not make the pieces of an abandoned move valid again.
    package let number: UInt64
    package let epoch: UInt32
    package let bytes: Int
    /// The source's time and version at the freeze.
    package let frozenAt: UInt64
    package let version: Int

    package var pieceCount: Int { (bytes + Self.pieceBytes - 1) / Self.pieceBytes }
    var isWellFormed: Bool { request.isWellFormed && (0...Self.bytesMaximum).contains(bytes) }
    func place(ofPiece index: Int) -> Range<Int>? {
        (0..<pieceCount).contains(index) ? index * Self.pieceBytes..<min(bytes, (index + 1) * Self.pieceBytes) : nil
    }
    /// Where the ranges are after the move.
    package var runs: [RangePlaces.Run] { request.ranges.spans.map { .init($0, shard: request.target, epoch: epoch) } }
}

package enum MoveStep: Sendable, Equatable {
    /// Lets the source look for some more of these ranges' keys. It changes no replicated state.
    case survey(KeyRanges)
    case freeze(RangeMove.Request)
    /// The mover is still at work.
    case keep(TransactionHeader.ID)
    case piece(RangeMove, index: Int, bytes: [UInt8])
    /// Thaws the ranges at the source, or drops the pieces at the target, unless that shard has voted yes ◆.
    case abandon(TransactionHeader.ID)
    case usage(UsageReport)
    /// Proposes a random name for a shard. The first one stays, and is the answer.
    case name(shard: Int, TransactionHeader.ID)
    /// The answer is `named`, with the fence that holds afterwards.
    case fence(ShardFence)
    /// The operator's word on ranges that are in two shards or in none. Each shard gets it, and all but the owner drop their keys.
    case settle(KeyRanges, owner: Int, epoch: UInt32, at: Int)
}

/// Whether a shard takes ranges. One that is being removed takes none ◆, whatever a mover believes.
package struct ShardFence: Sendable, Equatable {
    /// Of the cluster whose directory has decided it. A restored cluster has another directory.
    let cluster: UInt64
    /// The directory's version, so that a late step undoes no newer one ◆.
    let version: UInt64
    package let isClosed: Bool

    package init(cluster: ClusterID, version: UInt64, isClosed: Bool) {
        (self.cluster, self.version, self.isClosed) = (cluster.low, version, isClosed)
    }
    package init(_ name: TransactionHeader.ID) {
        cluster = UInt64(name.number >> 64)
        (version, isClosed) = (UInt64(truncatingIfNeeded: name.number) >> 1, name.number & 1 == 1)
    }
    /// The form in which a shard stores it.
    var name: TransactionHeader.ID { .init(UInt128(cluster) << 64 | UInt128(version << 1) | (isClosed ? 1 : 0)) }
}

/// A host abandons a move whose trace stays the same for too long.
package struct MoveTrace: Sendable, Hashable {
    package let id: TransactionHeader.ID
    let steps: UInt64
}

/// How many commands one host has had for some ranges since its last report.
package struct UsageReport: Sendable, Equatable {
    package struct Count: Sendable, Equatable {
        let range: UInt16
        let commands: UInt32
        package init(range: Int, commands: UInt32) { (self.range, self.commands) = (UInt16(range), commands) }
    }
    package static let countsMaximum: Int = 4_096

    let site: String
    let windowMicroseconds: UInt64
    let counts: [Count]

    package init(site: String, windowMicroseconds: UInt64, counts: [Count]) {
        (self.site, self.windowMicroseconds, self.counts) = (site, windowMicroseconds, counts)
    }
}
