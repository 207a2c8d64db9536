// The name under which a cluster knows a session.
import TriremeConfiguration

/// Names a session at every replica of its cluster. Its ``description`` can travel to another process, and ``init(_:)`` reads that back.
public struct SessionID: Hashable, Sendable, LosslessStringConvertible {
    /// The cluster that opened the session. Another cluster refuses its commands.
    public let cluster: ClusterID
    /// What the state machine sees (``CommandContext/session``). A cluster never gives a number twice.
    public let number: UInt64

    /// Puts the name of an open session together from parts that you have stored. It opens no session.
    public init(cluster: ClusterID, number: UInt64) {
        self.cluster = cluster
        self.number = number
    }
    /// From the reply to ``Client/submitOpenSession(idle:tag:)``; `nil` for bytes that are not such a reply.
    public init?(reply: UnsafeRawBufferPointer, in cluster: ClusterID) {
        guard reply.count == 8 else { return nil }
        self.init(cluster: cluster, number: reply.loadUnaligned(as: UInt64.self))
    }
    /// From the text of ``description``; `nil` for anything else.
    public init?(_ description: String) {
        let parts = description.split(separator: ":", maxSplits: 1, omittingEmptySubsequences: false)
        guard parts.count == 2, let cluster = ClusterID(String(parts[0])), let number = UInt64(parts[1]) else {
            return nil
        }
        self.init(cluster: cluster, number: number)
    }
    /// Cluster and number, with a colon between them.
    public var description: String { "\(cluster):\(number)" }

    /// - Throws: for an idle timeout that no session can have.
    package static func check(idle: Duration) throws(TriremeError) {
        guard (Duration.milliseconds(10) ... .seconds(30 * 86_400)).contains(idle) else {
            throw TriremeError(.invalidArgument, "a session's idle timeout is \(idle); it must be 10 ms to 30 days")
        }
    }
}
