// What a connection has to wait with: replies whose turn has not come, and commands that cannot be taken.
import NIOCore

/// Why nothing is taken from the input now.
enum RespStop {
    case none
    /// Too many commands on their way, or too many replies that the client has not read.
    case client
    /// The next command's reply would have no room.
    case replies
    /// The replica has no room.
    case sink
    /// WAIT: for the replies of the commands before it, or for copies.
    case copies
}

/// Replies of the front end that wait for those of the commands before them, oldest first.
struct RespHeldReplies {
    private var replies: [(after: UInt32, bytes: [UInt8])] = []
    private var first = 0
    private(set) var bytes = 0
    var count: Int { replies.count }

    mutating func add(_ reply: [UInt8], after command: UInt32) {
        replies.append((command, reply))
        bytes += reply.count
    }
    /// Writes those that stand right behind a command.
    @inline(__always)
    mutating func write(after command: UInt32, to output: inout ByteBuffer) {
        while first < replies.count, replies[first].after == command {
            output.writeBytes(replies[first].bytes)
            bytes -= replies[first].bytes.count
            first += 1
            if first == replies.count {
                replies.removeAll(keepingCapacity: true)
                first = 0
            }
        }
    }
}
