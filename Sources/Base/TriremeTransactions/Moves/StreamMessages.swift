// What movers and shards tell each other while ranges are copied ahead of their freeze (PROTOCOL §20). Steps stay in logs.
import TriremeConfiguration

/// One copy of some ranges that still take writes, as its source describes it.
package struct RangeStream: Sendable, Equatable {
    package let request: RangeMove.Request
    /// The source counts its streams ◆. So pieces from before an abandonment never count for a later stream.
    package let number: UInt64
    /// What the ranges occupied at the start; 0 where the service cannot tell.
    package let bytes: Int
    /// The source's, plus ``leanMark``. Pieces of two versions are never mixed, so a shard without lean streams refuses one.
    package let version: Int

    static var leanMark: Int { 1 << 32 }
    /// Its pieces also have what would otherwise be copied in the freeze, such as sessions.
    package var isLean: Bool { version >= Self.leanMark }
    func fits(_ contents: some MovingContents) -> Bool {
        version == contents.version || contents.hasLeanStreams && version == contents.version + Self.leanMark
    }
}

package enum StreamStep: Sendable, Equatable {
    /// From now on the source notes what changes in the ranges.
    case begin(RangeMove.Request)
    case expect(RangeStream)
    case fragment(StreamFragment)
    /// The mover has read the source's changes up to there.
    case confirm(RangeStream, changes: UInt64)
    case freeze(RangeStream)
    /// One of the target's hosts is short of memory.
    case decline(TransactionHeader.ID, freeBytes: Int)
    /// Removes some of the keys that the shard has and does not own. The answer is `waiting` while more are left.
    case clear
    /// As `begin`, for two shards that have lean streams.
    case beginLean(RangeMove.Request)
}

/// As much of a piece as fits into a command.
package struct StreamFragment: Sendable, Equatable {
    /// A piece may have one field with a name and a value of the largest size.
    package static let countMaximum: Int = 4_096

    let source: Int
    let stream: UInt64
    let piece: Int
    let index: Int
    let count: Int
    let bytes: [UInt8]

    package static func all(of contents: [UInt8], piece: Int, in stream: RangeStream) -> [StreamFragment] {
        let starts = Array(stride(from: 0, to: contents.count, by: RangeMove.pieceBytes))
        return starts.enumerated().map { index, start in
            StreamFragment(
                source: stream.request.source, stream: stream.number, piece: piece, index: index, count: starts.count,
                bytes: Array(contents[start...].prefix(RangeMove.pieceBytes)))
        }
    }
}

/// How far a mover has read. It means the same at every replica of the source.
package struct StreamCursor: Sendable, Equatable {
    /// In the ``ChangeJournal``.
    package var changes: UInt64 = 0
    /// In the walk through the state; `nil` once that has ended.
    package var walk: UInt64? = 0
    /// Values that are too large for one piece, and how far the first of them is.
    package var open: [UInt64] = []
    package var place: UInt64 = 0

    package init() {}
    package var hasSeenAll: Bool { walk == nil && open.isEmpty }
}

/// The source's answer to ``ShardInquiry/nextPiece(_:from:bytes:)``.
package enum StreamPiece: Sendable {
    /// - backlog: the bytes of the journal that follow the cursor.
    case piece(contents: [UInt8], next: StreamCursor, backlog: Int)
    case refused(TransactionRefusal)
}

/// What a shard's hosts have to look after.
package struct StreamReport: Sendable {
    package struct Awaited: Sendable {
        package let id: TransactionHeader.ID
        /// About what has not come yet.
        package let bytes: Int
    }
    package let canStream: Bool
    /// The streams for which the shard has not voted.
    package let traces: [MoveTrace]
    package let awaited: [Awaited]
    /// While there are keys to clear: a number that rises with each step of that.
    package let clearing: UInt64?
}

/// What the ranges of one shard occupy.
package struct ShardSizes: Sendable {
    package struct Range: Sendable {
        package let range: Int
        package let keys: Int
        package let bytes: Int
        package init(_ range: Int, keys: Int, bytes: Int) { (self.range, self.keys, self.bytes) = (range, keys, bytes) }
    }
    /// Those that it owns and that have keys.
    package let ranges: [Range]
    /// `nil` without a limit.
    package let roomBytes: Int?

    package init(ranges: [Range], roomBytes: Int?) { (self.ranges, self.roomBytes) = (ranges, roomBytes) }
}
