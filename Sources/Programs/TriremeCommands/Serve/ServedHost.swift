// A host with shards in `serve`: it embeds a ``ShardHost``, gives each shard a page and its service's front, and passes the operator's requests on.
import Logging
import Synchronization
import Trireme
import TriremeAccess
import TriremeAdmin
import TriremeShards
import TriremeTerminal

final class ServedHost: HostFront {
    /// After so long a shard that does not end is left behind. A replica itself waits 5 s for its disk's last writes.
    private static let endTimeout: Duration = .seconds(20)

    let id: Int
    let service: any HostService
    let port: ClientPort
    let site: HostSite
    /// Its lines are on the host's page.
    let logger: Logger
    let source: String
    let access: Access
    let announcer: Announcer
    private let baseLogger: Logger
    private let readFile: @Sendable () throws -> Configuration
    private let keysByShard: Mutex<[Int: KeyReload]> = Mutex([:])

    /// - Parameters:
    ///   - present: the member's file, with the directory's hosts and shards.
    ///   - readFile: reads the cluster file again.
    init<Service: ServedService>(
        _ served: Service, _ member: ServedMember, _ present: Configuration, plan: HostPlan, path: String, format: Bool,
        joins: Bool,
        access: Access,
        user: ShardHost.User?,
        announcer: Announcer,
        logger: Logger, readFile: @escaping @Sendable () throws -> Configuration
    ) throws {
        let log = RecentLogLines()
        let listening = log.listening(to: logger)
        (id, source) = (member.id, member.source)
        (self.access, self.announcer, self.readFile) = (access, announcer, readFile)
        (self.logger, baseLogger) = (listening, logger)
        let start = HostStart(
            member.configuration, member.id, path, format, joins, user, listening, nil, isDaemon: true)
        service = try served.makeHost(start, access: access) { (start) throws(TriremeError) in
            try ShardHost(opening: start, present, plan: plan)
        }
        port = Service.port
        let embedded: ShardHost = service.host
        site = HostSite(
            present, host: member.id, log: log, wording: .command,
            gate: AdminGate(access) { listening.warning("\($0)") },
            owners: { [atlas = embedded.router.atlas] in atlas.presentShards },
            directory: { [steward = embedded.steward] in steward.status?.summary },
            keepers: { [keepers = embedded.base.keepers] in keepers.report })
    }

    var embedded: ShardHost { service.host }
    var supervisor: ShardSupervisor { embedded.base.supervisor }
    var shards: [ShardSupervisor.Status] { supervisor.shards }
    /// Of the shards that have not failed.
    var keys: [KeyReload] {
        shards.filter { $0.failure == nil }.compactMap { shard in keysByShard.withLock { $0[shard.id] } }
    }

    // MARK: What the host tells its front

    func adopt(_ configuration: Configuration) throws(TriremeError) {
        try service.adopt(configuration)
        site.adopt(configuration)
    }

    func attach(to incarnation: ShardSupervisor.Incarnation, of file: Configuration) -> any ShardFront {
        let (part, log) = (incarnation.part, RecentLogLines())
        let page = AdminSite(
            file.withAdminAddresses(part.configuration, ofShard: part.shard), replica: part.member,
            directory: part.directory, log: log, wording: .command, gate: site.gate, shard: part.shard)
        let shard = ServedShard(
            incarnation, at: self, site: page, adminAddress: file.member(id)?.adminAddress.flatMap(HostPort.init),
            logger: part.logger(log.listening(to: baseLogger)))
        site.add(page, asShard: part.shard)
        keysByShard.withLock { $0[part.shard] = shard.keys }
        return shard
    }

    func drop(shard: Int) { site.drop(shard) }

    // MARK: What the operator asks for

    /// Starts the shards of the plan, and from then on follows the directory.
    func start(_ plan: HostPlan, founding: Int?) throws {
        service.begin()
        try blocking { try await self.embedded.begin(plan, behind: self, founding: founding) }
        guard let founding, supervisor[founding] == nil else { return }
        do { _ = try reload(founding: founding) } catch {
            logger.error(
                "shard \(founding) is not founded, since \(error); then run trireme shard reload --found \(founding)")
        }
    }

    /// Starts a shard that does not run, as the cluster file describes it now. Calls come one at a time.
    func start(shard: Int, joins: Bool) throws {
        if let former = supervisor[shard], former.isClaimed {
            throw CLIError(
                former.failure == nil
                    ? "shard \(shard) runs here already"
                    : "shard \(shard) has not closed its files yet: try again, or restart the host if its disk hangs")
        }
        try adoptFile()
        try blocking { [embedded] in try await embedded.start(shard: shard, joins: joins) }
    }

    private func adoptFile(founding: Int? = nil) throws {
        guard !embedded.isEnding else { throw CLIError("host \(id) is ending") }
        let file = try readFile()
        do { try blocking { [embedded] in try await embedded.adopt(file, founding: founding) } } catch {
            throw CLIError("\(source): \(error)")
        }
    }

    /// Learns of the shards that were added to the cluster file, and founds one of them. Calls come one at a time.
    ///
    /// - Returns: the shards that the file gives this host, and that have not started here.
    func reload(founding: Int?) throws -> [Int] {
        try adoptFile(founding: founding)
        return try blocking { [embedded] in try await embedded.found(added: founding) }
    }

    /// Ends all shards side by side. Returns those that are stuck.
    func end() -> [Int] {
        service.retire()
        let stuck: [Int] = embedded.endFronts(within: Self.endTimeout)
        // A shard that is stuck may still use its event loop.
        if stuck.isEmpty { service.stop() }
        return stuck
    }
}

extension ServedHost: OperatedHost {
    var isEmbedded: Bool { false }
    var steward: Steward { embedded.steward }
    var links: HostLinks { embedded.links }
    var hosted: HostedShards { site.shards }
    var status: JSON? { .object(site.status.json) }
    var isWithoutTransactions: Bool { service.isWithoutTransactions }
    var hasRanges: Bool { service.hasRanges }
    func reachAll() throws(TriremeError) -> Coordinator { try service.reachAll() }
}
