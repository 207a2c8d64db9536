// How a service gives the shards of its host one admin server.
import Synchronization
import Trireme
import TriremeCore

extension ReplicaAdmin {
    /// The shards of a host at one moment: those that run, and why the others do not.
    public typealias Shards = (replicas: [Int: Replica], failures: [Int: TriremeError])

    /// Serves the pages of a host with shards, as `trireme serve` does. ``Replica/serveAdmin(on:)`` says who may read them.
    ///
    /// ```swift
    /// let admin = try await ReplicaAdmin.serve(host: 0, of: configuration) { (host.replicas, host.failures) }
    /// ```
    ///
    /// - Parameters:
    ///   - host: its id in the configuration.
    ///   - configuration: the whole one, with its shards.
    ///   - address: `nil`: the host's `adminAddress`.
    ///   - inForce: gives the host's `configurationInForce`, so the pages follow changes of hosts and shards.
    ///   - shards: called for each request and once a second, so the pages follow a shard that is restarted.
    /// - Throws: as ``Replica/serveAdmin(on:)``.
    public static func serve(
        host: Int, of configuration: Configuration, on address: String? = nil,
        inForce: (@Sendable () -> Configuration)? = nil, shards: @escaping @Sendable () -> Shards
    ) async throws(TriremeError) -> ReplicaAdmin {
        guard !configuration.shards.isEmpty, configuration.member(host) != nil else {
            throw TriremeError(
                .invalidArgument,
                "\(.notForC("serveAdmin: "))the configuration has no shards, or no host \(host): pass the one that the host was started with"
            )
        }
        let wanted = try configuration.adminAddress(address, of: host)
        return try await listen(
            try EmbeddedHostSite(inForce ?? { configuration }, host: host, shards: shards), at: wanted)
    }
}

/// A ``HostSite`` that looks for itself which replicas run.
private final class EmbeddedHostSite: AdminPages {
    private let site: HostSite
    private let present: @Sendable () -> Configuration
    private let host: Int
    private let shards: @Sendable () -> ReplicaAdmin.Shards
    private let pages: Mutex<[Int: AdminSite]> = Mutex([:])

    init(
        _ present: @escaping @Sendable () -> Configuration, host: Int,
        shards: @escaping @Sendable () -> ReplicaAdmin.Shards
    )
        throws(TriremeError)
    {
        let (configuration, log) = (present(), RecentLogLines())
        let warn = shards().replicas.values.first?.host.warn
        let gate = try AdminGate(configuration) {
            log.note($0, isWarning: true)
            warn?($0)
        }
        site = HostSite(
            configuration, host: host, log: log, wording: shards().replicas.values.first?.host.wording ?? .swift,
            gate: gate,
            keepers: { shards().replicas.values.first?.host.keeping?.report })
        (self.present, self.host, self.shards) = (present, host, shards)
    }

    var gate: AdminGate { site.gate }
    func listens(at address: HostPort) { site.listens(at: address) }
    func sample() {
        refresh()
        site.sample()
    }
    func answer(_ request: AdminRequest) async -> AdminAnswer? {
        refresh()
        return await site.answer(request)
    }

    private func refresh() {
        let ((replicas, failures), configuration) = (shards(), present())
        site.adopt(configuration)
        if let control = replicas.values.lazy.compactMap(\.host.operatorAccess.control?.lead?.control).first {
            site.control.attach(control)
        }
        pages.withLock { pages in
            for shard in pages.keys where configuration.shard(shard)?.seat(of: host) == nil {
                pages[shard] = nil
                site.drop(shard)
            }
            for shard in configuration.shards {
                guard let seat = shard.seat(of: host) else { continue }
                let replica = replicas[shard.id]
                let isNew = pages[shard.id].map { page in replica.map { $0.host !== page.host } ?? false } ?? true
                if isNew { pages[shard.id] = add(replica, as: seat.id, ofShard: shard.id, in: configuration) }
                if replica == nil, let failure = failures[shard.id] { pages[shard.id]?.note(failure: failure.message) }
            }
        }
    }

    private func add(_ replica: Replica?, as member: Int, ofShard shard: Int, in configuration: Configuration)
        -> AdminSite?
    {
        guard let own = try? configuration.ofShard(shard) else { return nil }
        let directory = replica?.dataDirectory ?? ""
        let page = AdminSite(
            configuration.withAdminAddresses(own, ofShard: shard), replica: member, directory: directory,
            log: replica?.host.recentLogLines ?? RecentLogLines(), wording: replica?.host.wording ?? .swift, gate: gate,
            shard: shard)
        if let replica { page.attach(replica.host) }
        site.add(page, asShard: shard)
        return page
    }
}
