// Commands that are executed once, in whichever shard their keys are.

/// A session in each shard that it has used. Any number of tasks may share it.
///
/// In a shard that runs on this host it is a ``Session`` of that replica, and ends with it, unless a drain takes the replica away. In any other it is a remote client's, and
/// goes on through the failure of a replica. Commands to different shards may overtake each other.
public final class ShardSession: Sendable {
    let router: ShardRouter
    /// The host finishes transactions only while somebody has its links.
    private let host: HostLinks

    init(_ host: HostLinks, idle: Duration) {
        self.host = host
        let local = host.local
        router = ShardRouter(host.router.atlas) { (shard) throws(TriremeError) in
            let detour = local.detour(of: shard.id)
            guard let replica = try local.replica(of: shard.id), !detour.isOn else {
                try local.checkIsNotAlone(in: shard.id, members: host.others.count(of: shard.id))
                return try host.others.forSession(idle: idle).link(to: shard)
            }
            return SessionLink(replica, idle: idle, detour, reads: try host.router.link(to: shard.id)) {
                (session) throws(TriremeError) in
                try host.others.forSession(idle: idle, continuing: session).link(to: shard)
            }
        }
    }

    /// Submits a command to the shard of its key, again if need be, and waits for its reply.
    ///
    /// - Throws: as ``Session/submit(_:deadline:durability:timeout:)``. After `sessionEnded` or `stopped`, make another session.
    public func submit(_ command: [UInt8], key: ShardKey, deadline: Deadline? = nil, timeout: Duration? = nil)
        async throws(TriremeError) -> [UInt8]
    {
        try await submitWithPosition(command, key: key, deadline: deadline, timeout: timeout).reply
    }
    /// As ``submit(_:key:deadline:timeout:)``, and with the command's position in its shard's order.
    public func submitWithPosition(
        _ command: [UInt8], key: ShardKey, deadline: Deadline? = nil, timeout: Duration? = nil
    )
        async throws(TriremeError) -> (reply: [UInt8], position: CommandPosition)
    {
        try await router.submit(command, range: key.range, deadline: deadline, timeout: timeout)
    }

    /// Ends its session in every shard. One that is not reached within the timeout expires by itself.
    public func close(timeout: Duration = .seconds(1)) async { await router.close(timeout: timeout) }
}
