// A batch as the state machine sees it: a view of the bytes where they were received, nothing copied.

/// The commands of one batch, and where they stand in the agreed order.
///
/// A view of memory that belongs to the replica and is valid only during ``StateMachine/apply(_:replies:)``: copy what shall
/// stay. Go through ``commands``, or, when all commands have one length (``stride`` is not 0), index ``bytes`` directly.
///
/// Decoding a 64-byte command costs about 2 ns either way.
public struct CommandBatch: ~Copyable {
    @usableFromInline let base: UnsafeRawPointer
    @usableFromInline let byteCount: Int
    /// Keeps the memory of a batch that does not come from a replica.
    @usableFromInline let owner: AnyObject?
    @usableFromInline package let origins: CommandOrigins

    /// Number of commands, at least 1.
    public let count: Int
    /// Bytes of each command when all have the same length, else 0.
    public let stride: Int
    /// The slot whose cut ordered this batch. Several batches may share one; it never decreases.
    public let slot: UInt64
    /// The agreed time in microseconds since 1970. It never decreases; batches of one slot share it.
    public let timestamp: UInt64
    /// The version of the state machine that is in force (``StateMachine/newestVersion``): the same at every replica.
    public let version: Int
    /// Whether the batch was submitted to this replica. Differs between replicas, so neither the state nor a reply may depend on it.
    public let isOwn: Bool

    /// A view of `payload`, which must outlive the view, be aligned to four bytes, and with a stride have just `count` times as
    /// many bytes: a datagram that says otherwise is refused. Lengths within it may be wrong; then there are fewer commands.
    @inlinable package init(
        payload: UnsafeRawBufferPointer, count: Int, stride: Int, slot: UInt64, timestamp: UInt64, isOwn: Bool,
        version: Int = 1, origins: CommandOrigins = CommandOrigins(), owner: AnyObject? = nil
    ) {
        precondition(stride == 0 || stride * count == payload.count, "a batch's stride does not fit its payload")
        base = payload.baseAddress ?? UnsafeRawPointer(bitPattern: 4)!
        byteCount = payload.count
        self.owner = owner
        self.origins = origins
        self.count = count
        self.stride = stride
        self.slot = slot
        self.timestamp = timestamp
        self.isOwn = isOwn
        self.version = version
    }

    /// A batch of these commands, to test a state machine without a cluster.
    ///
    /// ```swift
    /// let batch = CommandBatch([deposit, withdrawal])
    /// var replies = ReplyWriter(for: batch)
    /// ledger.apply(batch, replies: &replies)
    /// #expect(replies.all == [[…], […]])
    /// ```
    ///
    /// - Parameters:
    ///   - isPacked: lays commands of one length without headers, so that ``stride`` is that length. A replica does so where
    ///     that is at least 8 and a multiple of 4.
    ///     Without effect where the lengths differ or are 0.
    ///   - session: the session of all commands (``context(of:)``).
    ///   - user: the user of all commands (``user(of:)``).
    public init(
        _ commands: [[UInt8]], slot: UInt64 = 1, timestamp: UInt64 = 0, isOwn: Bool = true, isPacked: Bool = false,
        version: Int = 1, session: UInt64? = nil, user: String? = nil
    ) {
        let length = commands.first?.count ?? 0
        let isPacked = isPacked && length > 0 && commands.allSatisfy { $0.count == length }
        let start = 16 * commands.count
        let memory = OwnedBytes(
            count: commands.reduce(start) { $0 + (isPacked ? length : CommandLayout.footprint($1.count)) })
        var origins = CommandOrigins()
        origins.sessions = UnsafePointer(
            memory.bytes.baseAddress!.initializeMemory(as: UInt64.self, repeating: session ?? 0, count: commands.count))
        origins.users = UnsafePointer(
            (memory.bytes.baseAddress! + start / 2).initializeMemory(
                as: UserMark?.self, repeating: user.flatMap(UserMark.named), count: commands.count))
        var offset = start
        for command in commands {
            let target = memory.bytes.baseAddress! + offset
            command.withUnsafeBytes { bytes in
                if isPacked {
                    target.copyMemory(from: bytes.baseAddress!, byteCount: length)
                    offset += length
                } else {
                    offset += CommandLayout.store(bytes, at: target)
                }
            }
        }
        self.init(
            payload: UnsafeRawBufferPointer(rebasing: memory.bytes[start..<offset]), count: commands.count,
            stride: isPacked ? length : 0, slot: slot, timestamp: timestamp, isOwn: isOwn, version: version,
            origins: origins, owner: memory)
    }

    /// The whole payload. With a ``stride``, command `i` is its bytes `i * stride ..< (i + 1) * stride`.
    @inlinable public var bytes: RawSpan {
        @_lifetime(borrow self)
        get {
            _overrideLifetime(RawSpan(_unsafeStart: base, byteCount: byteCount), borrowing: self)
        }
    }

    /// The commands in order.
    @inlinable public var commands: Commands {
        @_lifetime(borrow self)
        get {
            _overrideLifetime(Commands(base, byteCount: byteCount, count: count, stride: stride), borrowing: self)
        }
    }

    /// Command number `index`.
    ///
    /// Complexity: O(1) with a ``stride``, else O(`index`): go through ``commands`` instead. Traps when `index` is not in
    /// `0 ..< count`. Empty where a length before it overruns the payload.
    @inlinable public subscript(index: Int) -> RawSpan {
        @_lifetime(borrow self)
        get {
            precondition(index >= 0 && index < count, "no such command in the batch")
            var commands = Commands(base, byteCount: byteCount, count: count, stride: stride)
            if stride > 0 {
                commands.offset = index * stride
            } else {
                for _ in 0..<index { _ = commands.next() }
            }
            guard let command = commands.next() else {
                return _overrideLifetime(RawSpan(_unsafeStart: base, byteCount: 0), borrowing: self)
            }
            return _overrideLifetime(command, borrowing: self)
        }
    }
}

extension CommandBatch {
    /// One pass over the commands of a batch.
    ///
    /// ```swift
    /// var commands = batch.commands
    /// while let command = commands.next() { … }
    /// ```
    public struct Commands: ~Escapable {
        @usableFromInline let base: UnsafeRawPointer
        @usableFromInline let byteCount: Int
        @usableFromInline let stride: Int
        @usableFromInline var offset = 0

        @inlinable @_lifetime(immortal)
        init(_ base: UnsafeRawPointer, byteCount: Int, count: Int, stride: Int) {
            self.base = base
            self.byteCount = byteCount
            self.stride = stride
        }

        /// The next command, or `nil` after the last. A length that overruns the payload ends the pass.
        @inlinable @inline(__always)
        @_lifetime(copy self)
        public mutating func next() -> RawSpan? {
            var length = stride
            var start = offset
            if stride == 0 {
                guard byteCount - offset >= 4 else { return nil }
                length = Int(UInt32(littleEndian: base.loadUnaligned(fromByteOffset: offset, as: UInt32.self)))
                start += 4
                offset += commandFootprint(length)
            } else {
                offset += stride
            }
            guard byteCount - start >= length else {
                offset = byteCount
                return nil
            }
            let span = RawSpan(_unsafeStart: base + start, byteCount: length)
            return _overrideLifetime(span, copying: self)
        }
    }
}
