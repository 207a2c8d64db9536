// Where replies are written: into one buffer that is reused from batch to batch.
import Glibc

/// Takes one reply for each command of a batch, in the order of the commands. Hand it to ``CommandBatch/forEach(replies:_:)``.
///
/// A state machine that loops by itself gives each reply whole (``write(_:)-(RawSpan)``) or piece by piece (``append(_:)-(RawSpan)`` …
/// ``finish()``). Replies find their commands by their count alone, so one that is skipped gives all later ones to the wrong clients:
///
/// - Commands at the end of a batch that got no reply get an empty one, so a service without replies calls nothing at all. Where a batch has
///   some replies and not all, the replica logs it, and the batch's commands fail.
/// - More replies than commands fail the batch's commands.
/// - A reply beyond `Configuration.maximumReplyBytes` fails its command. So does a long one while `Configuration.replyBudgetMebibytes` is spent.
///
/// Only the replica that the client talks to needs a reply. At the others ``isWanted`` is `false`, and every call returns at
/// once without storing anything. Ask ``isWanted`` before work that only the reply needs. A session's commands are the exception: every
/// replica keeps their replies for retries.
///
/// Cost: a few ns and one copy of the bytes for each reply. The buffer doubles until it fits a batch's replies, and is reused.
public struct ReplyWriter: ~Copyable, ReplyOutput {
    @usableFromInline var base: UnsafeMutableRawPointer
    @usableFromInline var capacity: Int
    /// A reply that ends after this offset needs a larger buffer, or a look at the budget.
    @usableFromInline var mark: Int
    /// Offset of the header of the reply under way; its room is always there.
    @usableFromInline var start = 0
    /// Offset after the last byte of the reply under way.
    @usableFromInline var end = 4
    /// Offset of the first reply of the batch under way.
    var batchStart = 0
    /// Replies that may still be finished in the batch under way.
    @usableFromInline var left = 0
    /// Commands of the batch under way.
    var count = 0
    /// Most bytes of the open reply that are stored; negative once that has outgrown ``maximumBytes``.
    @usableFromInline var limit: Int
    @usableFromInline let maximumBytes: Int
    /// Of this batch: replies beyond its commands, and whether one was too large, or found the budget spent.
    @usableFromInline var surplus = 0
    @usableFromInline var hasTooLarge = false
    @usableFromInline var hasDropped: Bool = false
    private let budget: ReplyBudget?
    private var chargedBytes: Int = 0
    private var excess: ReplyExcess = .keep
    /// The buffer never shrinks below this.
    private let leastCapacity: Int
    /// The most that it has held since the last ``trim()``.
    private var peakBytes = 0
    private static let largeBytes = 4 << 20
    /// The default of `Configuration.maximumReplyBytes`, for a state machine's tests. A replica passes its own limit.
    package static let defaultMaximumBytes = 1 << 30

    /// Whether this replica needs the replies of this batch. Differs between replicas: the state must not depend on it.
    public internal(set) var isWanted = false
    /// The earliest time that was given to ``expires(at:)``; `UInt64.max` for none.
    @usableFromInline package var expiresAt = UInt64.max
    /// What the batch's commands have emitted. Whoever takes the events removes them.
    @usableFromInline package var events = EventWriter()
    /// What the feed of commands gets in place of a command: nothing for an empty entry, and otherwise its entries.
    package var substitutes = EventWriter()
    /// Bytes of the reply that is not finished yet.
    package var openBytes: Int { end - start - 4 }

    /// A writer whose buffer has `capacity` bytes at first.
    package init(
        capacity: Int = 65_536, maximumBytes: Int = ReplyWriter.defaultMaximumBytes, budget: ReplyBudget? = nil
    ) {
        self.budget = budget
        self.capacity = max(capacity, 64)
        leastCapacity = self.capacity
        self.maximumBytes = maximumBytes
        limit = maximumBytes
        mark = min(self.capacity - 16, ReplyBudget.freeBytes)
        // No two writers share a cache line.
        base = aligned_alloc(4_096, (self.capacity + 4_095) & ~4_095)
    }

    deinit { free(base) }

    /// Completes the reply under way. Without any piece before it: an empty reply.
    @inlinable @inline(__always)
    public mutating func finish() {
        guard isWanted else { return }
        let length = end - start - 4
        guard left > 0, length <= limit else { return finishWrongly() }
        left -= 1
        // Zeros for the padding, which may reach into a word that nothing has written.
        base.storeBytes(of: 0, toByteOffset: end, as: UInt32.self)
        base.storeBytes(of: UInt32(truncatingIfNeeded: length).littleEndian, toByteOffset: start, as: UInt32.self)
        start += commandFootprint(length)
        end = start + 4
        if end > mark { passMark() }
    }

    @usableFromInline @inline(never)
    mutating func finishWrongly() {
        let isTooLarge = limit < 0 || openBytes > maximumBytes
        limit = maximumBytes
        guard left > 0 else {
            surplus += 1
            end = start + 4
            return
        }
        if isTooLarge { hasTooLarge = true } else if case .charge = excess { hasDropped = true }
        finish(as: isTooLarge ? .tooLarge : .dropped)
    }

    /// Between two replies.
    @usableFromInline @inline(never)
    mutating func passMark() {
        if capacity - end < 16 { resize(to: capacity * 2) }
        guard start > ReplyBudget.freeBytes else { return }
        switch excess {
        case .postpone:
            guard left > 0 else { return }
            excess = .keep
            while left > 0 { finish(as: .dropped) }
            isWanted = false
        case .charge(let shortBytes):
            if start - chargedBytes > ReplyBudget.freeBytes / 4 { budget?.set(&chargedBytes, toBytes: start) }
            if budget?.isSpent == true { limit = min(maximumBytes, shortBytes) }
        case .drop(let shortBytes): limit = min(maximumBytes, shortBytes)
        }
    }
    /// Says that an answer to a read changes at this agreed time without any command, as when a lease runs out.
    ///
    /// If that time has come, the replica has a slot decided, and asks again with that slot's time. Replies to commands ignore it.
    ///
    /// - Parameter timestamp: microseconds since 1970, later than the queries' ``CommandBatch/timestamp``.
    @inlinable public mutating func expires(at timestamp: UInt64) { expiresAt = min(expiresAt, timestamp) }

    /// Finishes the reply of a command that was executed and has none.
    @usableFromInline package mutating func finishAsMissing() { if isWanted, left > 0 { finish(as: .missing) } }

    /// The state machine answers no reads.
    mutating func refuseReads() { while isWanted, left > 0 { finish(as: .unreadable) } }

    /// The state machine refuses the next read alone.
    package mutating func refuseRead() { if isWanted, left > 0 { finish(as: .unreadable) } }

    /// Stores a fault in place of the open reply.
    @usableFromInline
    mutating func finish(as fault: ReplyFault) {
        left -= 1
        base.storeBytes(of: fault.rawValue.littleEndian, toByteOffset: start, as: UInt32.self)
        start += 4
        end = start + 4
        if end > mark { passMark() }
    }

    /// One whole reply.
    @inlinable @inline(__always)
    public mutating func write(_ bytes: borrowing RawSpan) {
        guard isWanted else { return }
        append(bytes)
        finish()
    }

    /// One whole reply.
    @inlinable @inline(__always)
    public mutating func write(_ bytes: UnsafeRawBufferPointer) {
        guard isWanted else { return }
        append(bytes)
        finish()
    }

    /// One whole reply.
    @inlinable @inline(__always)
    public mutating func write(_ text: StaticString) {
        guard isWanted else { return }
        append(text)
        finish()
    }

    /// One whole reply.
    @inlinable
    public mutating func write(_ bytes: [UInt8]) {
        append(bytes)
        finish()
    }

    /// One whole reply, as UTF-8.
    @inlinable @_disfavoredOverload
    public mutating func write(_ text: String) {
        append(text)
        finish()
    }

    /// Makes room for at least `bytes` more, and for the end of the open reply. False where that is too large already.
    @usableFromInline @inline(never)
    mutating func grow(by bytes: Int) -> Bool {
        guard limit >= 0, openBytes <= maximumBytes, bytes <= max(maximumBytes, 20) else {
            limit = -1
            return false
        }
        resize(to: max(capacity * 2, end + bytes + 64, min(peakBytes, Self.largeBytes) + 64))
        return true
    }
    @usableFromInline @inline(never)
    mutating func resize(to bytes: Int) {
        // The system moves a large buffer without copying it.
        guard let moved = realloc(base, bytes) else { fatalError("there is no memory for \(bytes) bytes of replies") }
        (base, capacity, mark) = (moved, bytes, min(bytes - 16, ReplyBudget.freeBytes))
    }
}

// MARK: Pieces of a reply

extension ReplyWriter {
    /// Adds bytes to the reply under way.
    @inlinable @inline(__always)
    public mutating func append(_ bytes: borrowing RawSpan) {
        guard isWanted else { return }
        bytes.withUnsafeBytes { append($0) }
    }

    /// Adds bytes to the reply under way.
    @inlinable @inline(__always)
    public mutating func append(_ bytes: UnsafeRawBufferPointer) {
        guard isWanted, let source = bytes.baseAddress else { return }
        if capacity - end < bytes.count + 16, !grow(by: bytes.count) { return }
        (base + end).copyMemory(from: source, byteCount: bytes.count)
        end += bytes.count
    }

    /// Adds text to the reply under way, as UTF-8.
    @inlinable @inline(__always)
    public mutating func append(_ text: StaticString) {
        append(UnsafeRawBufferPointer(start: text.utf8Start, count: text.utf8CodeUnitCount))
    }

    /// Adds an integer's little-endian bytes to the reply under way.
    @inlinable @inline(__always)
    public mutating func append<T: FixedWidthInteger & BitwiseCopyable>(_ value: T) {
        guard isWanted else { return }
        if capacity - end < MemoryLayout<T>.size + 16, !grow(by: MemoryLayout<T>.size) { return }
        base.storeBytes(of: value.littleEndian, toByteOffset: end, as: T.self)
        end += MemoryLayout<T>.size
    }

    /// Adds an integer in decimal digits to the reply under way.
    public mutating func append(decimal value: Int64) {
        guard isWanted else { return }
        if capacity - end < 20 + 16, !grow(by: 20) { return }
        var digits = InlineArray<20, UInt8>(repeating: 0)
        var first = 20
        var rest = value.magnitude
        repeat {
            first -= 1
            digits[first] = UInt8(truncatingIfNeeded: 48 + rest % 10)
            rest /= 10
        } while rest > 0
        if value < 0 {
            first -= 1
            digits[first] = 45
        }
        for index in first..<20 {
            base.storeBytes(of: digits[index], toByteOffset: end, as: UInt8.self)
            end += 1
        }
    }
}

// MARK: Tests of a state machine

extension ReplyWriter {
    /// A writer for the replies to `batch`, to test a state machine without a cluster. As in a replica, somebody waits for them only where
    /// the batch is that replica's own (``CommandBatch/isOwn``).
    public init(for batch: borrowing CommandBatch) {
        self.init(capacity: 4_096)
        beginBatch(count: batch.count, isWanted: batch.isOwn)
    }

    /// What the clients of this batch get, one reply for each command: empty ones where none was written. Nothing where nobody waits,
    /// or where there were more replies than commands.
    public var all: [[UInt8]] {
        guard isWanted, surplus == 0 else { return [] }
        return withBytes { bytes in
            var replies = Replies(UnsafeRawBufferPointer(rebasing: bytes[batchStart...]))
            return (0..<count).map { _ in Array(replies.next()) }
        }
    }
}

// MARK: The engine's side

extension ReplyWriter {
    /// Opens the replies of a batch of `count` commands, after those that the buffer still holds.
    package mutating func beginBatch(count: Int, isWanted: Bool, excess: ReplyExcess = .keep) {
        self.excess = excess
        self.isWanted = isWanted
        left = count
        self.count = count
        batchStart = start
        end = start + 4
        (limit, surplus, hasTooLarge, hasDropped) = (maximumBytes, 0, false, false)
        if end > mark, isWanted { passMark() }
    }

    /// After the state machine has returned: whether ``checkClosely(isStrict:report:)`` may find anything.
    @inlinable @inline(__always)
    package var mayHaveMistakes: Bool { isWanted && (left > 0 || surplus > 0 || hasTooLarge || hasDropped) }

    /// Reports each mistake, and fails the batch's commands where their replies may be mixed up.
    ///
    /// - Parameter isStrict: too few replies fail the commands, too.
    package mutating func checkClosely(isStrict: Bool, report: (ReplyMistake) -> Void) {
        let isShort = left > 0 && (left < count || openBytes > 0 || limit < 0)
        if hasTooLarge { report(.tooLarge(limitBytes: maximumBytes)) }
        if hasDropped, let budget { report(.overBudget(bytes: budget.bytes)) }
        if surplus > 0 { report(.tooMany(replies: count + surplus, commands: count)) }
        if isShort { report(.tooFew(replies: count - left, commands: count)) }
        guard surplus > 0 || isShort && isStrict else { return }
        (start, left) = (batchStart, count)
        while left > 0 { finish(as: .miscounted) }
    }

    /// Closes the batch and returns where its replies lie in ``withBytes(_:)``, to be read with ``Replies``. Empty replies at
    /// the end of the batch are not stored: of a service without replies the range is empty.
    package mutating func endBatch() -> Range<Int> {
        end = start + 4
        isWanted = false
        return batchStart..<start
    }

    /// Stores an empty reply for each command of the batch that got none.
    package mutating func finishAll() {
        guard isWanted else { return }
        // What was begun and not finished is no reply.
        (end, limit) = (start + 4, maximumBytes)
        let bytes = 4 * exchange(&left, with: 0)
        if capacity - end < bytes + 16 { resize(to: 2 * capacity + bytes) }
        (base + start).initializeMemory(as: UInt8.self, repeating: 0, count: bytes)
        (start, end) = (start + bytes, end + bytes)
    }

    /// Gives a finished reply, which begins at an offset, to another writer as its next one. Returns the bytes that it takes.
    @inlinable
    package mutating func copyReply(at offset: Int, to other: inout ReplyWriter) -> Int {
        let length = Int(UInt32(littleEndian: base.loadUnaligned(fromByteOffset: offset, as: UInt32.self)))
        if length > maximumBytes, let fault = ReplyFault(rawValue: UInt32(length)) {
            other.finish(as: fault)
            return 4
        }
        other.write(UnsafeRawBufferPointer(start: base + offset + 4, count: length))
        return commandFootprint(length)
    }

    /// Call it before the replies are copied to a place that charges the budget itself.
    package mutating func handOver() { if chargedBytes > 0 { budget?.set(&chargedBytes, toBytes: 0) } }

    /// Forgets the replies.
    ///
    /// - Parameter freesLarge: gives a large buffer back at once, for a writer that is one of hundreds.
    package mutating func removeAll(freesLarge: Bool = false) {
        handOver()
        peakBytes = max(peakBytes, start)
        expiresAt = .max
        start = 0
        end = 4
        if capacity > (freesLarge ? 1 : 16) * Self.largeBytes { resize(to: leastCapacity) }
    }

    /// Frees the memory of an empty writer that has needed little of it since the last call.
    package mutating func trim() {
        if capacity > leastCapacity, peakBytes < capacity / 8 { resize(to: max(leastCapacity, 2 * peakBytes)) }
        peakBytes = 0
    }
    package var capacityBytes: Int { capacity }

    /// Bytes of all finished replies, headers and padding included.
    @inlinable package var byteCount: Int { start }

    /// The finished replies. Valid during `body`.
    @inlinable
    package func withBytes<R, E>(_ body: (UnsafeRawBufferPointer) throws(E) -> R) throws(E) -> R {
        try body(UnsafeRawBufferPointer(start: base, count: start))
    }
}

/// One pass over the replies of one batch. A view: the bytes must outlive it.
package struct Replies {
    let bytes: UnsafeRawBufferPointer
    var offset = 0

    package init(_ bytes: UnsafeRawBufferPointer) { self.bytes = bytes }

    /// How many replies precede the first one that was dropped; `nil` if none was.
    package var countBeforeDropped: Int? {
        var (rest, count) = (self, 0)
        while rest.offset < bytes.count {
            if bytes.loadUnaligned(fromByteOffset: rest.offset, as: UInt32.self)
                == ReplyFault.dropped.rawValue.littleEndian
            {
                return count
            }
            _ = rest.next()
            count += 1
        }
        return nil
    }

    /// The next command's reply; empty for commands after the last reply that was written, and for a ``ReplyFault``.
    package mutating func next() -> UnsafeRawBufferPointer {
        guard offset < bytes.count else { return UnsafeRawBufferPointer(start: nil, count: 0) }
        let length = Int(UInt32(littleEndian: bytes.loadUnaligned(fromByteOffset: offset, as: UInt32.self)))
        guard ReplyFault(rawValue: UInt32(length)) == nil else {
            offset += 4
            return UnsafeRawBufferPointer(start: nil, count: 0)
        }
        defer { offset += commandFootprint(length) }
        return UnsafeRawBufferPointer(rebasing: bytes[offset + 4..<offset + 4 + length])
    }
}
