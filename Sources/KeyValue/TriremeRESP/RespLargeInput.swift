// Commands and transactions that are larger than a batch, before they are submitted. Owned by the event loop's thread.
import NIOCore

/// Bounds the memory that the connections of one event loop hold for them.
///
/// Beyond the bound large commands are refused. They cannot wait instead: each may lack only bytes that would then never be read.
package struct RespLargeInput {
    private let bytesMaximum: Int
    /// A connection that holds no more than this is not counted.
    private let freeBytes: Int
    private var bytes = 0
    /// The storage of the last large command. Without it, each one would grow a buffer through all sizes, in fresh pages.
    private var spare: ByteBuffer?
    private static var spareBytesMaximum: Int { 2 << 20 }

    package init(bytesMaximum: Int, freeBytes: Int) {
        self.bytesMaximum = bytesMaximum
        self.freeBytes = freeBytes
    }

    /// Adds to a command that is incomplete.
    mutating func append(_ bytes: inout ByteBuffer, to input: inout ByteBuffer) {
        let needed: Int = input.readableBytes + bytes.readableBytes
        // The bound counts bytes, not capacity. So only one connection at a time gets the spare, or stalled ones could each keep one.
        let isAlone: Bool = self.bytes <= input.readableBytes
        if isAlone, needed > max(freeBytes, input.capacity), needed <= spare?.capacity ?? 0, var larger = spare.take() {
            larger.clear()
            larger.writeBuffer(&input)
            input = larger
        }
        input.discardReadBytes()
        input.writeBuffer(&bytes)
    }

    /// Takes an input whose commands are all read.
    @inline(__always)
    mutating func recycle(_ input: consuming ByteBuffer) {
        if input.capacity > freeBytes, input.capacity <= Self.spareBytesMaximum { spare = input }
    }

    /// Takes the storage of an input that is mostly read, or too short to be counted. A connection that stalls now would otherwise keep it, uncounted.
    @inline(__always)
    package mutating func shrink(_ input: inout ByteBuffer) {
        guard input.capacity > 2 * freeBytes, input.readerIndex > 0,
            input.readerIndex > input.readableBytes || input.readableBytes <= freeBytes
        else { return }
        let rest = ByteBuffer(bytes: input.readableBytesView)
        recycle(exchange(&input, with: rest))
    }

    /// One connection's part.
    struct Share {
        fileprivate var bytes = 0
    }
    @inline(__always)
    mutating func set(_ share: inout Share, toBytes held: Int) {
        let counted = held > freeBytes ? held : 0
        bytes &+= counted &- share.bytes
        share.bytes = counted
    }
    /// Whether the other connections leave room for this one.
    @inline(__always)
    func hasRoom(for share: Share) -> Bool { bytes &- share.bytes < bytesMaximum }
}

/// Spaces the attempts to submit a large command while the replica has no room, because each attempt copies the command.
struct RespBackoff {
    private var end: NIODeadline?

    /// Two milliseconds for each mebibyte: several times what the copy takes.
    mutating func begin(commandBytes: Int, now: NIODeadline) { end = now + .nanoseconds(Int64(commandBytes) * 2) }
    @inline(__always)
    mutating func isWaiting(now: @autoclosure () -> NIODeadline) -> Bool {
        guard let end else { return false }
        if now() >= end { self.end = nil }
        return self.end != nil
    }
}
