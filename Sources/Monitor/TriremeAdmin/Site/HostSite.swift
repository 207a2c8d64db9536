// What a host with shards tells at its admin address. Each shard has a replica's pages below /shards/N.
import CTrireme
import Synchronization
import Trireme
import TriremeControl
import TriremeCore
import TriremeText

package final class HostSite: AdminPages {
    private struct State {
        var configuration: Configuration
        var sites: [Int: AdminSite] = [:]
        /// Shards that have removed this host.
        var left: Set<Int> = []
        var ownAddress: HostPort?
        var askedAt: UInt64 = 0
        var seconds: Int = 0
    }
    /// While nobody looks, the shards' counters are read only once in so many seconds, since idle shards shall cost little.
    private static let idleSampleSeconds: Int = 10
    private static let watchedNanoseconds: UInt64 = 60_000_000_000

    package let gate: AdminGate
    /// Takes the requests that concern the whole host.
    package let control: ControlRoute
    private let host: Int
    private let log: RecentLogLines
    private let wording: Wording
    private let owners: @Sendable () -> [ShardMap.Entry]
    private let directory: @Sendable () -> [String]?
    private let keepers: @Sendable () -> KeeperReport?
    private let state: Mutex<State>

    /// - Parameters:
    ///   - configuration: with shards.
    ///   - owners: tells where ranges have moved.
    ///   - directory: gives ``HostStatus/directory``.
    package init(
        _ configuration: Configuration, host: Int, log: RecentLogLines, wording: Wording, gate: AdminGate,
        owners: @escaping @Sendable () -> [ShardMap.Entry] = { [] },
        directory: @escaping @Sendable () -> [String]? = { nil }, keepers: @escaping @Sendable () -> KeeperReport?
    ) {
        (self.owners, self.directory, self.keepers) = (owners, directory, keepers)
        self.gate = gate
        self.host = host
        self.log = log
        self.wording = wording
        control = ControlRoute(gate: gate, wording: wording, isOperable: configuration.isOperable)
        state = Mutex(State(configuration: configuration))
    }

    /// A shard that starts again gets a new site.
    package func add(_ site: AdminSite, asShard shard: Int) {
        let address = state.withLock { state in
            state.left.remove(shard)
            state.sites[shard] = site
            return state.ownAddress
        }
        address.map(site.listens)
    }

    package func adopt(_ configuration: Configuration) { state.withLock { $0.configuration = configuration } }

    /// The shard has removed this host, and no longer counts for its health.
    package func leave(_ shard: Int) { state.withLock { _ = $0.left.insert(shard) } }

    /// The shard's data is deleted here.
    package func drop(_ shard: Int) { _ = state.withLock { $0.sites.removeValue(forKey: shard) } }

    private var sites: [(shard: Int, site: AdminSite)] {
        state.withLock { state in state.sites.filter { !state.left.contains($0.key) } }.map { ($0.key, $0.value) }
            .sorted { $0.shard < $1.shard }
    }

    package func listens(at address: HostPort) {
        state.withLock { $0.ownAddress = address }
        for (_, site) in sites { site.listens(at: address) }
    }

    package func sample() {
        let isDue = state.withLock { state in
            defer { state.seconds += 1 }
            return state.seconds % Self.idleSampleSeconds == 0
                || trm_monotonic_nanoseconds().elapsed(since: state.askedAt) < Self.watchedNanoseconds
        }
        if isDue { for (_, site) in sites { site.sample() } }
    }

    package func answer(_ request: AdminRequest) async -> AdminAnswer? {
        if ["/status", "/cluster"].contains(request.path) {
            state.withLock { $0.askedAt = trm_monotonic_nanoseconds() }
        }
        if let shard = request.shard, request.path != AdminProtocol.clusterFilePath {
            if let site = state.withLock({ $0.sites[shard] }) { return await site.answer(request) }
            guard request.caller != nil else { return .text("this host does not run that shard\n", status: 404) }
            return .text(state.withLock { $0.configuration }.absence(ofShard: shard, at: host) + "\n", status: 404)
        }
        switch (request.path, request.caller) {
        case ("/healthz", let caller): return health(isKnown: caller != nil)
        case ("/readyz", let caller): return readiness(isKnown: caller != nil)
        case (_, nil): return nil
        case (AdminProtocol.controlPath, _): return await control.answer(request)
        case (let path, _): return answer(path)
        }
    }

    private func answer(_ path: String) -> AdminAnswer? {
        switch path {
        case "/": .html(PackageResources.host_html)
        case "/host.js": .script(PackageResources.host_js)
        case "/metrics": .metrics(metrics)
        case "/status": .json(JSON.object(status.json + [.init(name: "events", value: log.json)]).text + "\n")
        case AdminProtocol.clusterFilePath:
            .json(ClusterFileText.sent(shards.configurationInForce, isEmbedded: wording != .command).text + "\n")
        case AdminProtocol.countersPath, "/cluster":
            .text(MissingShard.refusal(among: sites.map(\.shard), at: "this host") + "\n", status: 409)
        default: .asset(path)
        }
    }

    package var shards: HostedShards {
        HostedShards(
            of: host, in: state.withLock { $0.configuration },
            replicas: Dictionary(uniqueKeysWithValues: sites).compactMapValues(\.host))
    }

    package var status: HostStatus {
        let (configuration, sites) = (state.withLock { $0.configuration }, Dictionary(uniqueKeysWithValues: sites))
        let owners = owners()
        let shards = configuration.shards.map { shard in
            let ranges = owners.first { $0.id == shard.id }?.rangeWords ?? configuration.rangeWords(ofShard: shard.id)
            guard let site = sites[shard.id] else { return elsewhere(shard, ranges: ranges, configuration) }
            return site.status(asShard: shard.id, ranges: ranges)
        }
        var status = HostStatus(host: host, cluster: configuration.clusterID, shards: shards)
        (status.directory, status.keepers) = (directory(), keepers())
        return status
    }

    private func elsewhere(_ shard: Configuration.Shard, ranges: String, _ configuration: Configuration) -> ShardStatus
    {
        let hosts = shard.members.map(\.host).filter { $0 != host }
        var status = ShardStatus(
            shard: shard.id, ranges: ranges, state: .elsewhere,
            summary: "is on \(Configuration.list("host", hosts))")
        status.page = hosts.lazy.compactMap { configuration.member($0)?.reachableAdminAddress }.first.map {
            "\(gate.scheme)://\($0)\(AdminProtocol.prefix(ofShard: shard.id))/"
        }
        return status
    }

    /// A failed check restarts the process with all its shards, so it fails only when none runs.
    private func health(isKnown: Bool) -> AdminAnswer {
        let own = status.own
        let ended = own.filter { $0.state == .ended }
        let reasons = isKnown ? ended.map { $0.line + "\n" }.joined() : ""
        guard own.isEmpty || ended.count < own.count else { return .text("no shard runs\n" + reasons, status: 503) }
        return .text("ok\n" + reasons)
    }
    private func readiness(isKnown: Bool) -> AdminAnswer {
        let status = status
        guard !status.isReady else { return .text("ready\n") }
        let lines: [String?] = status.own.filter { $0.state != .ready }.map(\.line) + [status.keepers?.obstacle]
        let reasons = isKnown ? lines.compactMap { $0.map { $0 + "\n" } }.joined() : ""
        return .text(reasons.isEmpty ? "not ready\n" : reasons, status: 503)
    }

    private var metrics: [MetricFamily] {
        let shards = sites.map { shard, site in
            let running = MetricFamily(
                name: "trireme_shard_running", help: "1 unless this shard has ended or could not start.", kind: .gauge,
                samples: [.init(value: site.hasEnded ? 0 : 1)])
            return (shard, [running] + site.metrics)
        }
        return gate.metrics + (keepers()?.metrics ?? []) + MetricFamily.merged(shards)
    }
}
