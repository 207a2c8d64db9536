// Asking for what was lost: batches, proposals, decided entries (PROTOCOL §3.4, §8).

/// "Send me batches `first … last` of this lane and generation again."
public struct BatchRequest: Equatable, Sendable {
    public var lane: ReplicaID
    public var generation: Generation
    public var first: UInt64
    public var last: UInt64
    public init(lane: ReplicaID, generation: Generation, first: UInt64, last: UInt64) {
        self.lane = lane
        self.generation = generation
        self.first = first
        self.last = last
    }
    public func encode(into w: inout WireWriter) {
        w.put(lane.rawValue)
        w.put(generation.rawValue)
        w.put(first)
        w.put(last)
    }
    public static func decode(_ bytes: UnsafeRawBufferPointer) -> BatchRequest? {
        var r = WireReader(bytes)
        let request = BatchRequest(
            lane: r.takeReplica(), generation: Generation(rawValue: r.take()), first: r.take(),
            last: r.take())
        return r.isComplete && request.first > 0 && request.first <= request.last ? request : nil
    }
}

/// "Send me what you have of the slots `first … last`": decided entries; and, where you are the sequencer, your proposals.
public struct EntryRequest: Equatable, Sendable {
    public var first: UInt64
    public var last: UInt64
    public init(first: UInt64, last: UInt64) {
        self.first = first
        self.last = last
    }
    public func encode(into w: inout WireWriter) {
        w.put(first)
        w.put(last)
    }
    public static func decode(_ bytes: UnsafeRawBufferPointer) -> EntryRequest? {
        var r = WireReader(bytes)
        let request = EntryRequest(first: r.take(), last: r.take())
        return r.isComplete && request.first > 0 && request.first <= request.last ? request : nil
    }
}

/// Decided entries of `count` consecutive slots from `first` on; the entries follow.
public struct EntriesHeader: Equatable, Sendable {
    public var first: UInt64
    public var count: UInt8
    public init(first: UInt64, count: UInt8) {
        self.first = first
        self.count = count
    }
    /// Bytes that a datagram has for the entries.
    public static var room: Int { Limits.controlBodyBytes - 9 }
    public func encode(into w: inout WireWriter) {
        w.put(first)
        w.put(count)
    }
    public static func decode(_ r: inout WireReader) -> EntriesHeader? {
        let header = EntriesHeader(first: r.take(), count: r.take())
        return !r.failed && header.first > 0 && header.first <= .max - UInt64(header.count) ? header : nil
    }
}
