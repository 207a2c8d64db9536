// What a replica tells at its admin address: for Prometheus, for a load balancer, for scripts and for people.
import CTrireme
import Synchronization
import Trireme
import TriremeCore
import TriremeReports
import TriremeRuntime
import TriremeText

/// Answers from before the replica has started until after it has ended. It does not keep the replica alive.
package final class AdminSite: AdminPages {
    private struct State {
        weak var host: ReplicaHost?
        var hasStarted = false
        var failure: String?
        var ownAddress: HostPort?
        var samples: [LiveSample] = []
        var store: StoreNote?
    }
    private static let samplesKept = 6

    package let gate: AdminGate
    package let control: ControlRoute
    private let others: OtherMembers
    private let configuration: Configuration
    private let replica: Int
    private let shard: Int?
    private let directory: String
    private let log: RecentLogLines
    private let wording: Wording
    private let state = Mutex(State())

    /// - Parameter shard: where the replica is one shard of a ``HostSite``.
    package init(
        _ configuration: Configuration, replica: Int, directory: String, log: RecentLogLines, wording: Wording,
        gate: AdminGate, shard: Int? = nil
    ) {
        self.gate = gate
        self.shard = shard
        others = OtherMembers(gate: gate, shard: shard)
        control = ControlRoute(gate: gate, wording: wording, isOperable: configuration.isOperable)
        self.log = log
        self.wording = wording
        self.configuration = configuration
        self.replica = replica
        self.directory = directory
    }

    /// From now on there are latencies, too.
    package func attach(_ host: ReplicaHost) {
        state.withLock { ($0.host, $0.hasStarted) = (host, true) }
        if let operated = host.operatorAccess.control { control.attach(operated) }
    }
    /// The replica has ended or could not start, and its process goes on.
    package func note(failure: String) { state.withLock { ($0.failure, $0.hasStarted) = (failure, true) } }
    private var failure: String? { state.withLock { $0.failure } ?? host?.failure?.worded(wording).text }
    var hasEnded: Bool { failure != nil || host?.hasEnded ?? isGone }
    package func show(_ store: StoreNote) { state.withLock { $0.store = store } }
    private var store: StoreNote? { hasEnded ? nil : state.withLock { $0.store } }

    package func listens(at address: HostPort) { state.withLock { $0.ownAddress = address } }
    var host: ReplicaHost? { state.withLock { $0.host } }
    /// Whether the replica has ended, and nobody refers to it any more. The reference leaves the lock, since the last one stops the replica.
    private var isGone: Bool { state.withLock { $0.hasStarted } && host == nil }

    package func answer(_ request: AdminRequest) async -> AdminAnswer? {
        guard request.shard == shard else { return .text("this replica's cluster has no shards\n", status: 404) }
        if shard != nil, request.caller != nil, let failure, report == nil,
            [AdminProtocol.countersPath, AdminProtocol.controlPath].contains(request.path)
        {
            return .text("this shard does not run: \(failure)\n", status: 503)
        }
        return switch (request.path, request.caller) {
        case ("/healthz", let caller): health(isKnown: caller != nil)
        case ("/readyz", let caller): readiness(isKnown: caller != nil)
        case (_, nil): nil
        case (AdminProtocol.controlPath, _): await control.answer(request)
        case (let path, let caller?): await answer(path, to: caller)
        }
    }

    private func answer(_ path: String, to caller: AdminCaller) async -> AdminAnswer? {
        switch path {
        case "/": .html(PackageResources.page_html)
        case "/metrics": .metrics(metrics + gate.metrics)
        case AdminProtocol.countersPath:
            page.map { AdminAnswer(type: "application/json", body: $0.bytesToSend) }
                ?? .text("the replica has no counters page: it is starting, or its disk is full\n", status: 503)
        case "/status": .json(status.text + "\n")
        case "/cluster": .json(await cluster(for: caller).text + "\n")
        case AdminProtocol.clusterFilePath:
            host.map {
                .json(ClusterFileText.sent($0.configurationInForce, isEmbedded: wording != .command).text + "\n")
            }
                ?? .text("the replica is starting or has ended: ask another member\n", status: 503)
        default: .asset(path)
        }
    }

    // MARK: One word

    /// A reason may name paths and members, so an unknown caller gets none.
    private func health(isKnown: Bool) -> AdminAnswer {
        guard hasEnded else { return .text("ok\n") }
        guard isKnown, let reason = failure ?? host.map({ _ in "it was told to" }) else {
            return .text("the replica has ended\n", status: 503)
        }
        return .text("the replica has ended: \(reason)\n", status: 503)
    }
    private func readiness(isKnown: Bool) -> AdminAnswer {
        let report = report
        guard report?.readiness != .ready else { return .text("ready\n") }
        guard isKnown else { return .text("not ready\n", status: 503) }
        return .text("\(report.map { $0.reason.worded(wording).text } ?? reasonWithoutReport)\n", status: 503)
    }

    /// `nil` until the replica has started, and once it is gone. The counters page may still be that of the process before.
    private var report: ReplicaReport? { host?.board.report }
    private var reasonWithoutReport: String {
        guard !isGone else { return Readiness.ended.sentence.text + (failure.map { ": " + $0 } ?? "") }
        guard let report = page?.report, report.readiness == .starting else { return "it is starting" }
        return "it is starting; "
            + StartProgress(readBytes: report.progressBytes, snapshotBytes: report.progressTotalBytes).sentence
    }

    // MARK: Figures

    private var page: StatusPage? { try? StatusPage(name: nil, path: directory) }

    var metrics: [MetricFamily] {
        let identity = MetricFamily.identity(
            cluster: configuration.clusterID, replica: replica, isReady: report?.readiness == .ready)
        return identity + (host?.metrics ?? []) + (store?.metrics ?? [])
    }

    package func sample() {
        guard let entries = try? CountersReader(path: directory + "/counters").entries, let host else { return }
        let sample = LiveSample(
            nanoseconds: trm_monotonic_nanoseconds(),
            counters: Dictionary(entries.map { ($0.name, $0.value) }, uniquingKeysWith: { first, _ in first }),
            answers: host.answerTimes, reads: host.readTimes, disk: host.diskTimes)
        state.withLock { state in
            state.samples.append(sample)
            if state.samples.count > Self.samplesKept { state.samples.removeFirst() }
        }
    }

    private var live: LiveFigures {
        let samples = state.withLock { $0.samples }
        guard let first = samples.first, let last = samples.last else { return LiveFigures() }
        return LiveFigures(from: first, to: last)
    }

    /// This replica's line on its host's page.
    func status(asShard shard: Int, ranges: String) -> ShardStatus {
        var status: ShardStatus
        if hasEnded {
            status = .ended(shard, ranges: ranges, because: failure ?? "it was told to end")
        } else if let report {
            status = ShardStatus(shard: shard, ranges: ranges, report, page: page, wording: wording)
            status.executedCommandsPerSecond = live.executedPerSecond
        } else {
            status = ShardStatus(
                shard: shard, ranges: ranges, state: .starting, summary: "is not ready: \(reasonWithoutReport)")
        }
        status.page = AdminProtocol.prefix(ofShard: shard) + "/"
        return status
    }

    private var status: JSON {
        guard let report, let page else {
            return .members([
                "replica": .integer(replica), "isReady": .bool(false), "reason": .string(reasonWithoutReport),
            ])
        }
        let live = live
        var members = page.json
        members.insert(.init(name: "replica", value: .integer(replica)), at: 0)
        // Where the disk has no room for the counters page, the replica serves all the same.
        let news = Dictionary(
            ReportText.json(report, wording: wording).map { ($0.name, $0.value) },
            uniquingKeysWith: { first, _ in first })
        for place in members.indices { members[place].value = news[members[place].name] ?? members[place].value }
        members += [
            .init(name: "executedCommandsPerSecond", value: Self.rounded(live.executedPerSecond)),
            .init(name: "ownCommandsPerSecond", value: Self.rounded(live.ownPerSecond)),
            .init(name: "answerMicroseconds", value: Self.percentiles(live.answers)),
            .init(name: "readsPerSecond", value: Self.rounded(live.readsPerSecond)),
            .init(name: "readRoundsPerSecond", value: Self.rounded(live.readRoundsPerSecond)),
            .init(name: "readMicroseconds", value: Self.percentiles(live.reads)),
            .init(name: "diskMicroseconds", value: Self.percentiles(live.disk)),
            .init(name: "processorsBusy", value: .number((live.processors * 1_000).rounded() / 1_000)),
            .init(name: "binds", value: .string(live.binds(report))),
            .init(name: "refused", value: .array(refusals(page))),
            .init(name: "warnings", value: .array((page.warnings(wording) + page.storeWarnings).map(JSON.string))),
        ]
        if let figures = host?.schemas?.figures { members.append(.init(name: "service", value: figures.json)) }
        return .object(members + [.init(name: "events", value: log.json)])
    }
    private func refusals(_ page: StatusPage) -> [JSON] {
        MetricFamily.refusals(page.entries).map {
            .members(["reason": .string($0.sentence), "count": .unsigned($0.count)])
        }
    }
    private static func rounded(_ value: Double) -> JSON { .number(value.rounded()) }
    private static func percentiles(_ counts: TimeBuckets.Counts) -> JSON {
        func value(_ fraction: Double) -> JSON {
            counts.nanoseconds(at: fraction).map { .number(($0 / 10).rounded() / 100) } ?? .null
        }
        return .members(["p50": value(0.5), "p99": value(0.99)])
    }

    // MARK: All members

    private func cluster(for caller: AdminCaller) async -> JSON {
        let mine = status
        let report = report
        let present =
            report.map { configuration.inForce($0, hostName: { host?.hostName(of: $0) }).members }
            ?? configuration.members
        let findings = await others.ask(present.compactMap(place), for: caller)
        let members = present.map { member -> JSON in
            var (status, failure): (JSON?, String) = (member.id == replica ? mine : nil, OtherMembers.silence)
            switch findings[member.id] {
            case .status(let found): status = found
            case .failure(let found): failure = found
            case nil: break
            }
            let found = report?.members.dropFirst(member.id).first
            let isHeard = found?.isHeard ?? false
            return .members([
                "id": .integer(member.id), "role": .string(found?.roleText ?? member.role.rawValue),
                "page": address(member).map { .string("\(gate.scheme)://\($0)\(AdminProtocol.prefix(ofShard: shard))") }
                    ?? .null,
                "reason": .string(status == nil ? reason(member, isHeard: isHeard, failure: failure) : "it answers"),
                "isHeard": .bool(isHeard), "status": status ?? .null,
            ])
        }
        return .members([
            "clusterID": .string("\(configuration.clusterID)"), "replica": .integer(replica),
            "survival": .string(
                host?.survival
                    ?? (isGone
                        ? "This replica has ended, and does not know how the others fare."
                        : "This replica is starting, and does not know yet how the others fare.")),
            "members": .array(members),
        ])
    }
    /// Why there is no status of a member.
    private func reason(_ member: Configuration.Member, isHeard: Bool, failure: String) -> String {
        guard isHeard else { return "silent: this replica does not hear it" }
        guard address(member) == nil else { return "heard, but its admin address \(failure)" }
        return switch wording {
        case .command: "heard; it has no adminAddress in the cluster file"
        case .swift, .c: "heard; it has not called serveAdmin with an address that other members reach"
        }
    }
    /// Where the others find a member's page: its own word counts more than this replica's file. One that listens everywhere is asked at the address that it has as a member.
    private func address(_ member: Configuration.Member) -> HostPort? {
        let host = host
        let told = member.id == replica ? state.withLock { $0.ownAddress } : host?.adminAddress(of: member.id)
        guard let address = told ?? member.adminAddress.flatMap(HostPort.init) else { return nil }
        return address.address.isAny ? HostPort(IPAddress.join(presentAddress(member), address.port)) : address
    }
    private func presentAddress(_ member: Configuration.Member) -> String {
        report?.members.dropFirst(member.id).first.map { $0.address.description } ?? member.address
    }
    private func place(_ member: Configuration.Member) -> OtherMembers.Place? {
        guard member.id != replica, let address = address(member) else { return nil }
        let name = IPAddress(member.address) == nil ? member.address : nil
        let isPresent = address.host == presentAddress(member)
        let isInFile = address.host == member.adminAddress.flatMap(HostPort.init)?.host
        return OtherMembers.Place(
            id: member.id, address: address, name: name, isLookedUp: name != nil && isPresent && !isInFile,
            isListed: isPresent || isInFile)
    }
}
