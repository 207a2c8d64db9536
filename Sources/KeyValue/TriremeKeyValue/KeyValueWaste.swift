// Memory that nothing refers to any more, on its way back to the system: a little at a time, since a gigabyte at once takes long.

/// A store that was put away whole because it was emptied. A snapshot that was begun before may still walk through it.
final class FrozenStore {
    var table: KeyValueTable
    var arena: KeyValueArena
    private var deadlines: KeyValueDeadlines
    private var largeHashes: KeyValueLargeHashes
    init(
        _ table: consuming KeyValueTable, _ arena: consuming KeyValueArena, _ deadlines: consuming KeyValueDeadlines,
        _ largeHashes: KeyValueLargeHashes
    ) {
        self.largeHashes = largeHashes
        self.table = table
        self.arena = arena
        self.deadlines = deadlines
    }
    /// Gives a chunk, a shard or a piece back. Returns whether more is there.
    func release() -> Bool { arena.removeChunk() || table.removeShard() || deadlines.removePiece() }
    /// Hands its large hashes over.
    func takeLargeHashes() -> [KeyValueLargeHash] {
        defer { largeHashes = KeyValueLargeHashes() }
        return largeHashes.all
    }
}

/// Stores, large hashes and images that go. Nobody reads them.
struct KeyValueWaste: ~Copyable {
    private var stores: [FrozenStore] = []
    private var hashes: [KeyValueLargeHash] = []
    private var images = KeyValueImages()
    private(set) var isEmpty = true

    init() {}
    mutating func add(_ store: FrozenStore) {
        stores.append(store)
        hashes += store.takeLargeHashes()
        isEmpty = false
    }
    mutating func add(_ hash: KeyValueLargeHash) {
        hashes.append(hash)
        isEmpty = false
    }
    /// Frees about so many fields of large hashes.
    mutating func releaseFields(_ count: Int) {
        var left = count
        while left > 0, let hash = hashes.last {
            let fields = min(left, hash.count)
            if !hash.release(fields) { hashes.removeLast() }
            left -= max(fields, 1)
        }
    }
    /// Takes what is in `more`, which is empty afterwards.
    mutating func take(_ more: inout KeyValueImages) {
        guard more.count > 0 else { return }
        // What was still going from an earlier one goes at once: given up twice within a few batches.
        swap(&images, &more)
        more = KeyValueImages()
        isEmpty = false
    }
    /// Gives about two mebibytes back: some ten microseconds. Called with each batch while there is any.
    mutating func release() {
        releaseFields(512)
        for _ in 0..<8 where !images.removePiece() { break }
        while let store = stores.last {
            if store.release() { return }
            stores.removeLast()
        }
        if images.count == 0, hashes.isEmpty {
            images = KeyValueImages()
            isEmpty = true
        }
    }
}
