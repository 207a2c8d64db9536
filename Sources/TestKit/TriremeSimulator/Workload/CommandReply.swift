// What the simulated state machine answers to a plain command, and how that is encoded for the way through the gateway.
import TriremeStateMachine

struct CommandReply {
    var output: UInt64
    var slot: UInt64
    /// Its number in the ``CommandBook``.
    var command: Int
}

extension CommandReply {
    init?(_ bytes: UnsafeRawBufferPointer) {
        guard bytes.count == 24 else { return nil }
        output = bytes.loadUnaligned(as: UInt64.self)
        slot = bytes.loadUnaligned(fromByteOffset: 8, as: UInt64.self)
        command = bytes.loadUnaligned(fromByteOffset: 16, as: Int.self)
    }
    func write(to replies: inout ReplyWriter) {
        replies.append(output)
        replies.append(slot)
        replies.append(UInt64(command))
        replies.finish()
    }
}
