// The one error that a service sees.
import TriremeBasics

/// What went wrong: a code to branch on, one sentence for a person, and what lay beneath it.
///
/// The message names what was wrong, the value found, the value needed and how to mend it.
public struct TriremeError: Error, Sendable, CustomStringConvertible {
    /// A kind of failure. New ones may be added, so a `switch` needs a default.
    public struct Code: Hashable, Sendable, CustomStringConvertible {
        /// The code's name as Swift spells it, such as `overloaded`.
        public let description: String
        /// For a code that a replica has named. It may be newer than this program.
        package init(_ name: String) { description = name }

        /// The configuration breaks a rule, or a setting is unknown or has a wrong type.
        public static let invalidConfiguration = Code("invalidConfiguration")
        /// An argument of a call is out of its range.
        public static let invalidArgument = Code("invalidArgument")
        /// The data directory is not prepared, or is not what was asked for.
        public static let dataDirectory = Code("dataDirectory")
        /// Another process holds the data directory.
        public static let locked = Code("locked")
        /// The log belongs to another cluster or replica.
        public static let wrongCluster = Code("wrongCluster")
        /// The log lost or changed what it had made durable.
        public static let damagedLog = Code("damagedLog")
        /// The disk is full: a replica does not start, or takes no commands until there is room.
        public static let diskFull = Code("diskFull")
        /// The disk failed.
        public static let storage = Code("storage")
        /// The network cannot be used as configured.
        public static let network = Code("network")
        /// The machine lacks, or forbids, what is needed: io_uring, memory, processors.
        public static let unsupportedMachine = Code("unsupportedMachine")
        /// A newer release of Trireme, or a newer version of the state machine, wrote what is stored. Or a call needs a newer cluster version.
        public static let unsupportedVersion = Code("unsupportedVersion")
        /// The state machine could not write a snapshot, or did not restore one as it was written.
        public static let stateMachine = Code("stateMachine")
        /// Nothing is decided at present, since too few members are heard, say: the command was not executed. Another replica may take it.
        public static let unavailable = Code("unavailable")
        /// There is no room for another command now.
        public static let overloaded = Code("overloaded")
        /// The command is larger than ``Configuration/maximumCommandBytes``, or a query fits into no batch.
        public static let commandTooLarge = Code("commandTooLarge")
        /// More copies were asked for than there are members.
        public static let unattainableDurability = Code("unattainableDurability")
        /// The replica has ended.
        public static let stopped = Code("stopped")
        /// The task was cancelled, or its time was up, before the replica took the command: it was not executed.
        public static let notSubmitted = Code("notSubmitted")
        /// The command was under way when the replica ended, the task was cancelled or its time was up, or nothing was decided for too long: it
        /// may have been executed or not. A command whose reply the state machine got wrong has this code too.
        public static let outcomeUnknown = Code("outcomeUnknown")
        /// The command was not ordered by its deadline. It was not executed; with a session, no copy of it was or will be.
        public static let expired = Code("expired")
        /// The session is closed or has expired. This copy of the command was not executed; an earlier one may have been.
        public static let sessionEnded = Code("sessionEnded")
        /// As many sessions are open as ``Configuration/Sessions/maximum`` allows.
        public static let tooManySessions = Code("tooManySessions")
        /// An earlier copy of the command was executed, and its session has not kept the reply.
        public static let replyDropped = Code("replyDropped")
        /// The session's client has said that it no longer waits for this number. This copy was not executed; an earlier one may have been.
        public static let numberRetired = Code("numberRetired")
        /// Entries that follow a position of a feed are no longer kept. The cause is a `TrimmedFeed`, which names the position to go on from.
        public static let trimmed = Code("trimmed")
        /// A replica has refused a remote client's name or secret, or one of the two has refused the other's certificate.
        public static let unauthenticated = Code("unauthenticated")
        /// The remote client's user lacks the permission.
        public static let notPermitted = Code("notPermitted")
        /// A transaction has locked the key. The command, query or transaction had no effect, and may be sent again.
        public static let conflict = Code("conflict")
        /// A mistake in Trireme itself.
        public static let `internal` = Code("internal")
    }

    /// The kind of failure. Branch on this, since the words of ``message`` may change.
    public var code: Code
    /// One sentence: what, found, needed, how to mend it.
    public var message: String {
        get { sentence.text }
        set { sentence = Sentence(newValue) }
    }
    /// The message with its cause and its remedies as values.
    package var sentence: Sentence
    /// The error that caused this one, if any.
    public var cause: (any Error)?
    /// What `about` has put before the message.
    private var subject: String?

    /// Makes an error of your own, for a test double or a wrapper, say.
    public init(_ code: Code, _ message: String, cause: (any Error)? = nil) {
        (self.code, sentence, self.cause) = (code, Sentence(message), cause)
    }
    @_disfavoredOverload
    package init(_ code: Code, _ sentence: Sentence, cause: (any Error)? = nil) {
        (self.code, self.sentence, self.cause) = (code, sentence, cause)
    }

    /// The same error with the shard or the file that it is about before its message, unless it stands there already.
    package func about(_ subject: String) -> TriremeError {
        guard subject != self.subject else { return self }
        var named: TriremeError = self
        (named.sentence, named.subject) = (Sentence(subject + ": ") + sentence, subject)
        return named
    }
    package func worded(_ wording: Wording) -> TriremeError {
        TriremeError(code, sentence.worded(wording), cause: cause)
    }

    /// The same text as ``message``.
    public var description: String { message }
}

extension TriremeError: Explained {}

/// Gives the errors of `body` the calls of the Swift library as their remedies, in the place of the command's flags.
package func wordedForSwift<Value>(_ body: () throws(TriremeError) -> Value) throws(TriremeError) -> Value {
    do { return try body() } catch { throw error.worded(.swift) }
}

/// The cause of a read's error where its caller has stopped waiting.
package struct AbandonedRead: Error {
    package let reason: Sentence
    package init(reason: Sentence) { self.reason = reason }
}

/// The cause of an error that may pass by itself: a disk that is not mounted yet, a secret that an agent has yet to deliver, a name that is moving.
package struct PassingCause: Error {
    package init() {}
}
