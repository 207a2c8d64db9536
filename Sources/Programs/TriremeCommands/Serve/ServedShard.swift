// The ports and the page of one shard in `serve`. Whatever happens to it, the host's other shards go on.
import Logging
import Synchronization
import Trireme
import TriremeAdmin
import TriremeCore
import TriremeRuntime
import TriremeShards

/// Tells the supervisor, the pages and the log what its replica does.
final class ServedShard: ShardFront {
    let logger: Logger
    let keys: KeyReload
    private let incarnation: ShardSupervisor.Incarnation
    private let host: ServedHost
    private let site: AdminSite
    private let adminAddress: HostPort?
    private let starter: ShardStart.Starter
    private let served: ServedReplica
    private let watch: Mutex<StartWatch>
    private var id: Int { incarnation.part.shard }

    init(
        _ incarnation: ShardSupervisor.Incarnation, at host: ServedHost, site: AdminSite, adminAddress: HostPort?,
        logger: Logger
    ) {
        let part: HostPlan.Part = incarnation.part
        (self.incarnation, self.host, self.site, self.adminAddress) = (incarnation, host, site, adminAddress)
        (self.logger, keys) = (logger, KeyReload(logger: logger))
        watch = Mutex(StartWatch(subject: "shard \(part.shard)", host.announcer))
        let place = ReplicaPlace(
            configuration: part.configuration, id: part.member, directory: part.directory, source: host.source,
            access: host.access, logger: logger, site: site)
        let made = host.service.makeShard(part.shard, at: place)
        starter = made.start
        served = ServedReplica(place: place, front: made.front, port: host.port) { [site = host.site] in
            site.shards.configurationInForce
        }
    }

    func start(_ shard: ShardStart) async throws(TriremeError) -> Replica { try await starter(shard) }
    func note(_ progress: StartProgress) { watch.withLock { $0.note(progress) } }

    func serve(_ replica: Replica, until end: @escaping @Sendable () -> ShardEnd?) throws {
        keys.attach(replica.host)
        if let adminAddress { replica.host.announce(adminAddress: adminAddress) }
        try served.serve(replica, until: end) { words in
            host.announcer.say("shard \(id) \(words)")
            incarnation.noteServing()
        } ends: { failure in
            if let failure { note(failure, cause: nil) }
        }
    }

    func note(failure: any Error) {
        note((failure as? TriremeError).map(incarnation.part.reason) ?? "\(failure)", cause: failure)
    }

    private func note(_ failure: Sentence, cause: (any Error)?) {
        guard let before = host.supervisor[id], before.failure == nil else { return }
        if failure.cause == .memberRemoved { host.site.leave(id) }
        site.note(failure: failure.text)
        if !before.isLeaving {
            host.logger.error(
                "shard \(id) \(before.isStarting ? "cannot start" : "has ended"): \(failure.text.printable)")
        }
        _ = incarnation.noteFailure(TriremeError(.stopped, failure, cause: cause))
    }
}
