// What became of a command: the one type that the gateway, the library and the front ends share. Any thread.
import TriremeStateMachine

/// How a command ended.
public enum CommandOutcome {
    /// The reply is valid during the call that hands it out.
    case executed(UnsafeRawBufferPointer)
    /// It was not executed and will not be, so it is safe to submit it again.
    case refused(Refusal)
    /// It may have been executed, and there is no reply.
    case unknown(Uncertainty)

    /// Why a command is not executed.
    public enum Refusal: Equatable, Sendable {
        /// The client has no room now: too many commands are outstanding, or no buffer is free.
        case overloaded
        /// The replica has ended, or is about to.
        case ended
        /// The log has no room, since the disk is full.
        case diskFull
        /// Something that comes before the command is lost.
        case damaged
        /// Nothing is decided. The reason is `nil` once the stall is over.
        case stalled(Standstill?)
        /// A read has waited in vain, or would.
        case unread(Standstill)
        /// A read names a position that the order has not reached.
        case unknownPosition
        /// The state machine answers no reads.
        case unreadable
        /// It was ordered, and every replica has refused it.
        case ruledOut(ReplyFault)
        /// A typed service has refused its bytes.
        case byService
        /// A typed service has locked its key.
        case locked
        /// A typed service has given its key's range to another shard.
        case moved(first: UInt16, last: UInt16, shard: UInt16, epoch: UInt32)
    }

    /// Why a command that may have been executed has no reply.
    public enum Uncertainty: Equatable, Sendable {
        /// The replica ended before it answered.
        case ended
        /// The replica goes on, but a snapshot skipped the command, or nothing was decided for too long.
        case unresolved
        /// The command was executed, and its reply is of no use, or is not kept.
        case faulty(ReplyFault)
    }

    init(_ fault: ReplyFault) {
        self =
            switch fault {
            case .unreadable: .refused(.unreadable)
            case .miscounted, .tooLarge, .dropped, .missing: .unknown(.faulty(fault))
            case .expired, .sessionEnded, .numberRetired, .tooManySessions, .malformed: .refused(.ruledOut(fault))
            }
    }

    @inlinable public var reply: UnsafeRawBufferPointer? { if case .executed(let reply) = self { reply } else { nil } }
}
