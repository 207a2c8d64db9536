// How a host reaches the replicas of other hosts: as a remote client of each shard.

struct OtherHosts: Sendable {
    private var settings: RemoteSettings
    private let network: HostNetwork
    private let present: @Sendable () -> Configuration

    /// - Parameter present: gives the host's configuration, which follows the directory.
    init(
        _ present: @escaping @Sendable () -> Configuration, user: ShardHost.User?, schema: ServiceSchema?,
        _ network: HostNetwork
    ) {
        let configuration = present()
        (self.present, self.network) = (present, network)
        settings = RemoteSettings(addresses: configuration.guideAddresses, user: user?.name, secret: user?.secret)
        (settings.schema, settings.reportsSessionEnd) = (schema, false)
        settings.renewedSecret = user?.renewedSecret
        settings.tls = configuration.tls.map { tls in
            let presents = tls.clientAuthority != nil
            return RemoteSettings.TLS(
                authority: tls.authority, certificate: presents ? tls.certificate : nil,
                privateKey: presents ? tls.privateKey : nil)
        }
    }

    var admitThisHost: Bool { !HostLinks.isLockedOut(present(), hasUser: settings.user != nil) }

    private var isAdmittedAsClient: Bool {
        let file = present()
        return (file.usersFile == nil || settings.user != nil)
            && (file.hostRestriction == nil || file.members.allSatisfy { IPAddress.isLoopback($0.address) })
    }

    /// The same for links whose session ends for good when it expires.
    func forSession(idle: Duration, continuing session: Session? = nil) -> OtherHosts {
        var hosts = self
        hosts.settings.inheritedSession = session.map { ($0.id.number, $0.nextNumber) }
        (hosts.settings.sessionIdle, hosts.settings.renewsSession) = (idle, false)
        return hosts
    }

    /// How many members of a shard take commands.
    func count(of shard: Int) -> Int { present().shard(shard)?.members.count { $0.role != .witness } ?? 0 }

    func link(to shard: ShardMap.Entry) throws(TriremeError) -> any ShardLink {
        try makeRemoteLink(settings(for: shard), to: shard)
    }

    /// - Parameter base: in the place of the host's own settings, but for its way in.
    func settings(for shard: ShardMap.Entry, like base: RemoteSettings? = nil) throws(TriremeError) -> RemoteSettings {
        let directions: @Sendable () -> Result<[String], TriremeError> = { [present] in
            let file = present()
            return file.removedShards.contains { $0.id == shard.id }
                ? .failure(.removed(shard: shard.id)) : .success(file.linkAddresses(ofShard: shard.id))
        }
        // Until there is a directory, other hosts may run a release that lets them in only as clients.
        let isClient = !shard.addresses.isEmpty && isAdmittedAsClient
        var (settings, entry) = (base ?? settings, shard)
        settings.keyedTLS = { [network] in
            guard network.version > 0 || !isClient, !network.hearsKeyless else { return nil }
            return network.cipher.session(isServer: false)
        }
        settings.addressForHosts = { [present] told in
            let file = present()
            guard file.members.contains(where: { !$0.clientAddresses.isEmpty }),
                let member = try? file.ofShard(shard.id).members.first(where: { $0.shardAddress?.lowercased() == told }
                ), let port = member.shardPort
            else { return told }
            return IPAddress.join(member.address, port)
        }
        (settings.directions, entry.addresses) = (directions, try directions().get())
        return settings.ofShard(entry)
    }
}
