// Entries of a feed that pass from the client's thread to the consumer together.
import TriremeClientProtocol

/// All share one array of bytes, so an entry needs no allocation.
@usableFromInline struct FeedChunk: Sendable {
    /// Each value says where the entry's bytes are.
    @usableFromInline var entries: [FeedEntry<Range<Int>>] = []
    @usableFromInline var bytes: [UInt8] = []

    @inlinable init() {}

    /// It counts the two allocations too, since a chunk may have a single entry.
    var memoryBytes: Int {
        entries.isEmpty ? 0 : 128 + bytes.count + entries.count * MemoryLayout<FeedEntry<Range<Int>>>.stride
    }

    /// Each with bytes of its own.
    var separated: [FeedEntry<[UInt8]>] { entries.map { Self.entry($0, with: Array(bytes[$0.value])) } }

    @inlinable @inline(__always) static func entry<Value>(_ entry: FeedEntry<some Any>, with value: Value) -> FeedEntry<
        Value
    > {
        FeedEntry(
            position: entry.position, timestamp: entry.timestamp, session: entry.session, version: entry.version,
            value: value)
    }
}

/// Gathers the entries that come in a row, so that each costs no lock and no growing array. The client's thread.
struct FeedChunker: ~Copyable {
    private static var entriesMaximum: Int { 1_024 }

    private let entries: UnsafeMutableBufferPointer<FeedEntry<Range<Int>>> = .allocate(capacity: entriesMaximum)
    private let bytes: StreamBuffer = StreamBuffer()
    private var count: Int = 0

    deinit { entries.deallocate() }

    /// Returns whether there is room for more.
    @inline(__always) mutating func append(_ entry: FeedEntry<UnsafeRawBufferPointer>) -> Bool {
        entries.initializeElement(
            at: count, to: FeedChunk.entry(entry, with: bytes.count..<bytes.count + entry.value.count))
        bytes.append(entry.value)
        count += 1
        return count < Self.entriesMaximum && bytes.count < 64 << 10
    }

    /// `nil` without entries.
    mutating func take() -> FeedChunk? {
        guard count > 0 else { return nil }
        var chunk: FeedChunk = FeedChunk()
        (chunk.entries, chunk.bytes) = (Array(entries[..<exchange(&count, with: 0)]), Array(bytes.bytes))
        bytes.removeFirst(bytes.count)
        bytes.shrink(tolerated: 256 << 10)
        return chunk
    }
}
