// What a ``Participant`` needs of the service whose keys it guards.
import TriremeConfiguration

/// A view of one shard's service during one step. All of it must be deterministic.
package protocol ShardContents {
    /// The shard's time, and the version in force.
    var now: UInt64 { get }
    var version: Int { get }
    var canMove: Bool { get }

    /// The locks that the commands need.
    func locks(of commands: [TransactionPart]) throws(TransactionRefusal) -> [KeyLock]
    /// Returns one reply for each command, or throws a no. It changes nothing of the service.
    func vote(on commands: [TransactionPart], locks: [UInt64], of header: TransactionHeader) throws(TransactionRefusal)
        -> [TransactionPart]
    /// Executes the commands of a yes.
    ///
    /// - Returns: their outputs; `nil`, without any effect, for replies that do not decode.
    func commit(_ vote: PreparedVote, replies: [[UInt8]]) -> [TransactionPart]?
    /// Some locks or frozen ranges may be free now.
    func noteRelease()
    /// Executes a command that has waited, and returns its reply.
    ///
    /// - Parameter isOverdue: its time is up, so it is refused if it would have to go on waiting. Otherwise the result is `nil` then.
    func resume(_ command: [UInt8], isOverdue: Bool, audience: ReplyAudience) -> [UInt8]?

    /// Does a small part of the work that ``export(_:bytesMaximum:)`` would have to do for these ranges.
    func survey(_ ranges: KeyRanges)
    /// Everything in the ranges. It may give up early where that is too much.
    func export(_ ranges: KeyRanges, bytesMaximum: Int) throws(TransactionRefusal) -> [UInt8]
    func accepts(_ contents: [UInt8]) -> Bool
    func remove(_ ranges: KeyRanges)
    /// - Parameter sourceTime: the source has answered no read with a later time.
    func insert(_ contents: [UInt8], sourceTime: UInt64)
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
