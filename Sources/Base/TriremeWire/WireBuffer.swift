import Glibc

/// Memory for encoded values. It grows as needed and is reused, so that encoding does not allocate.
public struct WireBuffer: ~Copyable {
    @usableFromInline var base: UnsafeMutableRawPointer
    @usableFromInline var count = 0
    @usableFromInline var capacity = Self.leastCapacity

    static var leastCapacity: Int { 512 }

    /// An empty buffer.
    public init() { base = malloc(capacity) }

    deinit { free(base) }

    /// The last value that was encoded. The pointer is valid until the buffer is changed or destroyed.
    @inlinable public var bytes: UnsafeRawBufferPointer { UnsafeRawBufferPointer(start: base, count: count) }

    /// The buffer stays alive while `body` runs, which the last use of ``bytes`` does not ensure.
    @inlinable borrowing func withBytes<Result, Failure>(_ body: (UnsafeRawBufferPointer) throws(Failure) -> Result)
        throws(Failure) -> Result
    {
        try body(bytes)
    }

    /// Adds `byteCount` bytes, which the caller then writes.
    @inlinable @inline(__always)
    mutating func extend(by byteCount: Int) -> UnsafeMutableRawPointer {
        if capacity &- count < byteCount { grow(by: byteCount) }
        defer { count &+= byteCount }
        return base + count
    }

    @inline(__always)
    mutating func append<Word: FixedWidthInteger & BitwiseCopyable>(_ word: Word) {
        extend(by: MemoryLayout<Word>.size).storeBytes(of: word, as: Word.self)
    }

    @inline(__always)
    mutating func append(_ start: UnsafeRawPointer?, count: Int) {
        if let start { copyBytes(count, from: start, to: extend(by: count)) }
    }

    /// Puts the pieces, which together are all bytes from `start` on, into the given order.
    mutating func arrange(_ pieces: ArraySlice<Range<Int>>, from start: Int) {
        let byteCount = count - start
        var next = extend(by: byteCount)
        for piece in pieces {
            copyBytes(piece.count, from: base + piece.lowerBound, to: next)
            next += piece.count
        }
        count -= byteCount
        (base + start).copyMemory(from: base + count, byteCount: byteCount)
    }

    /// `realloc` moves the pages of a large snapshot without copying them.
    @usableFromInline @inline(never)
    mutating func grow(by byteCount: Int) {
        capacity = max(count + byteCount, 2 * capacity)
        guard let larger = realloc(base, capacity) else {
            fatalError("there is no memory for \(capacity) encoded bytes")
        }
        base = larger
    }
}

// It owns its memory, and only a mutating call changes it.
extension WireBuffer: @unchecked Sendable {}
