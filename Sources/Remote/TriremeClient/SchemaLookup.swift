// Asks a cluster for its service's schema, on the caller's thread.

extension ServiceSchema {
    /// Any shard tells it, so it asks all at once. A shard that is down holds nothing up.
    ///
    /// - Parameter settings: as for ``RemoteShards``.
    /// - Throws: as ``RemoteClient/connect(timeout:)``; `invalidArgument` where the service is not typed.
    package static func fetch(with settings: RemoteSettings, timeout: Duration) throws(TriremeError) -> ServiceSchema {
        let (deadline, guide) = (ContinuousClock.now + timeout, try RemoteClient(settings.with(nil), wantsMap: true))
        try guide.connect(timeout: timeout)
        guard let map = guide.map else {
            throw TriremeError(.internal, "the client has connected, and has no shard map")
        }
        var asking = settings.with(nil).guided(by: map)
        (asking.asksForSchema, asking.claimsRanges) = (true, false)
        var (clients, shards) = ([RemoteClient](), map.shards[...])
        while true {
            // Most often the first shard answers before the second is asked.
            if let shard = shards.popFirst() { clients.append(try RemoteClient(asking.ofShard(shard))) }
            for client in clients where try client.connects(within: .milliseconds(100) / clients.count) {
                return try told(to: client)
            }
            guard .now < deadline else { throw clients[0].timedOut(after: timeout) }
        }
    }

    private static func told(to client: RemoteClient) throws(TriremeError) -> ServiceSchema {
        guard let stored = client.toldSchema else {
            throw TriremeError(
                .invalidArgument,
                "the cluster tells no schema, since its service is not typed: send it bytes")
        }
        guard let schema = ServiceSchema(stored) else {
            throw TriremeError(.unsupportedVersion, "this client cannot read the service's schema: upgrade the client")
        }
        return schema
    }
}
