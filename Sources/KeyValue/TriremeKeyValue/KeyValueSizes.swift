// Bounds on the sizes of a store's values, by their keys' hashes. The thread that executes writes it, and the front end reads it.
import Glibc
import Synchronization

/// Counts the long values in each bucket by tier; each tier is four times the one before. Keys that share a bucket share its highest bound.
/// It is not replicated state, and a store of short values never touches its pages.
struct KeyValueSizes: @unchecked Sendable {
    /// The bound of tier 0, which is not counted.
    static var shortBytes: Int { 1_024 }
    private static var tiers: Int { 8 }
    private static var buckets: Int { 1 << 16 }
    private static var byteCount: Int { (buckets + 1) * tiers * 4 }

    /// Each bucket has its highest tier in place of the count of tier 0. The count of all long values follows the buckets.
    private let words: UnsafeMutablePointer<Atomic<UInt32>> = KeyValuePages.take(byteCount).bindMemory(
        to: Atomic<UInt32>.self, capacity: byteCount / 4)
    private var total: UnsafeMutablePointer<Atomic<UInt32>> { words + Self.buckets * Self.tiers }

    func deallocate() { KeyValuePages.giveBack(words, bytes: Self.byteCount) }

    var isEmpty: Bool { total.pointee.load(ordering: .relaxed) == 0 }

    /// At most 16 MiB, which is also the limit of a reply.
    func bound(_ hash: UInt64) -> Int { Self.shortBytes << (2 * Int(bucket(hash).pointee.load(ordering: .relaxed))) }

    /// A value has another size. 0 stands for none.
    @inline(__always)
    func change(_ hash: UInt64, from old: Int, to new: Int) {
        if max(old, new) > Self.shortBytes { move(bucket(hash), from: Self.tier(old), to: Self.tier(new)) }
    }

    func removeAll() {
        // Locked memory cannot be given back.
        guard !isEmpty, madvise(words, Self.byteCount, MADV_DONTNEED) != 0 else { return }
        for word in 0..<Self.byteCount / 4 { words[word].store(0, ordering: .relaxed) }
    }

    private func bucket(_ hash: UInt64) -> UnsafeMutablePointer<Atomic<UInt32>> {
        words + (Int(truncatingIfNeeded: hash >> 24) & (Self.buckets - 1)) * Self.tiers
    }

    private static func tier(_ bytes: Int) -> Int {
        min(tiers - 1, (Int.bitWidth - (max(0, bytes - 1) / shortBytes).leadingZeroBitCount + 1) / 2)
    }

    @inline(never)
    private func move(_ bucket: UnsafeMutablePointer<Atomic<UInt32>>, from old: Int, to new: Int) {
        guard old != new else { return }
        if new > 0 {
            bucket[new].wrappingAdd(1, ordering: .relaxed)
        } else {
            total.pointee.wrappingSubtract(1, ordering: .relaxed)
        }
        if old > 0 {
            bucket[old].wrappingSubtract(1, ordering: .relaxed)
        } else {
            total.pointee.wrappingAdd(1, ordering: .relaxed)
        }
        let highest = (1..<Self.tiers).last { bucket[$0].load(ordering: .relaxed) > 0 } ?? 0
        bucket.pointee.store(UInt32(highest), ordering: .relaxed)
    }
}
