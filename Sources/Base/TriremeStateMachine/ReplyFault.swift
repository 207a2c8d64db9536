// What can go wrong with replies. The thread that executes finds it, and the gateway tells the client.

/// Why an ordered command has no reply. In a batch's replies, the raw value stands in place of that reply's length.
///
/// It is public for the runtime. A service gets an error instead.
@_documentation(visibility: internal)
public enum ReplyFault: UInt32, Sendable {
    /// The state machine wrote more or fewer replies than the batch has commands.
    case miscounted = 0xFFFF_FFF9
    /// The reply has more bytes than ``Configuration/maximumReplyBytes`` allows.
    case tooLarge = 0xFFFF_FFF8
    /// It was a read, and the state machine answers none.
    case unreadable = 0xFFFF_FFFA
    /// An earlier copy was executed, and its session has not kept the reply. Or the replica had no memory for the reply.
    case dropped = 0xFFFF_FFF0
    /// The agreed time had passed its deadline.
    case expired = 0xFFFF_FFF1
    /// Its session is closed, expired or unknown.
    case sessionEnded = 0xFFFF_FFF2
    /// Its client has said that it no longer waits for that number.
    case numberRetired = 0xFFFF_FFF3
    /// It was to open a session, and there are as many as may be.
    case tooManySessions = 0xFFFF_FFF4
    /// Its envelope or its pieces make no sense, which no replica's client brings about.
    case malformed = 0xFFFF_FFF5

    /// A typed service has executed it, and gave no reply that can be encoded.
    case missing = 0xFFFF_FFF6

    /// No reply is this long.
    @inlinable package static var lowestRawValue: UInt32 { 0xFFFF_FFF0 }
}

/// What was wrong with the replies to one batch.
package enum ReplyMistake: Equatable {
    case tooMany(replies: Int, commands: Int)
    case tooFew(replies: Int, commands: Int)
    case tooLarge(limitBytes: Int)
    case overBudget(bytes: Int)
}
