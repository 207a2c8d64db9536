// The bounds of the RESP front end, each with its unit and its reason.
import Trireme
import TriremeKeyValue
import TriremeRuntime

/// Settings of a ``RespServer``.
package struct RespConfiguration: Sendable {
    /// Most connections of all event loops together; further ones get Redis's own error. Fewer where the process may not open so many files.
    package var connectionsMaximum = 10_000
    /// Users and TLS. `nil`: everybody is admitted, in plaintext.
    package var access: (any RespAccess)?
    /// Set where the replica is one of a shard, and so a node of a Redis Cluster.
    package var node: RespClusterNode?
    package var admission: AdmissionPolicy = AdmissionPolicy()
    /// That of the replica. By default, commands wait for room without a bound.
    package var overload: Overload = Overload()
    var restrictsAccess: Bool { access.map { $0.needsUsers || $0.serverTLS != nil } ?? false }
    /// Commands of one connection that are on their way; then its socket is not read until some have been answered. More than
    /// any benchmark's pipeline, so that it binds only who sends without end.
    package var pipelineMaximum = 1_024
    /// Replies of one connection that are gathered before they go to its socket, in bytes.
    package var outputBytesMaximum = 1 << 20
    /// Replies of one connection that its client does not read, in bytes; then nothing more of it is executed. ``RespReplyRoom``
    /// bounds the replies in flight. Libraries write whole pipelines before they read, and wait for ever
    /// where those are not taken.
    package var unreadBytesMaximum = 64 << 20
    /// The same of all connections of one event loop together. Beyond it those whose replies wait are treated as if each had reached its own
    /// bound.
    package var unreadBytesOfAllMaximum = 512 << 20
    /// How long a client may read nothing while it has so many unread replies, in seconds; then its connection is closed.
    package var unreadSeconds = 5
    /// The same as long as all connections together are within their bound.
    package var calmUnreadSeconds: Int = 60
    /// Most bytes that the connections of one event loop hold of large commands and transactions that they have not submitted yet. Beyond it,
    /// those that are larger than a batch are refused.
    package var largeInputBytesMaximum = 512 << 20
    /// Most bytes of one read from a socket.
    package var readBytes = 65_536
    /// How long a client that has shut its sending side is waited for, in seconds: it may want its last replies, or be gone. A
    /// cluster has long elected a new sequencer by then; and where none can be, clients that give up and come again do not
    /// use up ``connectionsMaximum``. A client may also write for this long after its last reply (``RespLinger``).
    package var inputClosedSeconds = 10
    /// After so many seconds without a byte the system asks whether a client is still there.
    package var keepAliveSeconds = 300
    /// Whether the front end sends ticks until the state machine has timers (``RespClock``).
    package var keepsTime = true
    /// The cluster that the IDs of sessions name, and the limits that an opening carries.
    package var cluster = ClusterID(high: 0, low: 0)
    package var sessions = Configuration.Sessions()
    /// What TIME tells, in microseconds since 1970; `nil`: this host's clock.
    package var agreedTime: @Sendable () -> UInt64? = { nil }
    /// What INFO tells beside the front end's own lines: name and value.
    package var information: @Sendable () -> [(String, String)] = { [] }
    /// Of the state of this replica, for INFO: one for each partition.
    package var figures: [KeyValueFigures] = []
    /// What CONFIG GET tells: name and value.
    var settings: [(String, String)] {
        [
            ("appendonly", "yes"), ("databases", "1"), ("maxmemory", "\(storeBytesMaximum)"),
            ("maxmemory-policy", "noeviction"),
            ("replica-read-only", "no"), ("save", ""), ("slave-read-only", "no"),
            ("timeout", "0"),
        ]
    }

    package init() {}

    /// The limit on the store's bytes that is in force; 0 for none.
    var storeBytesMaximum: Int { figures.reduce(0) { $0 + ($1.quota.lowest ?? 0) } }

    /// With the node's part of the memory that all nodes of its host may hold for clients. Two of the largest commands still fit.
    var divided: RespConfiguration {
        guard let nodes = node?.host.nodeCount else { return self }
        func part(_ bytes: Int) -> Int { max(bytes / nodes, min(bytes, 128 << 20)) }
        var divided = self
        divided.unreadBytesOfAllMaximum = part(unreadBytesOfAllMaximum)
        divided.largeInputBytesMaximum = part(largeInputBytesMaximum)
        return divided
    }
}
