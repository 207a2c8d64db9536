// A key-value store as its shard's `Participant` sees it during one read.
import Trireme

struct KeyValueInquired: InquiredContents {
    let store: UnsafePointer<KeyValueStore>
    let index: KeyValueRangeIndex
    let sessions: KeyValueSessions

    var takesSteps: Bool { store.pointee.version >= KeyValueShard.stepsVersion }
    var hasQueues: Bool { store.pointee.version >= KeyValueShard.queuesVersion }
    var canMove: Bool { takesSteps }
    var canStream: Bool { hasQueues }
    var hasLeanStreams: Bool { store.pointee.version >= KeyValueShard.leanStreamsVersion }

    /// Hidden keys count as room. Most are about to go, and the start of a stream checks again.
    var sizes: ShardSizes? {
        var (ranges, used) = ([ShardSizes.Range](), 0)
        for range in 0..<KeyRange.count {
            let entry = store.pointee.rangeSizes[range]
            guard entry.keys > 0, !entry.isHidden else { continue }
            ranges.append(.init(range, keys: Int(entry.keys), bytes: entry.bytes))
            used += entry.bytes
        }
        return ShardSizes(ranges: ranges, roomBytes: store.pointee.quota.lowest.map { max(0, $0 - used) })
    }

    func bytes(of ranges: KeyRanges) -> Int { store.pointee.rangeSizes.bytes(of: ranges) }
    func digest(of page: PartsPage) -> PartsDigest? { nil }
    func hasSurveyed(_ ranges: KeyRanges) -> Bool { index.isComplete(for: ranges) }
    func piece(of journal: ChangeJournal, from cursor: inout StreamCursor, bytes: Int) -> [UInt8] {
        KeyValueOutflow.piece(of: journal, in: store, sessions, from: &cursor, bytes: bytes)
    }
}
