// What coordinators and shards tell each other (PROTOCOL §19). Steps stay in logs, so these types follow the rules for commands in docs/coding/changes.md.
import TriremeConfiguration

/// What each participant knows of the whole transaction, so that any of them can finish it.
package struct TransactionHeader: Sendable, Equatable {
    package struct ID: Sendable, Hashable {
        package let number: UInt128
        package init(_ number: UInt128) { self.number = number }
        package static func random() -> ID {
            var dice = Tasks.Dice()
            return ID(.random(in: .min ... .max, using: &dice))
        }
    }
    package struct Member: Sendable, Equatable {
        package let shard: Int
        /// In that shard's own time, so no two clocks are ever compared.
        package let deadline: UInt64
        package init(shard: Int, deadline: UInt64) { (self.shard, self.deadline) = (shard, deadline) }
    }
    package static let commandsMaximum: Int = 4_096
    /// A commit carries all replies, and has to fit into the smallest `maximumCommandBytes`. Each command gets an equal share.
    package static let replyBytesMaximum: Int = 48 * 1_024
    /// A coordinator sets each deadline so far ahead. A shard accepts three times that.
    package static let lifeMicroseconds: UInt64 = 5_000_000

    package let id: ID
    package let members: [Member]
    package let commandCount: Int

    package init(id: ID, members: [Member], commandCount: Int) {
        (self.id, self.members, self.commandCount) = (id, members, commandCount)
    }
}

/// A command or a reply, with its place in the transaction.
package struct TransactionPart: Sendable, Equatable {
    package let index: Int
    package let bytes: [UInt8]
    package init(index: Int, bytes: [UInt8]) { (self.index, self.bytes) = (index, bytes) }
}

package enum TransactionStep: Sendable, Equatable {
    /// It must never be sent twice ◆, since a shard does not record a no.
    case prepare(TransactionHeader, member: Int, commands: [TransactionPart])
    case ask(TransactionHeader.ID, deadline: UInt64)
    case commit(TransactionHeader.ID, replies: [[UInt8]])
    case abort(TransactionHeader.ID, deadline: UInt64)
    case forget(TransactionSweep)
    /// Refuses transactions with other shards for so long at most. It must never be sent twice either ◆.
    case pause(TransactionHeader.ID, microseconds: UInt64)
    /// Its answer is `done` only if no such transaction was prepared since the pause.
    case resume(TransactionHeader.ID)
    /// Lets a pause that still holds last so long from now.
    case prolong(TransactionHeader.ID, microseconds: UInt64)
    /// The prepare of the transaction that gives ranges another owner.
    case handOver(TransactionHeader, member: Int, RangeMove)
    case move(MoveStep)
    /// A prepare that waits for its locks. Send these one at a time, by rising shard ◆.
    case prepareInTurn(TransactionHeader, member: Int, commands: [TransactionPart])
    case claim(TransactionHeader.ID, KeyLock)
    /// Ends a claim.
    case withdraw(TransactionHeader.ID)
    case stream(StreamStep)
    /// A hand-over whose target has to have so many pieces of the stream.
    case handOverStream(TransactionHeader, member: Int, RangeMove, RangeStream, pieces: Int)

    /// Until all members know such a step, it is no step.
    package var needsQueues: Bool {
        switch self {
        case .prepareInTurn, .claim, .withdraw, .stream, .handOverStream, .move(.fence), .move(.settle): true
        default: false
        }
    }
    package var waitsInTurn: Bool { if case .prepareInTurn = self { true } else { false } }
}

/// A shard's answer to a step.
package enum TransactionStanding: Sendable, Equatable {
    /// The shard has voted yes, under this version of the service.
    case prepared(replies: [TransactionPart], version: Int)
    case committed(replies: [[UInt8]])
    /// This very step has committed it. The outputs are what the shard's commands have replied, and are not stored.
    case executed(replies: [[UInt8]], outputs: [TransactionPart])
    /// The answer to a freeze.
    case frozen(RangeMove)
    case streaming(RangeStream)
    case named(TransactionHeader.ID)
    /// The transaction has not committed, and never will.
    case refused(TransactionRefusal)
    /// The deadline has passed, and there is no record. The shard has never voted, or all participants have finished.
    case forgotten
    /// The answer to the steps that ask nothing.
    case done
    /// The prepare or the claim is in the queue. ``ShardInquiry/standing(_:)`` tells what becomes of it.
    case waiting
}

package enum TransactionRefusal: Error, Equatable {
    case declined(reply: TransactionPart)
    case locked
    /// Somebody has asked before the prepare came, or has aborted the transaction.
    case abandoned
    /// The deadline has passed, or is too far ahead.
    case untimely(now: UInt64)
    case full
    case paused
    /// The command does not decode, or its version is not in force.
    case unknownCommand(index: Int)
    case unfitReply(index: Int)
    case malformed
    /// The shards have different versions in force, so one may not understand another's replies. Only the count of the votes finds this.
    case mixedVersions
    /// Some of the ranges are elsewhere.
    case moved([RangePlaces.Run])
    /// The service cannot move ranges, or not under the version in force.
    case immovable
    /// The ranges have more bytes than one move may carry.
    case tooLarge
    /// The service does not say which keys this timer touches.
    case timerWithoutKeys(UInt64)
    /// The target cannot take the contents.
    case unfitContents
    /// The target's time is so far behind that of the freeze.
    case early(microseconds: UInt64)
    /// The target's limit leaves too little.
    case noRoom(neededBytes: Int, freeBytes: Int)
    /// One of the target's hosts has only so much left.
    case noMemory(freeBytes: Int)
    /// The ranges change faster than the mover copies them.
    case outrun
    /// Another stream leaves the shard.
    case busy
    /// The target still removes keys that the ranges have left there. Each refusal has removed some.
    case uncleared
    /// The target has keys of the ranges, and no move has left them there.
    case occupied
    /// ``StreamableService/parts(of:from:limit:)`` has not given rising numbers.
    case unsortedParts
    /// The target is being removed.
    case fenced
}

/// What a shard still has to finish or to forget.
package struct TransactionBacklog: Sendable, Equatable {
    package let prepared: [TransactionHeader]
    /// How many transactions the shard has numbered as finished.
    package let finishedCount: UInt64
    /// The earliest deadline of those that it still keeps.
    package let dueAt: UInt64?
    /// The other participants of its commits.
    package let partners: [Int]
    /// The moves for which the shard has not voted.
    package var moves: [MoveTrace] = []

    package static let empty: TransactionBacklog = TransactionBacklog(
        prepared: [], finishedCount: 0, dueAt: nil, partners: [])
}

/// Says which finished transactions a shard may forget.
package struct TransactionSweep: Sendable, Equatable {
    /// As it was before the partners were asked ◆.
    package let finishedCount: UInt64
    /// Only earlier deadlines count.
    package let before: UInt64
    package var asked: [Int] = []
    /// What those partners still have prepared.
    package var unfinished: [TransactionHeader.ID] = []

    package init(of backlog: TransactionBacklog, before: UInt64) {
        (finishedCount, self.before) = (backlog.finishedCount, before)
    }

    /// - Parameter backlog: the partner's, from a linearizable read ◆.
    package mutating func note(_ backlog: TransactionBacklog, of partner: Int, for shard: Int) {
        let ids = backlog.prepared.filter { $0.members.contains { $0.shard == shard && $0.deadline < before } }.map(
            \.id)
        // More would not fit into a command.
        guard unfinished.count + ids.count <= 3_000 else { return }
        asked.append(partner)
        unfinished += ids
    }
}
