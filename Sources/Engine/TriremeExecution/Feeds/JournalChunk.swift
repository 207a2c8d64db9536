// The memory of a journal. The reactor's thread writes it, and any thread reads it in place. Nobody takes a lock.
import Synchronization

/// All entries that follow a place, as far as they fit. Entries are added, and never change.
///
/// A reader pins a chunk before it looks at anything in it. The object lives as long as its ``JournalChunks``, so a stale reference is safe to
/// pin: that fails, or yields the chunk in its next use, which ``after`` describes just as well ◆.
final class JournalChunk: @unchecked Sendable {
    private static var isListed: UInt64 { 1 << 63 }
    /// ``isListed``, and the number of pins.
    private let state = Atomic<UInt64>(0)
    private let published = Atomic(0)
    private let sealed = Atomic(false)

    // These change only while the chunk is neither listed nor pinned.
    @exclusivity(unchecked) private(set) var memory = UnsafeMutableRawBufferPointer(start: nil, count: 0)
    /// No entry is between this place and the chunk's first one.
    @exclusivity(unchecked) private(set) var after = FeedPlace.start
    // These are valid once ``isSealed`` is true.
    @exclusivity(unchecked) private(set) var last = FeedPlace.start
    @exclusivity(unchecked) private(set) var next: Unmanaged<JournalChunk>?

    deinit { memory.deallocate() }

    // MARK: Readers

    /// Bytes of whole entries.
    var filled: Int { published.load(ordering: .acquiring) }
    /// No entry is added any more.
    var isSealed: Bool { sealed.load(ordering: .acquiring) }

    /// Keeps the chunk as it is until ``unpin()``. Fails if its journal has dropped it.
    func pin() -> Bool {
        var seen = state.load(ordering: .relaxed)
        while seen & Self.isListed != 0 {
            let (isDone, found) = state.compareExchange(expected: seen, desired: seen + 1, ordering: .acquiring)
            if isDone { return true }
            seen = found
        }
        return false
    }
    func unpin() { state.subtract(1, ordering: .releasing) }

    // MARK: The writer

    fileprivate var isFree: Bool { state.load(ordering: .acquiring) == 0 }

    fileprivate func resize(to bytes: Int) {
        memory.deallocate()
        memory = bytes == 0 ? .init(start: nil, count: 0) : .allocate(byteCount: bytes, alignment: 64)
    }
    fileprivate func list(after place: FeedPlace) {
        (after, next) = (place, nil)
        published.store(0, ordering: .relaxed)
        sealed.store(false, ordering: .relaxed)
        state.store(Self.isListed, ordering: .releasing)
    }
    fileprivate func unlist() { state.bitwiseAnd(~Self.isListed, ordering: .acquiringAndReleasing) }

    func publish(filled: Int) { published.store(filled, ordering: .releasing) }
    func seal(last: FeedPlace, next: JournalChunk?) {
        (self.last, self.next) = (last, next.map(Unmanaged.passUnretained))
        sealed.store(true, ordering: .releasing)
    }
}

/// Owns the chunks of one journal, and tells readers which is the oldest. Readers keep it alive.
final class JournalChunks: @unchecked Sendable {
    /// So many unused chunks keep their memory.
    private static var sparesMaximum: Int { 16 }
    static var bytesMaximum: Int { 256 << 10 }

    private let first = Atomic<Unmanaged<JournalChunk>?>(nil)
    private let withheld: Atomic<Bool> = Atomic(false)
    /// Whether readers wait, since the entries come from a replay that has not proved itself yet.
    var isWithheld: Bool {
        get { withheld.load(ordering: .acquiring) }
        set { withheld.store(newValue, ordering: .releasing) }
    }
    // The writer's own.
    private var all: [JournalChunk] = []
    /// Dropped, and perhaps still pinned.
    private var dropped: [JournalChunk] = []
    private var spares: [JournalChunk] = []
    private var withoutMemory: [JournalChunk] = []

    // MARK: Readers

    /// Pins the oldest chunk; `nil` while the journal keeps nothing.
    func pinOldest() -> JournalChunk? {
        while let reference = first.load(ordering: .acquiring) {
            let chunk = reference.takeUnretainedValue()
            guard chunk.pin() else { continue }
            if first.load(ordering: .acquiring)?.toOpaque() == reference.toOpaque() { return chunk }
            chunk.unpin()
        }
        return nil
    }

    // MARK: The writer

    /// Set it before the former one is dropped, so that a reader never spins.
    var oldest: JournalChunk? {
        get { first.load(ordering: .relaxed)?.takeUnretainedValue() }
        set { first.store(newValue.map(Unmanaged.passUnretained), ordering: .releasing) }
    }

    /// An empty chunk of about `bytes`, and of `least` at least.
    func make(after place: FeedPlace, bytes: Int, least: Int) -> JournalChunk {
        reclaim()
        if spares.isEmpty, withoutMemory.isEmpty {
            all.append(JournalChunk())
            withoutMemory.append(all[all.count - 1])
        }
        let chunk = spares.popLast() ?? withoutMemory.removeLast()
        let wanted = max(bytes, least)
        if !(max(least, wanted / 2)...2 * wanted).contains(chunk.memory.count) { chunk.resize(to: wanted) }
        chunk.list(after: place)
        return chunk
    }
    /// Takes a sealed chunk back.
    func drop(_ chunk: JournalChunk) {
        chunk.unlist()
        dropped.append(chunk)
    }
    /// Frees the dropped chunks that nobody reads any more.
    func reclaim() {
        dropped.removeAll { chunk in
            guard chunk.isFree else { return false }
            if spares.count < Self.sparesMaximum, chunk.memory.count <= Self.bytesMaximum {
                spares.append(chunk)
            } else {
                chunk.resize(to: 0)
                withoutMemory.append(chunk)
            }
            return true
        }
    }
}
