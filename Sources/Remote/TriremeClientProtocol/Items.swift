/// The commands, queries or replies of one message, in memory that belongs to somebody else.
@usableFromInline package struct Items {
    @usableFromInline package var count: Int
    /// The length of every item; 0 where each one has its length before it, in four bytes.
    @usableFromInline package let each: Int
    @usableFromInline package var bytes: UnsafeRawBufferPointer

    package init(count: Int, each: Int, bytes: UnsafeRawBufferPointer) {
        (self.count, self.each, self.bytes) = (count, each, bytes)
    }

    @inlinable package var first: UnsafeRawBufferPointer {
        guard each == 0 else { return UnsafeRawBufferPointer(start: bytes.baseAddress, count: each) }
        let length = Int(bytes.loadUnaligned(as: UInt32.self).littleEndian)
        return UnsafeRawBufferPointer(start: bytes.baseAddress.unsafelyUnwrapped + 4, count: length)
    }

    /// So many of the first items at most. Of mixed lengths that is only one.
    package func prefix(_ most: Int) -> Items {
        let count = each == 0 ? 1 : min(count, most)
        return Items(
            count: count, each: each,
            bytes: UnsafeRawBufferPointer(rebasing: bytes.prefix(each == 0 ? 4 + first.count : count * each)))
    }

    @inlinable @inline(__always) package mutating func removeFirst() -> UnsafeRawBufferPointer {
        let item = first
        skip(each == 0 ? 4 &+ item.count : each, items: 1)
        return item
    }
    package mutating func removeFirst(_ removed: Int) {
        guard each == 0 else { return skip(removed * each, items: removed) }
        for _ in 0..<removed { _ = removeFirst() }
    }

    @inlinable @inline(__always) mutating func skip(_ skipped: Int, items: Int) {
        bytes = UnsafeRawBufferPointer(
            start: bytes.baseAddress.unsafelyUnwrapped + skipped, count: bytes.count &- skipped)
        count &-= items
    }
}
