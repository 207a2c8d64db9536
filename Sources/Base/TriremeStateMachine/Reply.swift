// The reply to one command, and the loop that cannot give a reply to the wrong command.

/// Takes the bytes of a reply. Every call returns at once where nobody waits for it.
public protocol ReplyOutput: ~Copyable {
    /// Whether this replica needs the reply. It differs between replicas, so the state must not depend on it.
    var isWanted: Bool { get }
    /// Adds a copy of these bytes to the reply.
    mutating func append(_ bytes: UnsafeRawBufferPointer)
    /// Adds an integer's little-endian bytes.
    mutating func append<T: FixedWidthInteger & BitwiseCopyable>(_ value: T)
}

// A literal keeps meaning an integer or a `StaticString`.
extension ReplyOutput where Self: ~Copyable {
    /// Adds the bytes, without their number.
    @inlinable @inline(__always)
    public mutating func append(_ bytes: [UInt8]) { bytes.withUnsafeBytes { append($0) } }

    /// Adds the text as UTF-8, without its length.
    @inlinable @_disfavoredOverload
    public mutating func append(_ text: String) {
        guard isWanted else { return }
        var text = text
        text.withUTF8 { append(UnsafeRawBufferPointer($0)) }
    }

    /// Adds one byte, 0 or 1.
    @inlinable @inline(__always)
    public mutating func append(_ value: Bool) { append(value ? UInt8(1) : 0) }

    /// Adds the eight bytes of its bit pattern, little-endian.
    @inlinable @inline(__always) @_disfavoredOverload
    public mutating func append(_ value: Double) { append(value.bitPattern) }
}

extension CommandBatch {
    /// The reply to one command of ``CommandBatch/forEach(replies:_:)``. It is empty until something is appended.
    public struct Reply: ~Copyable, ReplyOutput {
        @usableFromInline let writer: UnsafeMutablePointer<ReplyWriter>
        /// Its command's number in the batch, from which an event gets its position.
        @usableFromInline let command: Int
        @usableFromInline let origins: CommandOrigins

        @inlinable init(_ writer: UnsafeMutablePointer<ReplyWriter>, command: Int, origins: CommandOrigins) {
            self.writer = writer
            self.command = command
            self.origins = origins
        }

        /// Whether this replica needs the reply. It differs between replicas, so the state must not depend on it.
        @inlinable public var isWanted: Bool { writer.pointee.isWanted }
        /// Adds a copy of these bytes to the reply.
        @inlinable @inline(__always)
        public mutating func append(_ bytes: UnsafeRawBufferPointer) { writer.pointee.append(bytes) }
        /// Adds a copy of a span's bytes, such as a part of the command.
        @inlinable @inline(__always)
        public mutating func append(_ bytes: borrowing RawSpan) { writer.pointee.append(bytes) }
        /// Adds a literal's UTF-8 bytes, without a length or a terminator.
        @inlinable @inline(__always)
        public mutating func append(_ text: StaticString) { writer.pointee.append(text) }
        /// Adds an integer's little-endian bytes.
        @inlinable @inline(__always)
        public mutating func append<T: FixedWidthInteger & BitwiseCopyable>(_ value: T) { writer.pointee.append(value) }
        /// Of an answer to a read: see ``ReplyWriter/expires(at:)``.
        @inlinable public mutating func expires(at timestamp: UInt64) { writer.pointee.expires(at: timestamp) }
        /// Adds an integer in decimal digits.
        @inlinable public mutating func append(decimal value: Int64) { writer.pointee.append(decimal: value) }
    }

    /// Calls `body` once for each command, in order, and finishes that command's reply when it returns.
    ///
    /// ```swift
    /// batch.forEach(replies: &replies) { command, reply in
    ///     guard command.byteCount == 8 else { return }
    ///     total &+= command.load(UInt64.self, at: 0)
    ///     reply.append(total)
    /// }
    /// ```
    ///
    /// The closure is inlined, so this costs what a loop over ``commands`` costs.
    @inlinable @inline(__always)
    public func forEach(replies: inout ReplyWriter, _ body: (_ command: RawSpan, _ reply: inout Reply) -> Void) {
        withUnsafeMutablePointer(to: &replies) { writer in
            var commands = commands
            var index = 0
            while let command = commands.next() {
                // Wrong lengths may make more commands of a payload than it says.
                var reply = Reply(writer, command: min(index, count &- 1), origins: origins)
                index &+= 1
                body(command, &reply)
                writer.pointee.finish()
            }
        }
    }
}
