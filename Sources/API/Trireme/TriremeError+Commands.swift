// What a client is told of a command that has no reply.
import TriremeCore
import TriremeExecution
import TriremeRuntime

extension TriremeError {
    @usableFromInline package init(_ refusal: CommandOutcome.Refusal) {
        self =
            switch refusal {
            case .overloaded: .overloaded
            case .ended: .ended
            case .diskFull: .diskFull
            case .damaged: .damaged
            case .stalled(let reason): .undecided(reason)
            case .unread(let reason): .unread[reason]!
            case .unknownPosition: .unknownPosition
            case .unreadable: .unreadable
            case .ruledOut(let fault): TriremeError(fault)
            case .byService, .locked, .moved: TriremeError(ServiceRefusal(refusal) ?? .unfit)
            }
    }
    @usableFromInline package init(_ uncertainty: CommandOutcome.Uncertainty) {
        self =
            switch uncertainty {
            case .ended: .endedUnderWay
            case .unresolved: .unanswerable
            case .faulty(let fault): TriremeError(fault)
            }
    }
    private init(_ fault: ReplyFault) {
        self =
            switch fault {
            case .miscounted: .miscounted
            case .tooLarge: .replyTooLarge
            case .missing: .replyMissing
            case .unreadable: .unreadable
            case .dropped: .replyDropped
            case .expired: .expired
            case .sessionEnded: .sessionEnded
            case .numberRetired: .numberRetired
            case .tooManySessions: .tooManySessions
            case .malformed: .malformedEnvelope
            }
    }

    static let overloaded = TriremeError(
        .overloaded, "the replica has no room for another command now: poll for replies and submit again")
    static let ended = TriremeError(.stopped, "the replica has ended, or the agent that asks: use another one")
    static let endedUnderWay = TriremeError(
        .outcomeUnknown, "the replica ended before it answered: the command may have been executed or not")
    static let unanswerable = TriremeError(
        .outcomeUnknown,
        "the replica could not learn what became of the command, since it fell behind or nothing was decided for too long: it may have "
            + "been executed or not")
    static let cancelled = TriremeError(
        .notSubmitted, "\(.cancelled) before the replica took the command: it was not executed")
    static let cancelledUnderWay = TriremeError(
        .outcomeUnknown, "\(.cancelled) before the reply came: the command may have been executed or not")
    static let late = TriremeError(
        .notSubmitted, "the replica had no room for the command within its timeout: it was not executed")
    static let lateUnderWay = TriremeError(
        .outcomeUnknown, "no reply came within the timeout: the command may have been executed or not")
    static let miscounted = TriremeError(
        .outcomeUnknown,
        "the command was executed and its reply is lost, since the state machine did not finish one reply for each command of the batch: the "
            + "replica's log names the slot", cause: UselessReply())
    static let replyMissing = TriremeError(
        .outcomeUnknown,
        "the command was executed and has no reply, since that nests too deep to be encoded, or execute(_:across:) returned nil after it "
            + "had changed a partition: correct the service", cause: UselessReply())
    static let replyTooLarge = TriremeError(
        .outcomeUnknown,
        "the command was executed and its reply is lost, since that was larger than \(.setting("maximumReplyBytes")): ask for less at a time",
        cause: UselessReply()
    )
    static let damaged = TriremeError(
        .damagedLog,
        "this replica can execute no command, since commands that come before it are lost, or too many members have lost their votes: its log and 'trireme status' say which, and how "
            + "to go on")
    static let diskFull = TriremeError(
        .diskFull,
        "this replica's disk is full and its log takes no more commands: free some room there; commands go to another one meanwhile"
    )

    static let readCancelled = TriremeError(.notSubmitted, "\(.cancelled) before the read was answered")
    static let readLate = TriremeError(
        .unavailable, "the read was not answered within its timeout: try again, or use another replica")
    static let unreadable = TriremeError(
        .invalidArgument,
        "the state machine has refused the read, or answers no such reads: \(.swift("implement answer(queries:replies:), and answer(queries:from:replies:) for reads of several partitions", c: "check the query, and the replica's log"))"
    )
    static let unknownPosition = TriremeError(
        .invalidArgument,
        "the read's position is later than anything that this cluster has decided: use a position from one of its replies, or .linearizable"
    )
    private static let unread: [Standstill: TriremeError] = Dictionary(
        uniqueKeysWithValues: Standstill.allCases.map {
            let sentence = $0.sentence.worded(.swift)
            return (
                $0,
                TriremeError(
                    .unavailable, "the read was refused: \(sentence); try again, or use another replica" as Sentence)
            )
        })

    static func undecided(_ reason: Standstill?) -> TriremeError { refusals[reason]! }
    /// Made once: a stall refuses thousands of commands at a time.
    private static let refusals: [Standstill?: TriremeError] = Dictionary(
        uniqueKeysWithValues: ([nil] + Standstill.allCases).map { (reason: Standstill?) in
            let sentence = reason?.sentence.worded(.swift) ?? "nothing was decided a moment ago"
            return (
                reason,
                TriremeError(
                    .unavailable,
                    "the command was not executed: \(sentence); try again, or use another replica" as Sentence)
            )
        })
}
