// Fills the caller's array of completions. The client's thread.
import CTriremeAPI
import Trireme

extension trireme_completion {
    /// A reply and an entry point at their bytes where they are. An error gets its sentence from ``Completions``.
    @inline(__always)
    init(reply: UnsafeRawBufferPointer, tag: UInt64, position: CommandPosition?) {
        self.init(
            size: 0, kind: UInt32(TRIREME_REPLY), tag: tag, data: reply.baseAddress ?? noBytes, length: reply.count,
            position: position.map { trireme_position($0) } ?? trireme_position(), code: 0, version: 0, time_us: 0,
            session: 0)
    }
    init<Value>(entry: FeedEntry<Value>, _ bytes: UnsafeRawBufferPointer, tag: UInt64) {
        self.init(
            size: 0, kind: UInt32(TRIREME_ENTRY), tag: tag, data: bytes.baseAddress ?? noBytes, length: bytes.count,
            position: trireme_position(entry.position), code: 0, version: UInt32(clamping: entry.version),
            time_us: entry.timestamp, session: entry.session ?? 0)
    }
    init(_ error: TriremeError, kind: Int, tag: UInt64) {
        self.init()
        (self.kind, self.tag, code) = (UInt32(kind), tag, error.number)
        if let trimmed = error.cause as? TrimmedFeed { position = trireme_position(trimmed.oldest) }
    }
}

/// A completion that owns its bytes, until a poll takes it.
struct KeptCompletion: @unchecked Sendable {
    var completion: trireme_completion
    var bytes: [UInt8] = []
    var error: TriremeError?

    /// About the memory that it takes.
    var footprint: Int { bytes.count + 128 }

    init(copying polled: trireme_completion) {
        (completion, bytes) = (polled, Array(UnsafeRawBufferPointer(start: polled.data, count: polled.length)))
    }
    init(_ outcome: Client.Outcome, tag: UInt64, position: CommandPosition? = nil) {
        switch outcome {
        case .reply(let reply):
            (completion, bytes) = (trireme_completion(reply: reply, tag: tag, position: position), Array(reply))
        case .refused(let cause):
            (completion, error) = (trireme_completion(cause, kind: TRIREME_REFUSED, tag: tag), cause)
        case .unknown(let cause):
            (completion, error) = (trireme_completion(cause, kind: TRIREME_UNKNOWN, tag: tag), cause)
        }
    }
    init<Value>(_ entry: FeedEntry<Value>, _ bytes: [UInt8], tag: UInt64) {
        completion = bytes.withUnsafeBytes { trireme_completion(entry: entry, $0, tag: tag) }
        self.bytes = bytes
    }
}

/// The array of one poll, and the memory behind its completions, which lasts until the next poll.
struct Completions: ~Copyable {
    private var array: SizedArray<trireme_completion>?
    private(set) var count: Int = 0
    /// Bytes never move, so a full block stays until the next poll.
    private var fullBlocks: [UnsafeMutableRawPointer] = []
    private var block: UnsafeMutableRawPointer = .allocate(byteCount: Self.leastBlockBytes, alignment: 8)
    private var blockBytes: Int = Self.leastBlockBytes
    private var usedBytes: Int = 0
    /// Many requests in a row fail for one reason.
    private var lastError: (message: String, sentence: UnsafeRawBufferPointer)?
    private static var leastBlockBytes: Int { 1 << 16 }
    private static var mostKeptBytes: Int { 16 << 20 }

    deinit {
        for block in fullBlocks { block.deallocate() }
        block.deallocate()
    }

    var room: Int { (array?.count ?? 0) - count }

    mutating func begin(_ array: SizedArray<trireme_completion>) {
        if blockBytes > Self.mostKeptBytes { addBlock(bytes: Self.leastBlockBytes) }
        for block in fullBlocks { block.deallocate() }
        fullBlocks.removeAll(keepingCapacity: true)
        (self.array, count, usedBytes, lastError) = (array, 0, 0, nil)
    }

    /// There is room.
    @inline(__always)
    mutating func append(_ completion: trireme_completion) {
        array.unsafelyUnwrapped.store(completion, at: count)
        count &+= 1
    }
    /// - Parameter copies: whether a reply's memory ends with this call.
    @inline(__always)
    mutating func append(_ outcome: Client.Outcome, tag: UInt64, position: CommandPosition?, copies: Bool) {
        switch outcome {
        case .reply(let reply):
            append(trireme_completion(reply: copies ? copy(reply) : reply, tag: tag, position: position))
        case .refused(let error): append(error, kind: TRIREME_REFUSED, tag: tag)
        case .unknown(let error): append(error, kind: TRIREME_UNKNOWN, tag: tag)
        }
    }
    mutating func append(_ kept: KeptCompletion) {
        var completion = kept.completion
        if let error = kept.error { return append(error, kind: Int(completion.kind), tag: completion.tag) }
        let bytes = kept.bytes.withUnsafeBytes { copy($0) }
        (completion.data, completion.length) = (bytes.baseAddress, bytes.count)
        append(completion)
    }
    @inline(never)
    private mutating func append(_ error: TriremeError, kind: Int, tag: UInt64) {
        if lastError?.message != error.message {
            lastError = (error.message, Array(error.messageForC.utf8).withUnsafeBytes { copy($0) })
        }
        var completion = trireme_completion(error, kind: kind, tag: tag)
        (completion.data, completion.length) = (lastError?.sentence.baseAddress, lastError?.sentence.count ?? 0)
        append(completion)
    }

    /// A NUL follows the copy.
    @inline(__always)
    private mutating func copy(_ bytes: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer {
        let footprint = (bytes.count &+ 8) & ~7
        if blockBytes &- usedBytes < footprint {
            addBlock(bytes: max(footprint, min(2 * blockBytes, Self.mostKeptBytes)))
        }
        let target = block + usedBytes
        usedBytes &+= footprint
        if bytes.count == 8 {
            target.storeBytes(of: bytes.loadUnaligned(as: UInt64.self), as: UInt64.self)
        } else if let source = bytes.baseAddress {
            target.copyMemory(from: source, byteCount: bytes.count)
        }
        target.storeBytes(of: 0, toByteOffset: bytes.count, as: UInt8.self)
        return UnsafeRawBufferPointer(start: target, count: bytes.count)
    }
    @inline(never)
    private mutating func addBlock(bytes: Int) {
        fullBlocks.append(block)
        (block, blockBytes, usedBytes) = (.allocate(byteCount: bytes, alignment: 8), bytes, 0)
    }
}
