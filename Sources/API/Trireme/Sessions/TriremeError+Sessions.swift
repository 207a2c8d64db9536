// What a service is told about sessions, deadlines and large commands.
import TriremeCore

extension TriremeError {
    /// The cause of an `outcomeUnknown` that a retry would only repeat.
    struct UselessReply: Error {}

    /// Whether another attempt, here or at another replica, may have another outcome.
    package var isWorthRetrying: Bool {
        if code == .outcomeUnknown { return !(cause is UselessReply) }
        // A cluster that has a session has the version for it. This replica does not know that yet.
        return [.unavailable, .stopped, .diskFull, .damagedLog, .unsupportedVersion].contains(code)
    }

    static let expired = TriremeError(.expired, "the command was not ordered by its deadline: it was not executed")
    static let sessionEnded = TriremeError(
        .sessionEnded, "the session is closed or has expired, so nothing more of it is executed: open a new one")
    static let tooManySessions = TriremeError(
        .tooManySessions,
        "as many sessions are open as \(.swift("Configuration.sessions.maximum", c: "maximum_sessions")) allows: close some, wait until idle ones expire, or raise it"
    )
    static let replyDropped = TriremeError(
        .replyDropped,
        "the command was executed, and its reply was not kept: read the state; for a retry raise "
            + "\(.swift("Configuration.sessions.replyBytes or keptMebibytes", c: "session_reply_bytes or session_kept_mebibytes")), "
            + "and otherwise replyBudgetMebibytes, unless an upgrade has changed the type of replies")
    static let numberRetired = TriremeError(
        .numberRetired,
        "the command's number is below an \(.oldestUnanswered) that its session has sent, so its outcome is forgotten: give a new command a new number"
    )
    static let malformedEnvelope = TriremeError(
        .internal,
        "the command was not executed, since its pieces were a minute apart, or malformed: submit it again, and report this if its replica was not cut off"
    )
    static let sessionWindowIsFull = TriremeError(
        .overloaded,
        "the session's oldest request is \(Limits.sessionWindow) commands back: release prepared requests once they have their outcome"
    )

    static func foreignSession(_ session: SessionID, here: ClusterID) -> TriremeError {
        TriremeError(
            .wrongCluster,
            "the session is of cluster \(session.cluster), and this is cluster \(here): open a new session here")
    }
}
