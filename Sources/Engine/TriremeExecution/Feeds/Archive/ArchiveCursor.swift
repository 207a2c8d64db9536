// Reads the entries that have left memory, one block at a time, and asks for the next block meanwhile. The consumer's thread.
import TriremeConfiguration
import TriremeStorage

final class ArchiveCursor {
    let archive: FeedArchive
    let kind: FeedKind
    private var block: FeedBlock?
    private var offset: Int = 0
    private var load: BlockLoad?
    /// Whether the load began before the reader needed it. Then the entries may not have reached a file yet ◆.
    private var isAhead: Bool = false

    init(_ archive: FeedArchive, kind: FeedKind) { (self.archive, self.kind) = (archive, kind) }
    deinit { load?.abandon() }

    var isLoading: Bool { load.map { $0.outcome == nil } ?? false }

    func isAsked(after place: FeedPlace) -> Bool { load?.span.after == place.number128 }

    /// The next step within the present block; `nil` when that is used up. `place` follows.
    func next(after place: inout FeedPlace) -> JournalReader.Step? {
        // The array keeps its storage in place for as long as `block` refers to it.
        guard let span = block?.header.span, let all = block?.entries.withUnsafeBytes({ $0 }) else { return nil }
        let last = FeedPlace(span.last)
        while let start = all.baseAddress?.advanced(by: offset), all.count - offset >= JournalEntry.headerBytes {
            let entry = start.load(as: JournalEntry.self)
            guard entry.footprint <= all.count - offset else { break }
            if entry.isGap, entry.place > place, last > place { return .trimmed(oldest: entry.place) }
            // The block may go on beyond a cut ◆.
            guard entry.place <= last else { break }
            offset += entry.footprint
            guard entry.place > place else { continue }
            place = entry.place
            return .entry(entry, value: .init(start: start + JournalEntry.headerBytes, count: entry.length))
        }
        (place, block) = (max(place, last), nil)
        return nil
    }

    /// Makes the block after a place the present one, and returns `nil`; or says why not.
    ///
    /// - Parameter memoryAfter: memory has no entry up to this place.
    func enterBlock(after place: FeedPlace, memoryAfter: FeedPlace) -> JournalReader.Step? {
        if !isAsked(after: place) { begin(after: place.number128, isAhead: false) }
        guard let outcome = load?.outcome else { return .loading }
        load = nil
        switch outcome {
        case .block(let found):
            (block, offset) = (found, 0)
            let last = found.header.span.last
            if last < memoryAfter.number128 { begin(after: last, isAhead: true) }
            return nil
        case _ where isAhead: return enterBlock(after: place, memoryAfter: memoryAfter)
        case .missing(let until): return .trimmed(oldest: min(FeedPlace(until), memoryAfter))
        case .failed(let reason): return .unreadable(reason)
        case .closed: return .unreadable(nil)
        }
    }

    /// The reader is back in memory.
    func leave() { load.take()?.abandon() }

    private func begin(after position: UInt128, isAhead: Bool) {
        leave()
        let next = BlockLoad(kind, span: FeedSpan(after: position, last: .max))
        (load, self.isAhead) = (next, isAhead)
        archive.begin(next)
    }
}
