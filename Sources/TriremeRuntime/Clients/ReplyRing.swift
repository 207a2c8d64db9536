// Replies on their way from the thread that executes to one client thread: bytes in a bounded ring.
import CTrireme

/// What became of a command. The reply is valid during the call that hands it out.
public enum CommandResult {
    case executed(UnsafeRawBufferPointer)
    /// It was executed or not: nobody here knows.
    case unknown
    /// It was not executed and will not be: the log has no room, since the disk is full.
    case refused
    /// It was not executed and will not be: something that comes before it is lost.
    case damaged
    /// It was not executed and will not be: nothing is decided at present.
    case standstill
    /// It was executed, and the state machine's reply is of no use.
    case faulty(ReplyFault)

    public var reply: UnsafeRawBufferPointer? { if case .executed(let reply) = self { reply } else { nil } }
}

/// Why an executed command has no reply. In a batch's replies, the raw value stands in place of that reply's length.
public enum ReplyFault: UInt32, Sendable {
    /// The state machine wrote more or fewer replies than the batch has commands.
    case miscounted = 0xFFFF_FFF9
    case tooLarge = 0xFFFF_FFF8
}

/// One producer, one consumer. An entry is a u32 length and the bytes, padded to four; entries never wrap: where one
/// does not fit before the end, a marker sends the consumer to the start.
///
/// Of a reply that takes more than half of the ring only the address lies in it, since there may never be so much room in one
/// piece. So a reply may have any length.
struct ReplyRing {
    // Instead of a length. The first four stand alone; where a large reply lies and its footprint follow `large`.
    static let unknown: UInt32 = .max - 1
    static let refused: UInt32 = .max - 2
    static let damaged: UInt32 = .max - 3
    static let standstill: UInt32 = .max - 4
    fileprivate static let large: UInt32 = .max - 5
    /// So many empty replies in a row: their number follows. The values of ``ReplyFault`` are just above it, and stand alone.
    static let empty: UInt32 = .max - 8
    fileprivate static let wrap: UInt32 = .max
    fileprivate static let largeFootprint = 20

    static func footprint(_ length: UInt32) -> Int {
        length < empty ? (Int(length) + 7) & ~3 : length == empty ? 8 : 4
    }

    /// Words that the two sides write, 128 bytes apart: tail and bytes of large replies (producer), head and bytes of large replies
    /// that are read (consumer).
    private let words: UnsafeMutablePointer<UInt64>
    fileprivate let base: UnsafeMutableRawPointer
    fileprivate let capacity: UInt64

    /// - Parameter capacity: bytes, a power of two, 64 at least.
    init(capacity: Int) {
        precondition(capacity.nonzeroBitCount == 1 && capacity >= 64)
        self.capacity = UInt64(capacity)
        let memory = UnsafeMutableRawPointer.allocate(byteCount: 256 + capacity, alignment: 128)
        memory.initializeMemory(as: UInt8.self, repeating: 0, count: 256 + capacity)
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
    fileprivate var head: UnsafeMutablePointer<UInt64> { words + 16 }
    fileprivate var largeBytesRead: UnsafeMutablePointer<UInt64> { words + 17 }

    /// Producer: copies one entry in. False when it does not fit now.
    func push(_ entry: UnsafeRawPointer, footprint: Int) -> Bool {
        guard UInt64(footprint) <= capacity / 2 else { return pushLarge(entry, footprint: footprint) }
        var position = tail.pointee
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
        trm_store_release_u64(tail, position + UInt64(footprint))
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

    /// Consumer: whether there is no entry.
    var isEmpty: Bool { head.pointee == trm_load_acquire_u64(tail) }

    /// Consumer: takes up to `limit` results. Call ``ReplyReader/finish()`` after the last one.
    func read(limit: Int) -> ReplyReader {
        ReplyReader(ring: self, position: head.pointee, end: trm_load_acquire_u64(tail), limit: limit)
    }

    fileprivate static func result(_ mark: UInt32) -> CommandResult {
        switch mark {
        case unknown: .unknown
        case refused: .refused
        case damaged: .damaged
        default: ReplyFault(rawValue: mark).map(CommandResult.faulty) ?? .standstill
        }
    }
}

/// Takes results out of a ``ReplyRing``, oldest first. A loop over it costs less than a closure for each of them.
public struct ReplyReader {
    fileprivate let ring: ReplyRing
    fileprivate var position: UInt64
    fileprivate let end: UInt64
    /// Results that it may still hand out.
    fileprivate var left: Int
    fileprivate var count = 0
    /// The large reply that was handed out last, and its footprint.
    fileprivate var large: (UnsafeMutableRawPointer, UInt64)?

    fileprivate init(ring: ReplyRing, position: UInt64, end: UInt64, limit: Int) {
        self.ring = ring
        self.position = position
        self.end = end
        left = limit
    }

    /// The next result, and how many commands in a row have it. A reply's memory is valid until the next call.
    public mutating func next() -> (CommandResult, Int)? {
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
        if length == ReplyRing.empty { return takeEmpty(entry) }
        if length == ReplyRing.large { return takeLarge(entry) }
        position += 4
        return take(ReplyRing.result(length))
    }
    private mutating func take(_ result: CommandResult, _ number: Int = 1) -> (CommandResult, Int) {
        left -= number
        count += number
        return (result, number)
    }

    private mutating func takeEmpty(_ entry: UnsafeMutableRawPointer) -> (CommandResult, Int) {
        let number = Int(entry.load(fromByteOffset: 4, as: UInt32.self))
        let taken = min(number, left)
        // The rest stays for the next call: what is not read yet is the consumer's.
        entry.storeBytes(of: UInt32(number - taken), toByteOffset: 4, as: UInt32.self)
        if taken == number { position += 8 }
        return take(.executed(UnsafeRawBufferPointer(start: entry, count: 0)), taken)
    }

    private mutating func takeLarge(_ entry: UnsafeMutableRawPointer) -> (CommandResult, Int) {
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

    /// Makes room for others. Returns how many results were taken.
    mutating func finish() -> Int {
        releaseLarge()
        trm_store_release_u64(ring.head, position)
        return count
    }
}
