// The name under which a cluster knows a session's command.
import TriremeCore
import TriremeRuntime

/// Names one command of a session. Of all commands that are sent with one session and number, the cluster executes the first one only.
///
/// A ``Session`` makes these itself. Other clients take them from ``SessionNumbers``, or count on their own, from 0.
public struct CommandID: Hashable, Sendable {
    /// A number is less than this above ``oldestUnanswered``.
    public static var window: Int { Limits.sessionWindow }

    /// The open session that the command belongs to.
    public var session: SessionID
    /// The command's number within its session. A retry has the same number as the first copy.
    public var number: UInt64
    /// The lowest number whose outcome the client may still ask for. The cluster forgets the replies below it, and executes no such number
    /// any more. A retry may name a higher one than its first copy did.
    public var oldestUnanswered: UInt64

    /// Names a command, for a client that counts a session's commands itself.
    @inlinable public init(session: SessionID, number: UInt64, oldestUnanswered: UInt64) {
        self.session = session
        self.number = number
        self.oldestUnanswered = oldestUnanswered
    }
}

extension Envelope {
    @inline(__always)
    init(_ id: CommandID?, _ deadline: Deadline?, in cluster: ClusterID) throws(TriremeError) {
        self.init()
        self.deadline = deadline?.word ?? 0
        guard let id else { return }
        guard id.session.cluster == cluster, id.session.number != 0, id.oldestUnanswered <= id.number,
            id.number - id.oldestUnanswered < Limits.sessionWindow, id.number < Self.numberMaximum / 2
        else { throw Self.refusal(of: id, in: cluster) }
        (session, number, oldestUnanswered) = (id.session.number, id.number, id.oldestUnanswered)
    }

    /// For a ``SessionControl``. Only an opening has no `id`.
    init(controlling id: CommandID?, in cluster: ClusterID) throws(TriremeError) {
        try self.init(id, nil, in: cluster)
        isControl = true
    }

    @inline(never)
    private static func refusal(of id: CommandID, in cluster: ClusterID) -> TriremeError {
        // A cluster that has begun with a backup gives the numbers of later sessions again ◆.
        guard id.session.cluster == cluster else { return .foreignSession(id.session, here: cluster) }
        guard id.session.number != 0 else { return .sessionEnded }
        return TriremeError(
            .invalidArgument,
            "the command's number is \(id.number), and \(.oldestUnanswered) is \(id.oldestUnanswered); a number must be 0 to "
                + "\(Limits.sessionWindow - 1) above that, and below 2^61: wait for older outcomes\(.notForC(", or take the numbers from SessionNumbers"))"
        )
    }
}

extension SessionControl {
    /// - Throws: for an idle timeout out of range.
    package static func open(idle: Duration, _ limits: Configuration.Sessions) throws(TriremeError) -> SessionControl {
        try SessionID.check(idle: idle)
        return .open(
            idleMicroseconds: idle.wholeNanoseconds / 1_000,
            SessionLimits(
                sessions: limits.maximum, replyBytes: limits.replyBytes, keptBytes: limits.keptMebibytes << 20))
    }
}
