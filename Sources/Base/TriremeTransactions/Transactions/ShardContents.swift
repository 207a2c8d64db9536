// What a ``Participant`` needs of the service whose keys it guards.
import TriremeConfiguration

/// A view of one shard's service during one step. All of it must be deterministic.
package protocol ShardContents: MovingContents {
    /// The locks that the commands need.
    func locks(of commands: [TransactionPart]) throws(TransactionRefusal) -> [KeyLock]
    /// Returns one reply for each command, or throws a no. It changes nothing of the service.
    func vote(on commands: [TransactionPart], locks: [UInt64], of header: TransactionHeader) throws(TransactionRefusal)
        -> [TransactionPart]
    /// Executes the commands of a yes.
    ///
    /// - Returns: their outputs; `nil`, without any effect, for replies that do not decode.
    func commit(_ vote: PreparedVote, replies: [[UInt8]]) -> [TransactionPart]?
    /// Executes a command that has waited, and returns its reply.
    ///
    /// - Parameter isOverdue: its time is up, so it is refused if it would have to go on waiting. Otherwise the result is `nil` then.
    func resume(_ command: [UInt8], isOverdue: Bool, audience: ReplyAudience) -> [UInt8]?
}

/// Who gets the reply to a command that has waited.
package enum ReplyAudience {
    case nobody
    /// A client of this replica.
    case own
    /// The reply is replicated state.
    case session
}

/// A yes that is not finished.
package struct PreparedVote {
    let header: TransactionHeader
    let member: Int
    package let commands: [TransactionPart]
    let replies: [TransactionPart]
    /// Those that it shares with nobody.
    let locks: [UInt64]
    package let version: Int
    package let since: UInt64
    /// Of a hand-over, which has no commands.
    var move: RangeMove?
}
