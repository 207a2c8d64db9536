// What the engine hands to the state machine to be read, and how the answers come back.

/// Reads of one client, laid out as commands with headers are. The memory stays as it is until the answers have come back.
public struct ReadBatch {
    public var payload: UnsafeRawBufferPointer
    public var count: Int
    /// The last slot that execution has begun, and its time. A read never sees a clock (PROTOCOL §11 ◆).
    public var slot: UInt64
    public var timestamp: UInt64
    /// Whether the reads can be asked again, so that their answers need not all be stored.
    public var mayPostpone: Bool = false
    /// Set where their clients would take them to another replica if this one crashed.
    public var remote: Remote?

    public struct Remote {
        /// The reference stays valid until the answers have come back.
        public let withdrawn: Unmanaged<WithdrawnReads>
        public let firstNumber: UInt64
    }
}

/// Takes the answers to read batches, in the order in which these were handed over. Called on the reactor's thread.
public protocol AnswerSink: AnyObject {
    /// - Parameters:
    ///   - replies: as for ``ReplySink/executed(count:replies:at:)``.
    ///   - expiresAt: the earliest agreed time at which one of the answers changes without a command; `UInt64.max` for never.
    func answered(replies: UnsafeRawBufferPointer, expiresAt: UInt64)
}
