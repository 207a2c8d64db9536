// Bytes that are written at one end and taken at the other.
import Glibc

/// Bytes that were taken stay in place until the next write, or ``shrink(tolerated:)``.
@usableFromInline package final class StreamBuffer {
    private static let leastCapacity: Int = 4_096
    /// A large block of `malloc` begins 16 bytes into a page, and TCP's bytes begin at a page. AMD's Zen 3 copies several times slower
    /// between two such addresses. So the bytes begin at the next cache line.
    private static let padding: Int = 48

    @exclusivity(unchecked) @usableFromInline var base: UnsafeMutableRawPointer =
        malloc(StreamBuffer.padding + StreamBuffer.leastCapacity) + StreamBuffer.padding
    @exclusivity(unchecked) @usableFromInline var capacity: Int = StreamBuffer.leastCapacity
    @exclusivity(unchecked) @usableFromInline var head: Int = 0
    @exclusivity(unchecked) @usableFromInline var tail: Int = 0

    package init() {}
    deinit { free(base - Self.padding) }

    @inlinable package var count: Int { tail &- head }
    @inlinable package var isEmpty: Bool { tail == head }
    @inlinable package var bytes: UnsafeRawBufferPointer { UnsafeRawBufferPointer(start: base + head, count: count) }

    /// Returns where so many bytes can be written. ``commit(_:)`` adds them.
    @inlinable @inline(__always) package func reserve(_ wanted: Int) -> UnsafeMutableRawPointer {
        if capacity &- tail < wanted { makeRoom(wanted) }
        return base + tail
    }
    @inlinable package func commit(_ written: Int) { tail &+= written }

    @inlinable @inline(__always) package func append(_ more: UnsafeRawBufferPointer) {
        guard let start = more.baseAddress else { return }
        reserve(more.count).copyMemory(from: start, byteCount: more.count)
        commit(more.count)
    }
    @inlinable @inline(__always) package func append<Word: FixedWidthInteger & BitwiseCopyable>(_ word: Word) {
        reserve(MemoryLayout<Word>.size).storeBytes(of: word.littleEndian, as: Word.self)
        commit(MemoryLayout<Word>.size)
    }
    /// Writes over four bytes, counted from the first that was not taken.
    package func replace(at offset: Int, with word: UInt32) {
        base.storeBytes(of: word.littleEndian, toByteOffset: head + offset, as: UInt32.self)
    }

    @inlinable package func removeFirst(_ taken: Int) {
        head &+= taken
        if head == tail { (head, tail) = (0, 0) }
    }

    /// Gives back the memory of a buffer that has grown beyond `tolerated`, and is almost empty.
    package func shrink(tolerated: Int = 0) {
        let needed = max(count, Self.leastCapacity)
        guard capacity > max(tolerated, Self.leastCapacity), count < capacity / 8,
            let smaller = malloc(Self.padding + needed)?.advanced(by: Self.padding)
        else { return }
        smaller.copyMemory(from: base + head, byteCount: count)
        free(base - Self.padding)
        (base, capacity, head, tail) = (smaller, needed, 0, count)
    }

    /// It moves the bytes only when at least as many were taken, so each one is moved once on average.
    @usableFromInline @inline(never) func makeRoom(_ wanted: Int) {
        if head >= count {
            base.copyMemory(from: base + head, byteCount: count)
            (head, tail) = (0, count)
        }
        guard capacity - tail < wanted else { return }
        capacity = max(tail + wanted, 2 * capacity)
        guard let larger = realloc(base - Self.padding, Self.padding + capacity) else {
            fatalError("there is no memory for \(capacity) bytes of a connection")
        }
        base = larger + Self.padding
    }
}
