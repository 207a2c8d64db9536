// One bit for each range in which a command may meet a lock or a move. The thread that executes.
import TriremeConfiguration

/// Nearly all commands are for other ranges, and need no further look.
@usableFromInline package final class ObstructedRanges {
    private static var wordCount: Int { KeyRange.count / 64 }

    @usableFromInline let words: UnsafeMutablePointer<UInt64> = .allocate(capacity: wordCount)
    /// The ranges that are moving or gone.
    private var gated: [UInt64] = Array(repeating: 0, count: wordCount)

    init() { words.initialize(repeating: 0, count: Self.wordCount) }
    deinit { words.deallocate() }

    @inlinable package func contains(_ range: Int) -> Bool { words[range &>> 6] &>> (range & 63) & 1 != 0 }

    /// It counts from the next ``removeLocks()`` on.
    func setGates(of table: borrowing RangeTable) {
        gated = Array(repeating: 0, count: Self.wordCount)
        guard !table.isAllOpen else { return }
        for range in 0..<KeyRange.count where table[range] != .open { gated[range / 64] |= 1 << (range % 64) }
    }
    func removeLocks() { words.update(from: gated, count: Self.wordCount) }
    func add(locks: some Sequence<UInt64>) {
        for lock in locks { words[KeyRange.of(lock: lock) / 64] |= 1 << (lock % 64) }
    }
}
