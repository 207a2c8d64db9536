// Entries of a feed that pass from the client's thread to the consumer together.

/// All share one array of bytes, so an entry needs no allocation.
@usableFromInline struct FeedChunk: Sendable {
    /// Each value says where the entry's bytes are.
    @usableFromInline var entries: [FeedEntry<Range<Int>>] = []
    @usableFromInline var bytes: [UInt8] = []

    @inlinable init() {}

    var memoryBytes: Int { bytes.count + entries.count * MemoryLayout<FeedEntry<Range<Int>>>.stride }

    mutating func append(_ entry: FeedEntry<UnsafeRawBufferPointer>) {
        entries.append(Self.entry(entry, with: bytes.count..<bytes.count + entry.value.count))
        bytes.append(contentsOf: entry.value.assumingMemoryBound(to: UInt8.self))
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
