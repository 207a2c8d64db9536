// What can go wrong with replies. The thread that executes finds it, and the gateway tells the client.

/// Why an executed command has no reply. In a batch's replies, the raw value stands in place of that reply's length.
///
/// It is public for the runtime. A service gets an error instead.
@_documentation(visibility: internal)
public enum ReplyFault: UInt32, Sendable {
    /// The state machine wrote more or fewer replies than the batch has commands.
    case miscounted = 0xFFFF_FFF9
    case tooLarge = 0xFFFF_FFF8
    /// It was a read, and the state machine answers none.
    case unreadable = 0xFFFF_FFFA
}

/// What was wrong with the replies to one batch.
package enum ReplyMistake: Equatable {
    case tooMany(replies: Int, commands: Int)
    case tooFew(replies: Int, commands: Int)
    case tooLarge(limitBytes: Int)
}
