// How a host reaches the replicas of other hosts: as a remote client of each shard.

struct OtherHosts: Sendable {
    private var settings: RemoteSettings

    init(_ configuration: Configuration, user: ShardHost.User?, schema: ServiceSchema?) {
        settings = RemoteSettings(addresses: configuration.guideAddresses, user: user?.name, secret: user?.secret)
        settings.schema = schema
        settings.renewedSecret = user?.renewedSecret
        settings.tls = configuration.tls.map { tls in
            let presents = tls.clientAuthority != nil
            return RemoteSettings.TLS(
                authority: tls.authority, certificate: presents ? tls.certificate : nil,
                privateKey: presents ? tls.privateKey : nil)
        }
    }

    /// The same for links whose session ends for good when it expires.
    func forSession(idle: Duration) -> OtherHosts {
        var hosts = self
        (hosts.settings.sessionIdle, hosts.settings.renewsSession) = (idle, false)
        return hosts
    }

    /// - Parameter failure: why this host's own replica does not run, where it has one.
    func link(to shard: ShardMap.Entry, failure: TriremeError?) throws(TriremeError) -> any ShardLink {
        guard shard.addresses.isEmpty else { return try makeRemoteLink(settings, to: shard) }
        if let failure { throw TriremeError(.stopped, failure.message, cause: failure) }
        throw TriremeError(
            .invalidConfiguration,
            "shard \(shard.id) does not run on this host, and none of its hosts has a clientPort: give them one in the configuration"
        )
    }
}
