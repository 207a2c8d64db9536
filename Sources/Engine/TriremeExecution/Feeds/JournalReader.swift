// Reads a journal from a place on, without a lock and without a copy. One thread at a time, any thread.

/// Pins the one chunk that it reads. It trusts places alone, so it neither skips nor repeats an entry, whatever the journal does meanwhile ◆.
package final class JournalReader {
    package enum Step {
        /// The value is valid until the next call.
        case entry(JournalEntry, value: UnsafeRawBufferPointer)
        /// The replica has nothing after ``place`` yet.
        case atEnd
        /// Entries after ``place`` are gone. A reader can go on after `oldest`.
        case trimmed(oldest: FeedPlace)
        /// The setting is 0, and there is no hold.
        case keepsNothing
        /// The next entries are on their way from a file or from another member.
        case loading
        /// The entries come from a replay that has not proved itself, and perhaps never will.
        case withheld
        /// A file cannot be read, for this reason; `nil` where the replica has ended.
        case unreadable(String?)
    }

    private let chunks: JournalChunks
    private let files: ArchiveCursor?
    /// Of the last entry that was given.
    @exclusivity(unchecked) package private(set) var place: FeedPlace
    /// The newest place that the reader has passed, also if that was before ``place``.
    @exclusivity(unchecked) private(set) var passed = FeedPlace.start
    /// Rises when the reader begins at the oldest chunk, or goes on to another one. A restore always causes that.
    @exclusivity(unchecked) package private(set) var moves = 0
    @exclusivity(unchecked) private var chunk: JournalChunk?
    @exclusivity(unchecked) private var offset = 0
    @exclusivity(unchecked) private var end = 0
    /// The first chunk or block that the reader finds gives it its place.
    @exclusivity(unchecked) private var takesOldest: Bool

    init(_ chunks: JournalChunks, files: ArchiveCursor?, after place: FeedPlace?) {
        (self.chunks, self.files) = (chunks, files)
        self.place = place ?? .start
        takesOldest = place == nil
    }
    deinit { chunk?.unpin() }

    /// Whether ``next()`` may find something, after it has said `atEnd` or `loading`.
    package var hasNews: Bool {
        chunk.map { $0.isSealed || $0.filled > offset } ?? (!chunks.isWithheld && files?.isLoading != true)
    }

    package func next() -> Step {
        while true {
            guard let chunk else {
                if let step = seek() { return step }
                continue
            }
            while offset < end {
                let start = UnsafeRawPointer(chunk.memory.baseAddress.unsafelyUnwrapped) + offset
                let entry = start.load(as: JournalEntry.self)
                if entry.isGap, entry.place > place { return .trimmed(oldest: entry.place) }
                offset += entry.footprint
                passed = entry.place
                guard entry.place > place else { continue }
                place = entry.place
                return .entry(entry, value: .init(start: start + JournalEntry.headerBytes, count: entry.length))
            }
            // In this order: the last entries are published before the seal.
            let isSealed = chunk.isSealed
            end = chunk.filled
            if offset < end, !isSealed || chunk.last > place { continue }
            guard isSealed else { return .atEnd }
            let next = chunk.next?.takeUnretainedValue()
            chunk.unpin()
            self.chunk = nil
            if let next, next.pin() { _ = enter(next) }
        }
    }

    /// Without a chunk: reads from a block, or enters the chunk or block that follows ``place``, and returns `nil`.
    private func seek() -> Step? {
        guard !chunks.isWithheld else { return .withheld }
        if let step = files?.next(after: &place) { return step }
        guard let oldest = chunks.pinOldest() else { return .keepsNothing }
        let after = oldest.after
        if takesOldest, place < after, files?.isAsked(after: place) != true {
            place = files.map { $0.archive.oldest(of: $0.kind, memoryAfter: after) } ?? after
        }
        if enter(oldest) {
            takesOldest = false
            files?.leave()
            return nil
        }
        guard let files else { return .trimmed(oldest: after) }
        guard let step = files.enterBlock(after: place, memoryAfter: after) else {
            (takesOldest, moves) = (false, moves &+ 1)
            return nil
        }
        if case .trimmed = step, takesOldest { return nil }
        return step
    }

    /// Goes on in a pinned chunk, or unpins it if entries may be between ``place`` and its first.
    private func enter(_ pinned: JournalChunk) -> Bool {
        guard pinned.after <= place else {
            pinned.unpin()
            return false
        }
        (chunk, offset, end, passed) = (pinned, 0, 0, pinned.after)
        moves &+= 1
        return true
    }
}
