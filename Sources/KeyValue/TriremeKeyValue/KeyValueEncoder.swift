// Where commands get their bytes: the front end's thread, into one scratch buffer that every command reuses.

/// Encodes one command after another into a buffer of its own. The result of each is valid until the next.
public struct KeyValueEncoder: ~Copyable {
    /// Most bytes of an encoded command.
    public let bytesMaximum: Int
    @usableFromInline let base: UnsafeMutableRawPointer
    @usableFromInline var next = 0
    @usableFromInline var length = 0

    public init(bytesMaximum: Int) {
        self.bytesMaximum = bytesMaximum
        base = .allocate(byteCount: bytesMaximum, alignment: 64)
    }

    deinit { base.deallocate() }

    /// Bytes that a command takes with `count` arguments of `bytes` bytes in all.
    @inlinable @inline(__always)
    public static func bytes(count: Int, bytes: Int) -> Int {
        KeyValueCommand.headerBytes &+ (count < KeyValueCommand.longCount ? 0 : 4) &+ count &* 4 &+ bytes
    }

    /// Starts a command of `count` arguments, which must fit.
    @inlinable @inline(__always)
    public mutating func begin(_ operation: KeyValueOperation, _ flags: KeyValueFlags = [], count: Int) {
        self.operation = operation
        base.storeBytes(of: operation.rawValue, as: UInt8.self)
        base.storeBytes(of: flags.rawValue, toByteOffset: 1, as: UInt8.self)
        base.storeBytes(of: UInt16(clamping: count).littleEndian, toByteOffset: 2, as: UInt16.self)
        length = KeyValueCommand.headerBytes
        if count >= KeyValueCommand.longCount {
            base.storeBytes(of: UInt32(count).littleEndian, toByteOffset: length, as: UInt32.self)
            length &+= 4
        }
        next = length &+ count &* 4
    }

    /// Adds an argument.
    @inlinable @inline(__always)
    public mutating func add(_ argument: UnsafeRawBufferPointer) {
        precondition(argument.count <= bytesMaximum &- next, "an encoded command outgrew its limit")
        base.storeBytes(of: UInt32(argument.count).littleEndian, toByteOffset: length, as: UInt32.self)
        length &+= 4
        if let start = argument.baseAddress { (base + next).copyMemory(from: start, byteCount: argument.count) }
        next &+= argument.count
    }

    /// Adds the amount of an `add`.
    @inlinable @inline(__always)
    public mutating func add(amount: Int64) {
        withUnsafeBytes(of: amount.littleEndian) { add($0) }
    }

    /// Adds two numbers as one argument.
    public mutating func add(numbers first: Int64, _ second: Int64) {
        withUnsafeBytes(of: (first.littleEndian, second.littleEndian)) { add($0) }
    }

    /// Adds two numbers and the bytes that follow them as one argument.
    public mutating func add(numbers first: Int64, _ second: Int64, then rest: UnsafeRawBufferPointer) {
        precondition(16 + rest.count <= bytesMaximum &- next, "an encoded command outgrew its limit")
        add(numbers: first, second)
        base.storeBytes(of: UInt32(16 + rest.count).littleEndian, toByteOffset: length &- 4, as: UInt32.self)
        UnsafeMutableRawBufferPointer(start: base + next, count: rest.count).copyMemory(from: rest)
        next &+= rest.count
    }

    /// What the command does that was begun last.
    public var operation = KeyValueOperation.get

    /// The command, complete when as many arguments were added as were announced.
    @inlinable @inline(__always)
    public var command: UnsafeRawBufferPointer { UnsafeRawBufferPointer(start: base, count: next) }
}
