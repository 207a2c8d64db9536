// Where a state machine's events go: into one buffer that is reused from batch to batch.

/// Takes the events that a state machine emits. Every replica keeps them, and consumers read them from a position on.
///
/// A command emits through its reply: ``CommandBatch/Reply/emit(_:)-(RawSpan)``. A timer or the end of a session gets this writer.
///
/// Events must follow from the state and the commands alone, as the state does. Each costs one copy here, and one when the replica keeps it.
public struct EventWriter: ~Copyable {
    /// What an event belongs to. A batch's events are ordered by this, and then by partition.
    @usableFromInline package struct Cause: Comparable, BitwiseCopyable {
        @usableFromInline let rank: UInt32

        @inlinable init(rank: UInt32) { self.rank = rank }
        /// Timers, and sessions that have expired.
        package static var beforeBatch: Cause { Cause(rank: 0) }
        /// Sessions that were closed.
        package static var afterBatch: Cause { Cause(rank: .max) }
        /// The command with this index in its slot.
        @inlinable package static func command(_ index: UInt32) -> Cause { Cause(rank: index &+ 1) }

        /// The command's index in its slot; `nil` before and after the batch.
        package var index: UInt32? { self == .beforeBatch || self == .afterBatch ? nil : rank - 1 }
        @usableFromInline package static func < (a: Cause, b: Cause) -> Bool { a.rank < b.rank }
    }
    /// Each event has its cause and its length in front.
    @inlinable static var headerBytes: Int { 12 }

    @usableFromInline var base: UnsafeMutableRawPointer?
    @usableFromInline var capacity = 0
    @usableFromInline var end = 0
    /// Of the events that are emitted next.
    @usableFromInline package var cause = Cause.beforeBatch

    /// A writer without a replica, to test a state machine. It has no memory until its first event.
    public init() {}
    deinit { base?.deallocate() }

    /// Emits one event.
    @inlinable public mutating func emit(_ event: UnsafeRawBufferPointer) {
        let target = append(byteCount: event.count)
        if let source = event.baseAddress { target.copyMemory(from: source, byteCount: event.count) }
    }
    /// Adds an event, whose bytes the caller then writes. It may also overwrite `spareBytes` after them.
    @inlinable @inline(__always)
    package mutating func append(byteCount: Int, spareBytes: Int = 0) -> UnsafeMutableRawPointer {
        let footprint = Self.headerBytes + byteCount
        if capacity - end < footprint + spareBytes { grow(by: footprint + spareBytes) }
        let target = base.unsafelyUnwrapped + end
        target.storeBytes(of: cause, as: Cause.self)
        target.storeBytes(of: UInt64(truncatingIfNeeded: byteCount), toByteOffset: 4, as: UInt64.self)
        end += footprint
        return target + Self.headerBytes
    }
    /// Emits one event.
    @inlinable public mutating func emit(_ event: borrowing RawSpan) { event.withUnsafeBytes { emit($0) } }
    /// Emits one event.
    @inlinable public mutating func emit(_ event: [UInt8]) { event.withUnsafeBytes { emit($0) } }

    /// A copy of the events so far, for a state machine's tests.
    public var all: [[UInt8]] {
        var (events, offset) = ([[UInt8]](), 0)
        while let event = event(at: &offset) { events.append(Array(event.bytes)) }
        return events
    }

    @usableFromInline @inline(never)
    mutating func grow(by bytes: Int) {
        capacity = max(4_096, 2 * capacity, end + bytes)
        let larger = UnsafeMutableRawPointer.allocate(byteCount: capacity, alignment: 8)
        if let base { larger.copyMemory(from: base, byteCount: end) }
        base?.deallocate()
        base = larger
    }

    // MARK: The engine's side

    @inlinable package var isEmpty: Bool { end == 0 }

    /// The event at an offset, which then moves on to the next one. The first is at 0.
    @inlinable package func event(at offset: inout Int) -> (cause: Cause, bytes: UnsafeRawBufferPointer)? {
        guard offset < end, let start = base?.advanced(by: offset) else { return nil }
        let length = Int(start.loadUnaligned(fromByteOffset: 4, as: UInt64.self))
        offset += Self.headerBytes + length
        return (
            start.loadUnaligned(as: Cause.self), UnsafeRawBufferPointer(start: start + Self.headerBytes, count: length)
        )
    }
    /// Forgets the events, and gives a large buffer back.
    package mutating func removeAll() {
        end = 0
        guard capacity > 4 << 20 else { return }
        base?.deallocate()
        (base, capacity) = (nil, 0)
    }
}

extension ReplyWriter {
    /// Emits an event of command number `index`, for a state machine that loops by itself. Emit in the order of the commands.
    @inlinable public mutating func emit(_ event: borrowing RawSpan, of index: Int, in batch: borrowing CommandBatch) {
        events.cause = .command(batch.context(of: index).position.index)
        events.emit(event)
    }
    /// The command with this index in its slot has executed these commands, and was none itself.
    @usableFromInline package mutating func substitute(_ executed: [[UInt8]] = [], for index: UInt32) {
        substitutes.cause = .command(index)
        for command in executed.isEmpty ? [[]] : executed { substitutes.emit(command) }
    }
    /// Whether the feeds have to look at this writer.
    package var hasFeedEntries: Bool { !events.isEmpty || !substitutes.isEmpty }
    package mutating func removeFeedEntries() {
        events.removeAll()
        substitutes.removeAll()
    }
    /// Where a writer's events go. A stored property has the same address for as long as its writer has.
    @inlinable @inline(__always)
    package static func events(of writer: UnsafeMutablePointer<ReplyWriter>) -> UnsafeMutablePointer<EventWriter> {
        withUnsafeMutablePointer(to: &writer.pointee.events) { $0 }
    }
    /// A copy of the events that the batch's commands have emitted, for a state machine's tests.
    public var allEvents: [[UInt8]] { events.all }
}

extension CommandBatch.Reply {
    /// Emits an event of this command, at every replica. The replica drops events of a query.
    @inlinable public mutating func emit(_ event: UnsafeRawBufferPointer) {
        writer.pointee.events.cause = .command(origins.index(of: command))
        writer.pointee.events.emit(event)
    }
    /// Emits an event of this command, at every replica. The replica drops events of a query.
    @inlinable public mutating func emit(_ event: borrowing RawSpan) { event.withUnsafeBytes { emit($0) } }
    /// Emits an event of this command, at every replica. The replica drops events of a query.
    @inlinable public mutating func emit(_ event: [UInt8]) { event.withUnsafeBytes { emit($0) } }
}
