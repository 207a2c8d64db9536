// The replies to a batch of which not every command was executed, as a ``ReplySink`` takes them. The reactor's thread.
import TriremeStateMachine

package struct ComposedReplies {
    private var bytes = ByteQueue()

    package init() {}

    /// Replies as a ``ReplyWriter`` has laid them out. The first one is that of the command at `position`.
    package mutating func append(_ replies: UnsafeRawBufferPointer, at position: OrderPosition) {
        ReplyRing.withPosition(position) { bytes.append($0) }
        bytes.append(replies)
    }
    package mutating func append(_ fault: ReplyFault, count: Int) {
        for _ in 0..<count { withUnsafeBytes(of: fault.rawValue) { bytes.append($0) } }
    }
    /// One reply of eight bytes.
    package mutating func append(_ value: UInt64, at position: OrderPosition) {
        let reply = (UInt32(8), UInt32(truncatingIfNeeded: value), UInt32(truncatingIfNeeded: value >> 32))
        withUnsafeBytes(of: reply) { append($0, at: position) }
    }

    /// Lends all of them, and forgets them.
    package mutating func take(_ body: (UnsafeRawBufferPointer) -> Void) {
        let count = bytes.withBytes {
            body($0)
            return $0.count
        }
        bytes.removeFirst(count)
    }
}
