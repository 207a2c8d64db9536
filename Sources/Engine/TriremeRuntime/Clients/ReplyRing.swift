// Replies on their way from the thread that executes to one client thread: bytes in a bounded ring.
import CTrireme
import TriremeStateMachine

/// One producer, one consumer. An entry is a u32 length and the bytes, padded to four; entries never wrap: where one
/// does not fit before the end, a marker sends the consumer to the start.
///
/// Of a reply that takes more than half of the ring only the address lies in it, since there may never be so much room in one
/// piece. So a reply may have any length.
///
/// A port's commands are numbered from 0 in the order of submission, and its reads from ``firstReadNumber``. An entry answers the one after
/// the one that was answered last, unless a `jump` before it names another. So outcomes may come in any order.
@usableFromInline struct ReplyRing {
    @inlinable static var firstReadNumber: UInt64 { 1 << 63 }
    // These stand instead of a length, as do the values of `ReplyFault`, which are between `empty` and `position` and stand alone.
    /// So many empty replies in a row: their number follows.
    static let empty: UInt32 = .max - 31
    /// The ``OrderPosition`` of the command that the next entry answers follows: a retry has that of its first copy.
    static let position: UInt32 = .max - 4
    /// The reply's address and footprint follow.
    fileprivate static let large: UInt32 = .max - 3
    /// The number and the ``OrderPosition`` of the command that the next entry answers follow.
    fileprivate static let jump: UInt32 = .max - 2
    /// So many commands in a row have no reply: their count and their ``CommandOutcome`` follow.
    fileprivate static let failed: UInt32 = .max - 1
    fileprivate static let wrap: UInt32 = .max
    fileprivate static let largeFootprint = 20
    fileprivate static let jumpFootprint = 24
    fileprivate static let positionFootprint = 16
    fileprivate static var failedFootprint: Int { 8 + MemoryLayout<CommandOutcome>.stride }

    static func footprint(_ length: UInt32) -> Int {
        if length < empty { return (Int(length) + 7) & ~3 }
        return switch length {
        case empty: 8
        case failed: failedFootprint
        case jump: jumpFootprint
        case position: positionFootprint
        default: 4
        }
    }

    /// Lends the entry that says which command is answered next.
    static func withJump(
        to number: UInt64, at place: OrderPosition, _ body: (UnsafeRawPointer, _ footprint: Int) -> Void
    ) {
        withUnsafeBytes(of: (jump, place.index, number, place.slot)) { body($0.baseAddress!, jumpFootprint) }
    }
    static func withPosition(_ place: OrderPosition, _ body: (UnsafeRawBufferPointer) -> Void) {
        withUnsafeBytes(of: (position, place.index, place.slot), body)
    }
    /// Lends the entry for commands without a reply. The ring never leaves the process, so the outcome is stored as it is.
    static func withFailure(_ outcome: CommandOutcome, count: Int, _ body: (UnsafeRawPointer, _ footprint: Int) -> Void)
    {
        precondition(outcome.reply == nil, "a reply's memory does not outlive its call")
        withUnsafeTemporaryAllocation(of: (UInt32, UInt32, CommandOutcome).self, capacity: 1) {
            $0.initializeElement(at: 0, to: (failed, UInt32(count), outcome))
            body($0.baseAddress!, failedFootprint)
        }
    }

    /// Words that the two sides write, 128 bytes apart: tail, bytes of large replies, and the end of what is written (producer); head, bytes
    /// of large replies that are read, and the number and place of the command that the entry at the head answers (consumer).
    private let words: UnsafeMutablePointer<UInt64>
    fileprivate let base: UnsafeMutableRawPointer
    fileprivate let capacity: UInt64

    /// - Parameter capacity: bytes, a power of two, 64 at least.
    init(capacity: Int, prefaults: Bool) {
        precondition(capacity.nonzeroBitCount == 1 && capacity >= 64)
        self.capacity = UInt64(capacity)
        let memory = UnsafeMutableRawPointer.allocate(byteCount: 256 + capacity, alignment: 128)
        memory.initializeMemory(as: UInt8.self, repeating: 0, count: 256 + (prefaults ? capacity : 0))
        words = memory.assumingMemoryBound(to: UInt64.self)
        base = memory + 256
    }
    func deallocate() {
        // Large replies that nobody has taken lie elsewhere.
        var reader = read(limit: .max)
        while reader.next() != nil {}
        _ = reader.finish()
        UnsafeMutableRawPointer(words).deallocate()
    }
    private var tail: UnsafeMutablePointer<UInt64> { words }
    private var largeBytes: UnsafeMutablePointer<UInt64> { words + 1 }
    private var written: UnsafeMutablePointer<UInt64> { words + 2 }
    fileprivate var head: UnsafeMutablePointer<UInt64> { words + 16 }
    fileprivate var largeBytesRead: UnsafeMutablePointer<UInt64> { words + 17 }
    fileprivate var headNumber: UnsafeMutablePointer<UInt64> { words + 18 }
    fileprivate var headSlot: UnsafeMutablePointer<UInt64> { words + 19 }
    fileprivate var headIndexOffset: UnsafeMutablePointer<UInt64> { words + 20 }
    /// Consumer: a slot that this replica has begun to execute, as the last outcome has shown.
    var shownSlot: UInt64 { headSlot.pointee }

    /// Producer: copies one entry in. False when it does not fit now.
    func push(_ entry: UnsafeRawPointer, footprint: Int) -> Bool {
        guard UInt64(footprint) <= capacity / 2 else { return pushLarge(entry, footprint: footprint) }
        var position = written.pointee
        let used = position - trm_load_acquire_u64(head)
        let offset = position & (capacity - 1)
        let toEnd = capacity - offset
        let needed = UInt64(footprint) <= toEnd ? UInt64(footprint) : toEnd + UInt64(footprint)
        guard used + needed <= capacity else { return false }
        if UInt64(footprint) > toEnd {
            base.storeBytes(of: Self.wrap, toByteOffset: Int(offset), as: UInt32.self)
            position += toEnd
        }
        (base + Int(position & (capacity - 1))).copyMemory(from: entry, byteCount: footprint)
        written.pointee = position + UInt64(footprint)
        // A jump or a position is published with the entry after it, so a ring that is not empty always has an outcome.
        let mark = entry.loadUnaligned(as: UInt32.self)
        if mark != Self.jump, mark != Self.position || footprint > Self.positionFootprint {
            trm_store_release_u64(tail, written.pointee)
        }
        return true
    }

    /// Producer: copies entries in that lie one after another. False when they do not fit in one piece now.
    func push(all entries: UnsafeRawBufferPointer) -> Bool {
        entries.isEmpty
            || UInt64(entries.count) <= capacity / 2 && push(entries.baseAddress!, footprint: entries.count)
    }

    /// One large reply at a time, or as many as have the ring's length together: that is what waits here at most.
    private func pushLarge(_ entry: UnsafeRawPointer, footprint: Int) -> Bool {
        let unread = largeBytes.pointee - trm_load_acquire_u64(largeBytesRead)
        guard unread == 0 || unread + UInt64(footprint) <= capacity else { return false }
        let copy = UnsafeMutableRawPointer.allocate(byteCount: footprint, alignment: 8)
        copy.copyMemory(from: entry, byteCount: footprint)
        var reference = InlineArray<5, UInt32>(repeating: Self.large)
        let isPushed = withUnsafeMutableBytes(of: &reference) {
            $0.storeBytes(of: UInt(bitPattern: copy), toByteOffset: 4, as: UInt.self)
            $0.storeBytes(of: UInt64(footprint), toByteOffset: 12, as: UInt64.self)
            return push($0.baseAddress!, footprint: Self.largeFootprint)
        }
        if isPushed { largeBytes.pointee += UInt64(footprint) } else { copy.deallocate() }
        return isPushed
    }

    /// Consumer: bytes of all entries that it has taken.
    var takenBytes: UInt64 { head.pointee &+ largeBytesRead.pointee }

    /// Producer: bytes of all entries so far.
    var publishedBytes: UInt64 { tail.pointee }
    /// Consumer: whether there is no entry.
    var isEmpty: Bool { head.pointee == trm_load_acquire_u64(tail) }

    /// Consumer: takes the outcomes of up to `limit` commands. Call ``ReplyReader/finish()`` after the last one.
    func read(limit: Int) -> ReplyReader {
        ReplyReader(ring: self, position: head.pointee, end: trm_load_acquire_u64(tail), limit: limit)
    }
}

/// Commands with consecutive numbers that have the same outcome.
public struct OutcomeRun {
    public let first: UInt64
    public let count: Int
    public let outcome: CommandOutcome
}

/// Takes outcomes out of a ``ReplyRing``, oldest first. A loop over it costs less than a closure for each of them.
public struct ReplyReader {
    fileprivate let ring: ReplyRing
    fileprivate var position: UInt64
    fileprivate let end: UInt64
    /// The command that the next entry answers.
    fileprivate var number: UInt64
    /// Its slot, and what a number lacks to be an index in that.
    @usableFromInline var slot: UInt64
    @usableFromInline var indexOffset: UInt64
    /// Outcomes that it may still hand out.
    fileprivate var left: Int
    fileprivate var count = 0
    /// The large reply that was handed out last, and its footprint.
    fileprivate var large: (UnsafeMutableRawPointer, UInt64)?
    /// Whether this reader has handed out reads that were refused because the state machine is stuck.
    private(set) var tookStuckReads: Bool = false

    fileprivate init(ring: ReplyRing, position: UInt64, end: UInt64, limit: Int) {
        self.ring = ring
        self.position = position
        self.end = end
        number = ring.headNumber.pointee
        slot = ring.headSlot.pointee
        indexOffset = ring.headIndexOffset.pointee
        left = limit
    }

    /// The place of a command of the last run, if that was executed. The reads of a run share one place.
    @inlinable public func place(of number: UInt64) -> OrderPosition {
        let step = number < ReplyRing.firstReadNumber ? number : 0
        return OrderPosition(slot: slot, index: UInt32(clamping: step &+ indexOffset))
    }

    /// A reply's memory is valid until the next call.
    public mutating func next() -> OutcomeRun? {
        if large != nil { releaseLarge() }
        guard left > 0, position < end else { return nil }
        var entry = ring.base + Int(position & (ring.capacity - 1))
        var length = entry.load(as: UInt32.self)
        if length == ReplyRing.wrap {
            position += ring.capacity - position & (ring.capacity - 1)
            guard position < end else { return nil }
            entry = ring.base
            length = entry.load(as: UInt32.self)
        }
        if length < ReplyRing.empty {
            position += UInt64(ReplyRing.footprint(length))
            return take(.executed(UnsafeRawBufferPointer(start: entry + 4, count: Int(length))))
        }
        if length == ReplyRing.empty {
            return takeRun(entry, footprint: 8, .executed(UnsafeRawBufferPointer(start: entry, count: 0)))
        }
        return takeRare(entry, mark: length)
    }
    /// Also takes the replies that follow the last one in memory and have its length. Returns how many.
    @usableFromInline mutating func takeMore(like reply: UnsafeRawBufferPointer) -> Int {
        let (offset, footprint) = (position & (ring.capacity - 1), ReplyRing.footprint(UInt32(reply.count)))
        let first = ring.base + Int(offset)
        guard position < end, UnsafeRawPointer(first + 4 - footprint) == reply.baseAddress else { return 0 }
        let most = min(left * footprint, Int(min(end - position, ring.capacity - offset)))
        var (bytes, more) = (0, 0)
        while bytes < most, first.load(fromByteOffset: bytes, as: UInt32.self) == reply.count {
            (bytes, more) = (bytes &+ footprint, more &+ 1)
        }
        position += UInt64(bytes)
        return take(.executed(reply), more).count
    }

    private mutating func take(_ outcome: CommandOutcome, _ taken: Int = 1) -> OutcomeRun {
        defer { number &+= UInt64(truncatingIfNeeded: taken) }
        left -= taken
        count += taken
        return OutcomeRun(first: number, count: taken, outcome: outcome)
    }

    private mutating func takeRun(
        _ entry: UnsafeMutableRawPointer, footprint: Int, _ outcome: CommandOutcome
    ) -> OutcomeRun {
        let stored = Int(entry.load(fromByteOffset: 4, as: UInt32.self))
        let taken = min(stored, left)
        // The rest stays for the next call: what is not read yet is the consumer's.
        entry.storeBytes(of: UInt32(stored - taken), toByteOffset: 4, as: UInt32.self)
        if taken == stored { position += UInt64(footprint) }
        return take(outcome, taken)
    }

    @inline(never) private mutating func takeRare(_ entry: UnsafeMutableRawPointer, mark: UInt32) -> OutcomeRun? {
        switch mark {
        case ReplyRing.large: return takeLarge(entry)
        case ReplyRing.failed:
            let outcome = entry.loadUnaligned(fromByteOffset: 8, as: CommandOutcome.self)
            if case .refused(.unread(.stuck)) = outcome { tookStuckReads = true }
            return takeRun(entry, footprint: ReplyRing.failedFootprint, outcome)
        case ReplyRing.jump:
            number = entry.loadUnaligned(fromByteOffset: 8, as: UInt64.self)
            slot = entry.loadUnaligned(fromByteOffset: 16, as: UInt64.self)
            indexOffset = UInt64(entry.load(fromByteOffset: 4, as: UInt32.self))
            if number < ReplyRing.firstReadNumber { indexOffset &-= number }
            position += UInt64(ReplyRing.jumpFootprint)
            return next()
        case ReplyRing.position:
            slot = entry.loadUnaligned(fromByteOffset: 8, as: UInt64.self)
            indexOffset = UInt64(entry.load(fromByteOffset: 4, as: UInt32.self)) &- number
            position += UInt64(ReplyRing.positionFootprint)
            return next()
        default:
            guard let fault = ReplyFault(rawValue: mark) else { preconditionFailure("an entry of no known kind") }
            position += 4
            return take(
                fault == .dropped && number >= ReplyRing.firstReadNumber ? .refused(.overloaded) : CommandOutcome(fault)
            )
        }
    }

    private mutating func takeLarge(_ entry: UnsafeMutableRawPointer) -> OutcomeRun {
        let address = entry.loadUnaligned(fromByteOffset: 4, as: UInt.self)
        guard let reply = UnsafeMutableRawPointer(bitPattern: address) else {
            preconditionFailure("a reply of nowhere")
        }
        large = (reply, entry.loadUnaligned(fromByteOffset: 12, as: UInt64.self))
        position += UInt64(ReplyRing.largeFootprint)
        return take(.executed(UnsafeRawBufferPointer(start: reply + 4, count: Int(reply.load(as: UInt32.self)))))
    }
    private mutating func releaseLarge() {
        guard let (reply, footprint) = large.take() else { return }
        reply.deallocate()
        trm_store_release_u64(ring.largeBytesRead, ring.largeBytesRead.pointee + footprint)
    }

    /// Makes room for others. Returns how many outcomes were taken.
    mutating func finish() -> Int {
        releaseLarge()
        ring.headNumber.pointee = number
        ring.headSlot.pointee = slot
        ring.headIndexOffset.pointee = indexOffset
        trm_store_release_u64(ring.head, position)
        return count
    }
}
