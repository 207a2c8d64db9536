// The events, or the commands, that a replica keeps. The reactor's thread.
import CTrireme
import TriremeConfiguration

/// A list of chunks. It grows at its end, and drops its oldest chunk when a file has that, or neither the setting nor a hold needs it.
final class Journal {
    private static var leastChunkBytes: Int { 4_096 }

    let kind: FeedKind
    private let chunks: JournalChunks
    private let holds: HoldTable
    private let settingBytes: Int
    @exclusivity(unchecked) private var burst: JournalBurst = JournalBurst()
    private var limitBytes: Int { settingBytes > 0 ? settingBytes + burst.bytes : 0 }
    /// `nil` without a disk.
    let outlet: JournalOutlet?
    /// Entries through this place were dropped on purpose.
    private var floor: FeedPlace = .start
    /// `nil` while nothing is kept.
    @exclusivity(unchecked) private var tail: JournalChunk?
    @exclusivity(unchecked) private var memory = UnsafeMutableRawBufferPointer(start: nil, count: 0)
    @exclusivity(unchecked) private var used = 0
    /// Of the chunks before the tail.
    @exclusivity(unchecked) private var sealedBytes = 0
    /// Of the newest entry, kept or not.
    @exclusivity(unchecked) private(set) var last = FeedPlace.start
    /// Readers have something new to look at.
    @exclusivity(unchecked) private var hasNews = false

    init(_ kind: FeedKind, in chunks: JournalChunks, limitBytes: Int, holds: HoldTable, archive: FeedArchive?) {
        outlet = archive.map { JournalOutlet($0, kind: kind) }
        self.kind = kind
        self.chunks = chunks
        settingBytes = limitBytes
        self.holds = holds
        replaceChunks(after: .start)
    }

    var isKeeping: Bool { tail != nil }
    var keptBytes: Int { sealedBytes + used }
    /// Every entry after this place is kept.
    var goneThrough: FeedPlace { chunks.oldest?.after ?? last }

    /// The place of the next entry with this slot and index. `nil` where a gap covers the slot.
    ///
    /// An event that is emitted after one of a later command takes that one's index, so places always rise ◆.
    @inline(__always)
    func nextPlace(slot: UInt64, index: UInt32) -> FeedPlace? {
        let first = FeedPlace(slot: slot, index: index, number: 0)
        if last < first { return first }
        return slot < last.slot || last.number == .max
            ? nil : FeedPlace(slot: slot, index: last.index, number: last.number &+ 1)
    }

    /// Readers see the entry after ``publish()``.
    @inline(__always)
    func append(_ entry: JournalEntry, _ value: UnsafeRawPointer?) {
        let footprint = entry.footprint
        if memory.count &- used >= footprint || extend(by: footprint) {
            let target = memory.baseAddress.unsafelyUnwrapped + used
            // A chunk is in no cache, and a store that misses holds up all later ones.
            for line in 6..<8 { trm_prefetch_write(target + 64 * line) }
            // The padding first: the value and the header overwrite the rest of that word.
            target.storeBytes(of: 0, toByteOffset: footprint &- 8, as: UInt64.self)
            target.storeBytes(of: entry, as: JournalEntry.self)
            if let value { (target + JournalEntry.headerBytes).copyMemory(from: value, byteCount: entry.length) }
            used &+= footprint
        }
        last = entry.place
    }
    /// Notes entries up to this place, while nothing is kept.
    @inline(__always)
    func pass(through place: FeedPlace) { if last < place { last = place } }

    func publish() {
        tail?.publish(filled: used)
        hasNews = true
    }
    @inline(__always) func endBurst() { burst.end() }
    func takeNews() -> Bool { exchange(&hasNews, with: false) }

    /// Begins a new chunk. Returns false while nothing is kept.
    @inline(never)
    private func extend(by footprint: Int) -> Bool {
        guard let full = tail else { return false }
        outlet?.noteUse()
        // A sixteenth of what is kept, so that little is kept beyond the limit.
        let bytes = min(max(max(limitBytes, sealedBytes) / 16, Self.leastChunkBytes), JournalChunks.bytesMaximum)
        let next = chunks.make(after: last, bytes: bytes, least: footprint)
        full.publish(filled: used)
        full.seal(last: last, next: next)
        sealedBytes += used
        burst.add(used, limitBytes: settingBytes)
        (tail, memory, used) = (next, next.memory, 0)
        trim()
        return true
    }

    private func trim() {
        while let oldest = chunks.oldest, oldest !== tail {
            let rest = keptBytes - oldest.filled
            if oldest.filled > 0, outlet?.isDone(with: oldest, leavingBytes: rest) != true {
                guard rest >= limitBytes, holds.letGo(of: kind, through: oldest.last, leavingBytes: rest) else { break }
                floor = oldest.last
            }
            outlet?.noteDropped(oldest)
            sealedBytes -= oldest.filled
            chunks.oldest = oldest.next?.takeUnretainedValue()
            chunks.drop(oldest)
        }
        outlet?.handOver(from: chunks.oldest, keptBytes: keptBytes, isAll: false)
    }

    // MARK: Files

    /// Drops the chunks that have reached a file.
    func collectStored() {
        let former = goneThrough
        trim()
        if goneThrough != former { tellNeeds() }
    }

    /// Starts to write all entries to the files.
    func handOverAll() {
        guard let outlet, outlet.isOpen else { return }
        outlet.noteUse()
        if used > 0 { _ = extend(by: 0) }
        tellNeeds()
        outlet.retryFailed()
        outlet.handOver(from: chunks.oldest, keptBytes: keptBytes, isAll: true)
    }

    private func tellNeeds() { outlet?.tell(needs(memoryAfter: goneThrough, bytes: keptBytes)) }
    private func needs(memoryAfter: FeedPlace, bytes: Int) -> FeedNeeds {
        FeedNeeds(
            limitBytes: limitBytes, holds: holds.all.filter { $0.kind == kind }, memoryAfter: memoryAfter,
            memoryBytes: bytes, floor: floor)
    }

    // MARK: Changes from outside

    /// The holds have changed.
    func review() {
        outlet?.noteUse()
        guard isKeeping == (limitBytes > 0 || holds.hasAny(of: kind)) else {
            floor = last
            return restart(after: last, isTrusted: true)
        }
        trim()
        tellNeeds()
    }

    /// Empties memory. The entries that are appended next follow `place` without a gap.
    ///
    /// - Parameter isTrusted: whether files keep the entries up to that place.
    func restart(after place: FeedPlace, isTrusted: Bool) {
        if isTrusted, keptBytes > 0, isKeeping == (limitBytes > 0 || holds.hasAny(of: kind)) { handOverAll() }
        floor = isTrusted ? min(floor, place) : .start
        // Before readers see the new chunk, so that they find the gap before it awaited ◆.
        outlet?.restart(after: place, isTrusted: isTrusted)
        outlet?.tell(needs(memoryAfter: place, bytes: 0))
        replaceChunks(after: place)
    }

    private func replaceChunks(after place: FeedPlace) {
        var former = chunks.oldest
        let fresh = limitBytes > 0 || holds.hasAny(of: kind) ? chunks.make(after: place, bytes: 0, least: 0) : nil
        chunks.oldest = fresh
        tail?.publish(filled: used)
        tail?.seal(last: last, next: nil)
        while let chunk = former {
            former = chunk.next?.takeUnretainedValue()
            chunks.drop(chunk)
        }
        (tail, memory) = (fresh, fresh?.memory ?? .init(start: nil, count: 0))
        (used, sealedBytes, last, hasNews) = (0, 0, place, true)
    }

    /// Pins all that is kept now, oldest first, for a snapshot.
    func pinAll() -> [(chunk: JournalChunk, bytes: Int)] {
        var (pinned, next) = ([(chunk: JournalChunk, bytes: Int)](), chunks.oldest)
        while let chunk = next, chunk.pin() {
            pinned.append((chunk, chunk.filled))
            next = chunk.next?.takeUnretainedValue()
        }
        return pinned
    }
    /// Once a second.
    func tidy() {
        if burst.passSecond() { trim() }
        chunks.reclaim()
        outlet?.retryFailed()
        tellNeeds()
    }
}
