// A whole run, seen from the process that measures: start the replicas, load, measure, drain, compare, end.
import CTrireme
import FoundationEssentials
import Glibc
import Trireme
import TriremeCLISupport
import TriremeReports
import TriremeRuntime
import TriremeTerminal

#if Programs
    import TriremeEncryption
#endif

package final class BenchRun {
    /// Ctrl-C or the like.
    struct Interrupted: Error {}

    let options: BenchOptions
    /// Base of the replicas' directories, multicast group and the like, once it is known.
    private(set) var cluster: Configuration?
    let service: BenchService
    let signals: SignalWatch
    private(set) var workspace: BenchWorkspace?
    /// Where the replicas are, if not here.
    private(set) var hosts: BenchHosts?
    private(set) var children: [any ReplicaProcess] = []
    private(set) var pages: [BenchPage] = []
    private(set) var counters: [CountersReader] = []
    private(set) var clients: ClientHosts = ClientHosts()
    /// The pages that count replies.
    var sources: [BenchPage] { options.load == nil ? pages : clients.pages }
    private let inheritedIO: String? = getenv("TRIREME_IO").map { String(cString: $0) }
    private(set) var clientFacts: [HostFacts] = []
    var killed: Set<Int> = []
    /// The replica that was made slow.
    var slowed: Int?
    private(set) var wasInterrupted: Bool = false
    /// Of this machine, where the replicas are here.
    private(set) var facts = HostFacts()
    /// Number of the load that runs.
    var load: UInt64 = 0
    /// Commands and reads that each replica answered before it.
    var answeredBefore: [UInt64] = []
    /// What the replicas had counted when nothing was under way.
    var quiet: CountersSum = .init()

    package init(_ options: BenchOptions, service: BenchService, signals: SignalWatch) {
        self.options = options
        self.service = service
        self.signals = signals
    }

    /// Runs, prints, and returns the exit code: 0 with agreement, 1 without, 2 where nothing could be measured, 130 after Ctrl-C.
    package func run() -> Int32 {
        defer { cleanUp() }
        do {
            try options.validate(service)
            try start()
            var report = BenchReport(result: try measure(commandsPerSecond: options.commandsPerSecond))
            Terminal.say("")
            for line in report.result.lines(isBrief: options.isBrief) { Terminal.say(line) }
            if options.sweep { report.sweep = try sweep(upTo: report.result) }
            if options.limits { report.limits = try measureLimits(&report.result) }
            if report.result.hosts.count > 1 {
                Terminal.say("")
                for line in HostTable(report.result.hosts).lines { Terminal.say(line) }
            }
            try report.write()
            return report.agrees && ([report.result] + report.sweep.map(\.result)).allSatisfy { $0.failedCommands == 0 }
                ? 0 : 1
        } catch is Interrupted {
            Terminal.complain("trireme bench: interrupted; everything was ended and removed")
            return 130
        } catch {
            Terminal.complain("trireme bench: \(error)")
            return 2
        }
    }

    /// Runs without a table, for a comparison of several runs.
    package func result() throws -> BenchResult {
        defer { cleanUp() }
        do {
            try options.validate(service)
            try start()
            let result = try measure(commandsPerSecond: options.commandsPerSecond)
            guard result.agrees else { throw CLIError("the replicas' states differ, so the figures mean nothing") }
            return result
        } catch is Interrupted {
            wasInterrupted = true
            throw CLIError("interrupted; everything was ended and removed")
        }
    }
    /// A line of progress.
    func say(_ line: String) { if !options.isQuiet { Terminal.say(line) } }

    private func cleanUp() {
        if let inheritedIO { setenv("TRIREME_IO", inheritedIO, 1) } else { unsetenv("TRIREME_IO") }
        endReplicas()
        hosts?.close()
        if let workspace { for id in options.devices.paths.indices { BenchDevices.erase(of: workspace.replica(id)) } }
        workspace?.remove()
    }
    func endReplicas() {
        clients.close()
        for page in pages { page.phase = .stop }
        // They end by themselves when they see the phase; a signal would cut that short.
        children.end(signal: 0, patienceMilliseconds: 5_000)
    }

    // MARK: Start

    private func configuration() throws -> Configuration {
        var configuration: Configuration
        if let hosts = options.hosts {
            // The members, their interface and whatever else no option names.
            configuration = hosts.configuration
            configuration.clusterID = .random()
            if let group = options.group { configuration.group = group }
            configuration.quorums = options.quorums
            configuration.durability = options.durability
            configuration.io = options.io
        } else {
            configuration = Configuration(
                clusterID: .random(),
                members: try addresses().enumerated().map {
                    Configuration.Member(
                        id: $0.offset, address: $0.element, site: options.sequencer == .anywhere ? nil : "\($0.offset)")
                },
                interface: options.interface,
                group: try options.group ?? FreeGroup.choose(members: options.replicas), quorums: options.quorums,
                durability: options.durability)
        }
        options.devices.assign(in: &configuration)
        configuration.way = options.dissemination
        configuration.keyFile = options.encrypts ? BenchWorkspace.keyName : nil
        configuration.encryption = options.encrypts ? .require : .off
        configuration.mtu = options.mtu
        configuration.compression = options.compression
        configuration.sequencer = options.sequencer
        configuration.rounds = options.ordering
        configuration.announcedMembers = options.announcedMembers
        configuration.gathersVotes = options.gathersVotes
        configuration.pollMicroseconds = options.pollMicroseconds
        if let log = options.logMebibytes {
            configuration.segments = BenchOptions.logSegments
            configuration.segmentMebibytes = log / configuration.segments
        }
        configuration.batchBytes = options.batchBytes
        configuration.windowBatches = options.windowBatches
        configuration.partitions = options.partitions
        configuration.execution = options.execution
        // The load waits, however long that takes: what it waits for is measured.
        configuration.refuseAfterMilliseconds = 0
        // Nothing here outlives the run.
        (configuration.allowSingleCopy, configuration.access) = (true, .open)
        try configuration.validate()
        return configuration
    }
    /// Of the replicas on this machine.
    private func addresses() throws -> [String] {
        if let namespaces = options.networkNamespaces {
            return try namespaces.addresses(of: options.interface, replicas: options.replicas)
        }
        return [String](
            repeating: try NetworkNamespaces.address(of: options.interface), count: options.replicas)
    }

    private func start() throws {
        if let load = options.load, load.hasTarget {
            workspace = try BenchWorkspace(parent: nil, isDurable: false)
            say("the cluster at \(load.order.addresses.joined(separator: ", ")), \(load.words)")
        } else {
            try startReplicas()
        }
        guard let load = options.load, let workspace else { return }
        // A client would pass over its own replica while that is not ready.
        try wait(seconds: 30, for: "the replicas to be ready") {
            self.counters.allSatisfy { ReplicaReport($0.entries, isLive: true, isHung: false)?.readiness == .ready }
        }
        try clients.connect(load, workspace, firstPage: options.replicas)
        clientFacts = try clients.start(load, in: self)
    }

    private func startReplicas() throws {
        let configuration = try configuration()
        cluster = configuration
        let workspace = try BenchWorkspace(
            parent: options.data, isDurable: options.durability == .disk && options.hosts == nil)
        self.workspace = workspace
        for replica in 0..<options.replicas { pages.append(try BenchPage(path: workspace.page(replica))) }
        if let hosts = options.hosts {
            try start(hosts, configuration, workspace)
        } else {
            try startHere(configuration, workspace)
        }
        var logs = options.durability == .disk && options.devices.paths.isEmpty ? LogProgress(configuration) : nil
        try wait(seconds: 120, for: "the replicas to start") {
            logs?.tell {
                self.hosts?.replicas.reduce(0) { $0 + $1.logBytes }
                    ?? LogProgress.size(of: (0..<self.options.replicas).map { workspace.replica($0) })
            }
            return self.pages.allSatisfy(\.isReady)
        }
        for replica in 0..<options.replicas {
            counters.append(try CountersReader(path: workspace.counters(replica)))
        }
        if options.readPercent > 0 { try writeKeys() }
        quiet = CountersSum(self)
    }

    private func startHere(_ configuration: Configuration, _ workspace: BenchWorkspace) throws {
        // A namespace has other interfaces than those that this process sees.
        facts = HostFacts.here(
            interface: options.networkNamespaces == nil ? options.interface : nil,
            log: options.durability == .disk ? options.devices.paths.first ?? workspace.directory : nil)
        var io = options.io
        if io == .automatic, let advice = ThreadsAdvice.here() {
            // Said once, not by each replica.
            Terminal.complain("trireme bench: \(advice)")
            io = .threads
        }
        // For the replicas, and for what `--limits` measures.
        if io != .automatic { setenv("TRIREME_IO", io.rawValue, 1) }
        try BenchWorkspace.checkRoom(
            workspace.directory, configuration, replicas: options.replicas, stateBytes: service.stateBytes)
        try ClusterFileText.write(configuration, to: workspace.clusterFile)
        try options.payload.file?.write(to: BenchWorkspace.commands(beside: workspace.clusterFile))
        #if Programs
            if options.encrypts { try KeyFile().create(at: "\(workspace.directory)/\(BenchWorkspace.keyName)") }
        #endif
        say(
            introduction
                + (options.durability == .disk ? ", files in \(workspace.directory)" : "")
                + (options.devices.paths.isEmpty ? "" : ", logs on \(options.devices.paths.joined(separator: ", "))")
                + (workspace.detour.map { ", because \($0)" } ?? ""))
        var labour = Labour()
        if options.commandMicroseconds > 0 {
            labour = options.labour ?? Labour(microseconds: options.commandMicroseconds)
        }
        for replica in 0..<options.replicas {
            mkdir(workspace.replica(replica), 0o700)
            let arguments = order(replica).arguments(
                clusterFile: workspace.clusterFile, data: workspace.replica(replica), page: workspace.page(replica),
                counters: workspace.counters(replica), labour: labour,
                namespace: options.networkNamespaces?.path(replica))
            children.append(try ChildProcess(name: "replica \(replica)", arguments: arguments))
        }
    }

    private func start(_ hosts: HostsOptions, _ configuration: Configuration, _ workspace: BenchWorkspace) throws {
        let connected = try BenchHosts(
            hosts, pages: pages, counters: (0..<options.replicas).map { workspace.counters($0) })
        self.hosts = connected
        say(introduction)
        for (id, facts) in connected.facts.enumerated() {
            say("host \(id), \(facts.name): \(facts.sentence)" + (facts.advice.map { "; \($0)" } ?? ""))
        }
        for difference in BenchHosts.differences(connected.facts) { Terminal.complain("trireme bench: \(difference)") }
        children = connected.replicas
        try sendCommands(to: connected.replicas)
        #if Programs
            let file = ClusterFileText.json(configuration).text
            let key = options.encrypts ? KeyFile().text : nil
            _ = try askHosts("start its replica", seconds: 30) { .start(order($0), clusterFile: file, keyFile: key) }
        #endif
    }

    private var introduction: String {
        "\(options.replicas) replicas, \(options.durability == .disk ? "durable" : "in memory"), "
            + "\(options.commandBytes)-byte commands of the \(service.name) service, "
            + (options.encrypts ? "encrypted, " : "")
            + (options.mtu.map { "MTU at most \($0), " } ?? "")
            + (options.clients == .remote ? "clients over TCP, " : "")
            + options.taskWords
            + (options.sessions.map { "\(Format.grouped(max($0, lanes))) sessions, " } ?? "")
            + (options.readPercent > 0
                ? "\(options.readPercent) % reads\(options.readPath == .log ? " through the log" : ""), " : "")
            + (options.commandsPerSecond.map {
                "\(Format.grouped(Int($0))) \(options.unloggedPercent > 0 ? "operations" : "commands")/s"
            } ?? "as many as possible")
            + (options.sweep ? ", then parts of it" : "")
    }

    private func order(_ replica: Int) -> ReplicaOrder {
        ReplicaOrder(
            replica: replica, commandBytes: options.commandBytes, service: service.name,
            offset: Double(replica) / Double(lanes), isActive: replica < lanes, clients: options.clients,
            commandMicroseconds: options.commandMicroseconds, isQuiet: options.isQuiet || options.hidesLog,
            readPath: options.readPercent > 0 ? options.readPath : nil, lanes: lanes, sessions: sessions(of: replica),
            payload: options.payload.kind, tasks: options.tasks, together: options.together,
            usesExecutor: options.usesExecutor, placement: options.profile?.words,
            listen: options.load == nil ? nil : cluster.map { ClientHosts.address(of: $0.members[replica], in: $0) },
            diskDelayMicroseconds: options.diskDelayMicroseconds)
    }
    func sessions(of replica: Int) -> Int? {
        options.sessions.map { ClientSessions.share(of: $0, lane: replica, lanes: lanes) }
    }
    /// Replicas with clients.
    var lanes: Int { options.oneLane ? 1 : options.replicas }
    /// How many of ``sources`` share the load.
    var senders: Int { options.load == nil ? lanes : clients.pages.count }

    // MARK: Waiting

    /// Replicas that are meant to run.
    var alive: [Int] { (0..<options.replicas).filter { !killed.contains($0) } }

    /// Waits until a moment of the monotonic clock.
    func wait(until moment: UInt64) throws {
        while true {
            let now = trm_monotonic_nanoseconds()
            guard now < moment else { return }
            try watch(milliseconds: Int(min(50, (moment - now) / 1_000_000 + 1)))
        }
    }

    /// Waits for something to become true.
    /// - Throws: when it does not within `seconds`.
    func wait(seconds: Double, for what: String, _ condition: () -> Bool) throws {
        guard try becomesTrue(within: seconds, condition) else {
            throw CLIError("waited \(Int(seconds)) s for \(what), in vain\(standing)")
        }
    }

    /// Where the replicas stand, for a message that something did not come.
    private var standing: String {
        let words = alive.filter { $0 < counters.count }.map { replica in
            let values = Dictionary(counters[replica].entries.map { ($0.name, $0.value) }) { first, _ in first }
            let notes = [
                ("isSequencer", "sequencer"), ("isForgetful", "non-voting"), ("isStranded", "needs a snapshot"),
            ]
            return
                "replica \(replica) has decided \(values["commitIndex"] ?? 0) slots, executed \(values["executedSlot"] ?? 0), "
                + "\(values["ownBatchesInFlight"] ?? 0) own batches in flight"
                + notes.filter { values[$0.0] == 1 }.map { ", " + $0.1 }.joined()
        }
        return words.isEmpty ? "" : "; " + words.joined(separator: "; ")
    }

    func becomesTrue(within seconds: Double, _ condition: () -> Bool) throws -> Bool {
        let end = trm_monotonic_nanoseconds() + UInt64(seconds * 1e9)
        while !condition() {
            guard trm_monotonic_nanoseconds() < end else { return false }
            try watch(milliseconds: 5)
        }
        return true
    }

    /// A look at the signals, for stretches that do not wait.
    func checkInterrupted() throws {
        if case .end = signals.wait(milliseconds: 0) { throw Interrupted() }
    }

    /// Sleeps, but not past a signal or the end of a replica.
    private func watch(milliseconds: Int) throws {
        if case .end = signals.wait(milliseconds: milliseconds) { throw Interrupted() }
        if let host = clients.hosts.first(where: { !$0.isRunning }) {
            throw CLIError("\(host.name) \(host.ending.trimmingPrefix(host.name + " "))")
        }
        for replica in alive where !children[replica].isRunning {
            throw CLIError("\(children[replica].name) \(children[replica].ending)")
        }
    }
}
