// The commands of the key-value service as they are ordered and logged.

/// A view of one encoded command, little-endian:
///
///     +0  u8   operation
///     +1  u8   flags
///     +2  u16  number of arguments n
///     +4  n × u32  bytes of each argument
///     …   the arguments, one after another
///
/// A command of 65,535 arguments or more has 65,535 at +2, and a u32 with their number in front of the lengths. No batch holds such a
/// command, so versions 1 to 3 never met one.
///
/// Numbers and times are arguments of eight bytes. Every command that reaches a state machine was decoded by ``init(_:)``,
/// which refuses whatever does not fit.
public struct KeyValueCommand {
    @inlinable static var headerBytes: Int { 4 }
    /// From so many arguments on, their number takes a word of its own.
    @inlinable static var longCount: Int { 0xFFFF }

    let operation: KeyValueOperation
    let flags: KeyValueFlags
    let count: Int
    private let lengths: UnsafeRawPointer
    private let bytes: UnsafeRawPointer

    /// `nil` when the bytes are no command.
    @inline(__always)
    package init?(_ command: UnsafeRawBufferPointer) {
        guard command.count >= Self.headerBytes, let base = command.baseAddress,
            let operation = KeyValueOperation(rawValue: base.load(as: UInt8.self))
        else { return nil }
        self.operation = operation
        flags = KeyValueFlags(rawValue: base.load(fromByteOffset: 1, as: UInt8.self))
        var count = Int(UInt16(littleEndian: base.loadUnaligned(fromByteOffset: 2, as: UInt16.self)))
        var total = Self.headerBytes
        if count == Self.longCount {
            guard command.count >= total &+ 4 else { return nil }
            count = Int(UInt32(littleEndian: base.loadUnaligned(fromByteOffset: total, as: UInt32.self)))
            guard count >= Self.longCount else { return nil }
            total &+= 4
        }
        self.count = count
        lengths = base + total
        bytes = lengths + count &* 4
        total &+= count &* 4
        guard total <= command.count else { return nil }
        for index in 0..<count { total &+= length(index) }
        guard total == command.count else { return nil }
        switch operation {
        case .get, .valueLength: guard count == 1 else { return nil }
        case .set, .append: guard count == 2 else { return nil }
        case .add: guard count == 2, length(1) == 8 else { return nil }
        case .delete, .exists, .getMany: guard count >= 1 else { return nil }
        case .setMany: guard count >= 2, count % 2 == 0 else { return nil }
        case .count, .removeAll: guard count == 0 else { return nil }
        default: guard operation.takes(count, length) else { return nil }
        }
    }

    @inline(__always)
    private func length(_ index: Int) -> Int {
        Int(UInt32(littleEndian: lengths.loadUnaligned(fromByteOffset: index &* 4, as: UInt32.self)))
    }

    /// The first argument, the key of most commands.
    @inline(__always)
    var first: UnsafeRawBufferPointer { UnsafeRawBufferPointer(start: bytes, count: length(0)) }

    /// The second argument.
    @inline(__always)
    var second: UnsafeRawBufferPointer { UnsafeRawBufferPointer(start: bytes + length(0), count: length(1)) }

    /// The third argument.
    var third: UnsafeRawBufferPointer {
        UnsafeRawBufferPointer(start: bytes + length(0) + length(1), count: length(2))
    }

    /// The amount of `add`.
    @inline(__always)
    var amount: Int64 { Self.number(second) }

    static func number(_ argument: UnsafeRawBufferPointer, at offset: Int = 0) -> Int64 {
        Int64(littleEndian: argument.loadUnaligned(fromByteOffset: offset, as: Int64.self))
    }

    /// The arguments in order.
    @inline(__always)
    var arguments: Arguments { Arguments(command: self, index: 0, next: bytes) }

    struct Arguments {
        fileprivate let command: KeyValueCommand
        fileprivate var index: Int
        fileprivate var next: UnsafeRawPointer

        @inline(__always)
        mutating func take() -> UnsafeRawBufferPointer? {
            guard index < command.count else { return nil }
            let argument = UnsafeRawBufferPointer(start: next, count: command.length(index))
            next += argument.count
            index &+= 1
            return argument
        }
    }
}
