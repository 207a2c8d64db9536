// `trireme serve`: one replica with the key-value service, until it is told to end.
import ArgumentParser
import CTrireme
import Dispatch
import Glibc
import Logging
import Trireme
import TriremeAccess
import TriremeAdmin
import TriremeCLISupport
import TriremeCore
import TriremeRuntime
import TriremeService
import TriremeStorage
import TriremeTerminal
import TriremeTuning

struct Serve: ParsableCommand {
    static let configuration = CommandConfiguration(
        abstract: "Run one replica with the key-value service.",
        discussion: """
            Answers RESP2 and RESP3 (redis-cli, redis-benchmark, any Redis client) at the address and respPort that the cluster file \
            gives this member, each command after it was executed in order. Ends on Ctrl-C or SIGTERM. `trireme status DIR` \
            shows what it does. SIGHUP reads the files again that keyFile, usersFile and tls name.

            Use --format for the first start of a new member, and repeat an interrupted first start with it. Never use it for a \
            member that has run before: a replica that has lost its directory has also forgotten its votes. Start that one once with \
            --join: it fetches the state from the others, and its votes count once they have readmitted it. Without \
            either an empty directory is refused.

            After `trireme member add`, start the new machine with --join and the admin address of any member. It fetches the cluster \
            file, and keeps it in its directory: later starts need only --data.
            """)

    @Option(help: ArgumentHelp("The cluster's JSON file, the same at every replica.", valueName: "file"))
    var config: String?
    @Option(help: ArgumentHelp("Which member this is (default: the one with this machine's address).", valueName: "id"))
    var replica: Int?
    @Option(help: ArgumentHelp("This replica's directory.", valueName: "dir"))
    var data: String
    @Flag(help: "Prepare an absent or empty directory for a new replica.")
    var format = false
    @Flag(
        help: "Prepare an absent or empty directory for a member that was added, or that has lost its data."
    )
    var join = false
    @Argument(help: ArgumentHelp("After --join: the admin address of any member, or its URL.", valueName: "host:port"))
    var joinAddress: String?
    @Option(
        help: ArgumentHelp(
            "Where the reactor runs and how it idles: \(Profiles.names), or a JSON file (default: by the number of CPUs).",
            valueName: "name|file"))
    var placement: String?
    @Flag(
        name: .customLong("skip-lost"),
        help: "Of a cluster of one replica: go on without commands that its disk has lost.")
    var skipLost = false
    @Option(help: .hidden)
    var parent: Int32?
    /// Whoever started it says where it answers.
    @Flag(help: .hidden)
    var quiet = false
    @OptionGroup(title: OwnSettings.title) var own: OwnSettings
    @OptionGroup(title: "For the admin address after --join") var credentials: RemoteCredentials

    func run() throws {
        let signals = SignalWatch()
        // A replica started by `trireme cluster` does not outlive it.
        if let parent, trm_end_with_parent(parent, SIGTERM) != 0 { throw ExitCode(1) }
        var id = replica
        do {
            let (member, joins) = try chosenMember()
            id = member.id
            try serve(member, joins: joins, signals)
        } catch {
            throw fail("serve" + (id.map { ": replica \($0)" } ?? ""), error)
        }
    }

    func validate() throws {
        guard !format || !join else {
            throw ValidationError(
                "--format is for a member that has never run, --join for one that has: give one of them")
        }
        guard let joinAddress else {
            guard !credentials.isEmpty else { return }
            throw ValidationError("users and certificates are for the admin address after --join: name one")
        }
        guard join else {
            throw ValidationError("Unexpected argument '\(joinAddress)': an address belongs after --join")
        }
        guard config == nil else {
            throw ValidationError(
                "--config names a cluster file, and --join with an address fetches one: give one of them")
        }
        try credentials.check(for: RemoteAddress(joinAddress, option: "--join"))
    }

    /// A service manager repeats its command, so `--join` is an ordinary start where it has run before and kept its file.
    private func chosenMember() throws -> (ServedMember, joins: Bool) {
        let mayRepeat = joinAddress != nil || (join && ServedMember.isKept(in: data))
        let hasRun = try mayRepeat && [.founded, .memory].contains(DirectoryStage(of: data))
        var member =
            if let joinAddress, !hasRun || !ServedMember.isKept(in: data) {
                try ServedMember(joining: joinAddress, id: replica, credentials)
            } else {
                try ServedMember(file: config, id: replica, directory: data, joins: join && !hasRun)
            }
        if let joinAddress, hasRun { try member.checkCluster(at: joinAddress, directory: data, credentials) }
        try member.apply(own)
        return (member, join && !hasRun)
    }

    private func serve(_ member: ServedMember, joins: Bool, _ signals: SignalWatch) throws {
        var configuration = member.configuration
        let replica = member.id
        if format { try configuration.checkFounds() }
        configuration.skipsLostCommands = skipLost
        configuration.onDivergence = .refuse
        // Whoever holds the level back wants a way back, and programs below level 7 lack version 3 of the key-value store.
        // Those below level 9 lack version 4.
        if let level = configuration.level, level < 9 { configuration.offeredVersion = level < 7 ? 2 : 3 }
        guard member.entry.respPort != nil || member.entry.role == .witness else {
            throw TriremeError(
                .invalidConfiguration,
                "\(member.source): members.\(replica).respPort is missing; serve needs the TCP port for this replica's clients, there or as --resp-port"
            )
        }
        let access = try Access(configuration)
        warn(configuration)
        access.warnings.forEach(tell)
        let placement = try chosenPlacement(&configuration)
        let manager = ServiceManager.ofThisProcess
        var logger = Logger(label: "trireme")
        // The lines about remote changes are notices.
        if quiet { logger.logLevel = .notice }
        let admin = try startAdmin(configuration, replica: replica, access, &logger)
        defer { if let server = admin?.server { blocking { await server.stop() } } }
        let signals = ServeSignals(signals, configuration, access: access, isManaged: manager.isPresent, logger: logger)
        var watch = StartWatch(replica: replica, manager: manager, isQuiet: quiet)
        let figures = (0..<configuration.partitions).map { _ in KeyValueFigures() }
        let host: ReplicaHost
        do {
            host = try ReplicaHost.start(
                configuration, replica: replica, dataDirectory: data, format: format, joins: joins,
                machine: .keyValue(configuration, figures), load: nil, countersPath: data + "/counters",
                placement: placement, logger: logger, goesOn: { watch.goesOn($0, signals) })
        } catch {
            guard watch.isEnded, error.code == .stopped else { throw error }
            if !quiet { Terminal.say("replica \(replica) was told to end while it started; nothing is lost") }
            return
        }
        defer { host.stop() }
        tell(member.keep(in: data))
        signals.attach(host)
        admin?.site.attach(host)
        let address = IPv4.description(host.board.report.members[replica].address)
        let server = try member.entry.respPort.map { port in
            var settings = RespConfiguration()
            (settings.access, settings.figures) = (access, figures)
            return try listen(at: address, port, for: host, member, settings, logger)
        }
        defer { if let server { blocking { await server.stop() } } }
        // Not before clients can connect. Whoever waits for this unit may then use it.
        let place = server.map { "\(address):\($0.port)" }
        tell(manager.ready(status: "replica \(replica) " + (place.map { "serves RESP at \($0)" } ?? "is a witness")))
        defer { tell(manager.stopping()) }
        if !quiet { Terminal.say("replica \(replica) pid \(getpid()) " + (place.map { "resp \($0)" } ?? "witness")) }
        let control = ReplicaControl(host, configuration, directory: data, logger: logger)
        admin?.site.control.attach(control)
        while signals.goesOn() {
            control.serve(milliseconds: 100)
            guard let failure = host.failure else { continue }
            control.finish()
            throw TriremeError(.stopped, failure)
        }
        blocking { () async -> Void in
            await host.letGo(milliseconds: 1_000)
            // On a busy machine a client may stand still for a while between an answer and its next command.
            await server?.retire(idleMilliseconds: 250, milliseconds: 2_000)
        }
    }

    private func listen(
        at address: String, _ port: UInt16, for host: ReplicaHost, _ member: ServedMember,
        _ settings: RespConfiguration,
        _ logger: Logger
    ) throws -> RespServer {
        guard let clients = host.clients else { preconditionFailure("a replica without client ports") }
        let (configuration, replica, source) = (host.configuration, member.id, member.source)
        var settings = settings
        (settings.cluster, settings.sessions) = (host.cluster, configuration.sessions)
        settings.agreedTime = { host.agreedTime }
        settings.information = {
            [
                ("cluster", "\(configuration.clusterID)"), ("replica", "\(replica)"),
                ("durability", configuration.durability.rawValue),
            ]
        }
        let provider = ReplicaClients(
            clients, commandBytesMaximum: configuration.maximumCommandBytes,
            queryBytesMaximum: configuration.largestCommandBytes, copies: host.copies)
        return try blocking { [settings] in
            do {
                return try await RespServer(
                    host: address, port: Int(port), provider: provider, configuration: settings, logger: logger)
            } catch {
                throw TriremeError(
                    .network,
                    "RESP cannot listen at \(address):\(port): \(error); free the port, or change respPort in \(source), or give --resp-port",
                    cause: error)
            }
        }
    }

    /// Where the cluster's file gives this member an address for it.
    private func startAdmin(
        _ configuration: Configuration, replica: Int, _ access: Access, _ logger: inout Logger
    ) throws -> (site: AdminSite, server: ReplicaAdmin)? {
        guard let address = configuration.member(replica)?.adminAddress.flatMap(HostPort.init) else { return nil }
        let log = RecentLogLines()
        let listening = log.listening(to: logger)
        let gate = AdminGate(access) { listening.warning("\($0)") }
        let site = AdminSite(configuration, replica: replica, directory: data, log: log, wording: .command, gate: gate)
        guard let server = try ReplicaAdmin.start(site, at: address, mustListen: !quiet) else { return nil }
        logger = listening
        return (site, server)
    }

    private func chosenPlacement(_ configuration: inout Configuration) throws -> Placement? {
        guard let placement else { return nil }
        let processors = Placement.processors
        let wanted = try Profile.find(placement).placement
        let chosen = try Placement(wanted, processors: processors, node: { Int(trm_cpu_node(Int32($0))) })
        if let execution = wanted.execution.flatMap({ Configuration.Execution(rawValue: $0.rawValue) }) {
            configuration.execution = execution
        }
        tell(chosen.warning(processors: processors, quota: ContainerLimits.here.processors))
        return chosen
    }

    /// Something that is no reason to end.
    private func tell(_ sentence: String?) {
        if let sentence { Terminal.complain("trireme serve: \(sentence)") }
    }

    /// What an operator should know before trusting it.
    private func warn(_ configuration: Configuration) {
        guard configuration.durability == .memory else { return }
        Terminal.complain(
            format
                ? "trireme serve: durability is memory: acknowledged commands are in the memory of a quorum of replicas and on no disk; if all of these replicas end, the commands are lost"
                : "trireme serve: durability is memory, so this replica lost its promises and votes when it ended: its votes do not count yet; \(Advice.forgottenMember)"
        )
    }
}

/// Runs asynchronous work to its end on other threads while the main thread waits.
package func blocking<Value: Sendable>(_ body: @escaping @Sendable () async throws -> Value) throws -> Value {
    let done = DispatchSemaphore(value: 0)
    let box = ResultBox<Value>()
    Task.detached {
        do {
            box.result = .success(try await body())
        } catch {
            box.result = .failure(error)
        }
        done.signal()
    }
    done.wait()
    return try box.result!.get()
}

func blocking(_ body: @escaping @Sendable () async -> Void) {
    let done = DispatchSemaphore(value: 0)
    Task.detached {
        await body()
        done.signal()
    }
    done.wait()
}

/// Written before the semaphore is signalled, read after.
private final class ResultBox<Value>: @unchecked Sendable {
    var result: Result<Value, any Error>?
}
