// A client's count of its session's commands.

/// Numbers the commands of one session, and knows which of them have no final outcome yet. For a ``Client``; a ``Session`` has its own.
///
/// It allocates nothing while outcomes come in order.
public struct SessionNumbers: Sendable {
    /// The session whose commands are numbered.
    public let session: SessionID
    /// The lowest number without a final outcome.
    public private(set) var oldestUnanswered: UInt64
    /// The number that the next command gets.
    public private(set) var nextNumber: UInt64
    /// Higher numbers that have their outcome.
    private var early: Set<UInt64> = []

    /// Begins to number a session's commands, with none in flight.
    ///
    /// - Parameter first: the first number that the session has not used.
    public init(_ session: SessionID, first: UInt64 = 0) {
        self.session = session
        (oldestUnanswered, nextNumber) = (first, first)
    }

    /// The ID for the next new command; `nil` while the oldest unanswered one is ``CommandID/window`` numbers back.
    public var next: CommandID? { nextNumber - oldestUnanswered < CommandID.window ? id(of: nextNumber) : nil }
    /// The ID for a retry of a number that is unanswered.
    public func id(of number: UInt64) -> CommandID {
        CommandID(session: session, number: number, oldestUnanswered: oldestUnanswered)
    }
    /// The numbers to send again after a failure, lowest first.
    public var unanswered: [UInt64] { (oldestUnanswered..<nextNumber).filter { !early.contains($0) } }

    /// So many commands were submitted, from ``next`` on.
    public mutating func noteSubmitted(count: Int = 1) { nextNumber += UInt64(count) }

    /// The command has its final outcome, or its client has given it up. Other numbers are ignored.
    public mutating func noteAnswered(_ number: UInt64) {
        guard number >= oldestUnanswered, number < nextNumber else { return }
        guard number == oldestUnanswered else {
            early.insert(number)
            return
        }
        repeat { oldestUnanswered += 1 } while !early.isEmpty && early.remove(oldestUnanswered) != nil
    }
}
