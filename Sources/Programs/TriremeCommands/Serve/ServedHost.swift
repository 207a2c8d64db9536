// A host with shards in `trireme serve`: it gives each shard a page and a thread, and takes the operator's requests to the supervisor.
import Glibc
import Logging
import Synchronization
import Trireme
import TriremeAccess
import TriremeAdmin
import TriremeShards
import TriremeTerminal

final class ServedHost: HostRunner {
    /// After so long a shard that does not end is left behind. A replica itself waits 5 s for its disk's last writes.
    private static let endTimeout: Duration = .seconds(20)

    let id: Int
    let site: HostSite
    let sharding: ServedLinks
    /// Its lines are on the host's page.
    let logger: Logger
    private let path: String
    private let source: String
    private let format: Bool
    private let access: Access
    let announcer: Announcer
    private let baseLogger: Logger
    private let readFile: @Sendable () throws -> Configuration
    private let keysByShard: Mutex<[Int: KeyReload]> = Mutex([:])
    private let ending: Atomic<Bool> = Atomic(false)
    /// The shards that have left this host, until their replicas have ended.
    private let dismissed: Mutex<Set<Int>> = Mutex([])

    /// - Parameters:
    ///   - present: the member's file, with the directory's hosts and shards.
    ///   - readFile: reads the cluster file again.
    init(
        _ member: ServedMember, _ present: Configuration, plan: HostPlan, path: String, format: Bool, joins: Bool,
        access: Access,
        user: ShardHost.User?,
        announcer: Announcer,
        logger: Logger, readFile: @escaping @Sendable () throws -> Configuration
    ) throws {
        let log = RecentLogLines()
        let listening = log.listening(to: logger)
        (id, source, self.path, self.format) = (member.id, member.source, path, format)
        (self.access, self.announcer, self.readFile) = (access, announcer, readFile)
        (self.logger, baseLogger) = (listening, logger)
        let base = try HostBase(
            member.configuration, present, plan: plan, dataDirectory: path, format: format, joins: joins, isDaemon: true
        ) {
            listening.warning("\($0)")
        }
        sharding = try ServedLinks(base, user: user, access: access, logger: listening)
        site = HostSite(
            present, host: member.id, log: log, wording: .command,
            gate: AdminGate(access) { listening.warning("\($0)") },
            owners: { [atlas = sharding.atlas] in atlas.presentShards },
            directory: { [steward = sharding.steward] in steward.status?.summary },
            keepers: { [keepers = base.keepers] in keepers.report })
    }

    var supervisor: ShardSupervisor { sharding.supervisor }
    var shards: [ShardSupervisor.Status] { supervisor.shards }
    var isEnding: Bool { ending.load(ordering: .relaxed) }
    /// Of the shards that have not failed.
    var keys: [KeyReload] {
        shards.filter { $0.failure == nil }.compactMap { shard in keysByShard.withLock { $0[shard.id] } }
    }

    func runs(_ shard: Int) -> Bool { !isEnding && !dismissed.withLock { $0.contains(shard) } }

    // MARK: What the directory asks for

    func adopt(_ configuration: Configuration) throws(TriremeError) {
        try sharding.adopt(configuration)
        site.adopt(configuration)
    }

    func start(_ part: HostPlan.Part, of file: Configuration, _ intent: ShardSupervisor.Intent) async {
        if !isEnding { try? launch(part, of: file, intent) }
    }

    func stop(shard: Int) async {
        dismissed.withLock { _ = $0.insert(shard) }
        while supervisor[shard]?.isClaimed == true { try? await Task.sleep(for: .milliseconds(20)) }
        dismissed.withLock { _ = $0.remove(shard) }
        site.drop(shard)
    }

    // MARK: What the operator asks for

    /// Starts the shards of the plan, and from then on follows the directory.
    func start(_ plan: HostPlan, joins: Bool, founding: Int?) throws {
        let base = sharding.base
        sharding.ports.review()
        for part in plan.parts {
            let asked: ShardSupervisor.Intent = part.shard == founding ? .found : .start(format: format, joins: joins)
            try launch(part, of: base.configuration, base.intent(for: part.shard) ?? asked)
        }
        sharding.steward.start(self)
        guard let founding, supervisor[founding] == nil else { return }
        do { _ = try reload(founding: founding) } catch {
            logger.error(
                "shard \(founding) is not founded, since \(error); then run trireme shard reload --found \(founding)")
        }
    }

    /// It returns at once.
    private func launch(_ part: HostPlan.Part, of file: Configuration, _ intent: ShardSupervisor.Intent) throws {
        let incarnation = try supervisor.begin(part, intent)
        let log = RecentLogLines()
        let logger = part.logger(log.listening(to: baseLogger))
        let page = AdminSite(
            file.withAdminAddresses(part.configuration, ofShard: part.shard), replica: part.member,
            directory: part.directory, log: log, wording: .command, gate: site.gate, shard: part.shard)
        let shard = ServedShard(
            incarnation: incarnation, host: self, site: page, keys: KeyReload(logger: logger),
            adminAddress: file.member(id)?.adminAddress.flatMap(HostPort.init),
            watch: StartWatch(subject: "shard \(part.shard)", announcer))
        site.add(page, asShard: part.shard)
        keysByShard.withLock { $0[part.shard] = shard.keys }
        shard.start { [self] mode in
            ServedReplica(
                configuration: part.configuration, id: part.member, directory: part.directory, source: source,
                mode: mode, placement: part.placement, access: access, logger: logger, site: page,
                shard: ServedReplica.Shard(
                    incarnation: incarnation, redis: sharding.redis, ports: sharding.ports, signals: sharding.signals,
                    keepers: sharding.base.keepers
                ) {
                    [site] in
                    site.shards.configurationInForce
                })
        }
    }

    /// Starts a shard that does not run, as the cluster file describes it now. Calls come one at a time.
    func start(shard: Int, joins: Bool) throws {
        guard !isEnding else { throw CLIError("host \(id) is ending") }
        if let former = supervisor[shard], former.isClaimed {
            throw CLIError(
                former.failure == nil
                    ? "shard \(shard) runs here already"
                    : "shard \(shard) has not closed its files yet: try again, or restart the host if its disk hangs")
        }
        let file = try adoptFile()
        let parts = try HostPlan.reserving(file, host: id, dataDirectory: path).parts
        guard let part = parts.first(where: { $0.shard == shard }) else {
            throw CLIError(
                "\(source) and the directory do not give host \(id) a shard \(shard): run trireme member add, and try again in a moment"
            )
        }
        try supervisor.list([part], of: file)
        try launch(part, of: file, sharding.base.intent(for: shard) ?? .start(format: format, joins: joins))
    }

    private func adoptFile(founding: Int? = nil) throws -> Configuration {
        let file = try readFile()
        do {
            if let founding { try file.checkMayFound(added: founding, at: id) }
            let present = try blocking { [sharding] in try await sharding.steward.reload(file) }
            if let founding { try present.checkMayFound(added: founding, at: id) }
            return present
        } catch { throw CLIError("\(source): \(error)") }
    }

    /// Learns of the shards that were added to the cluster file, and founds one of them. Calls come one at a time.
    ///
    /// - Returns: the shards that the file gives this host, and that have not started here.
    func reload(founding: Int?) throws -> [Int] {
        guard !isEnding else { throw CLIError("host \(id) is ending") }
        let file = try adoptFile(founding: founding)
        let parts = try HostPlan.reserving(file, host: id, dataDirectory: path).parts
        if let part = parts.first(where: { $0.shard == founding }), supervisor[part.shard]?.isClaimed != true,
            sharding.base.intent(for: part.shard) == nil
        {
            try supervisor.list([part], of: file)
            try launch(part, of: file, .found)
        }
        return parts.map(\.shard).filter { supervisor[$0] == nil }
    }

    /// Ends all shards side by side. Returns those that are stuck.
    func end() -> [Int] {
        ending.store(true, ordering: .relaxed)
        let deadline = ContinuousClock.now + Self.endTimeout
        while true {
            let left = shards.filter(\.isClaimed)
            // A shard that is stuck may still use its event loop.
            if left.isEmpty {
                sharding.stop()
                blocking { [sharding] in await sharding.redis.stop() }
            }
            guard !left.isEmpty, ContinuousClock.now < deadline else { return left.map(\.id) }
            usleep(10_000)
        }
    }
}

extension ServedHost: OperatedHost {
    var isEmbedded: Bool { false }
    var steward: Steward { sharding.steward }
    var links: HostLinks { sharding.links }
    var hosted: HostedShards { site.shards }
    var status: JSON? { .object(site.status.json) }
    var isWithoutTransactions: Bool { sharding.isWithoutTransactions }
    var hasRanges: Bool { true }
    func reachAll() throws(TriremeError) -> Coordinator { try sharding.reachAll() }
}
