// `serve`: one replica of the program's service, or the shards of one host, until it is told to end.
import ArgumentParser
import CTrireme
import Glibc
import Logging
import Trireme
import TriremeAccess
import TriremeAdmin
import TriremeCLISupport
import TriremeCore
import TriremeRuntime
import TriremeShards
import TriremeStorage
import TriremeTerminal
import TriremeTuning

package struct Serve<Service: ServedService>: ParsableCommand, Sendable {
    package static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "serve", abstract: "Run one replica, or all shards of one host.",
            discussion: """
                Serves \(Service.port == .resp ? "Redis clients (RESP2 and RESP3)" : "remote clients") at the address and \
                \(Service.port.setting) that the cluster file gives this member. Ends on Ctrl-C or SIGTERM. `trireme status DIR` shows \
                what it does. It reads the files that keyFile, usersFile and tls name again when they change, and at SIGHUP.

                With --format, one command line serves every start. It restarts a used directory. In an empty one it joins the cluster \
                if a member has data: it fetches the state, and its votes count once the others have readmitted it. If all founders run \
                and are empty, it founds the cluster. Without --format or --join an empty directory is refused, since its volume may not \
                be mounted.

                After `trireme member add`, start the new machine with --join and the admin address of any member. It fetches the cluster \
                file, and keeps it in its directory: later starts need only --data.

                Where the cluster file has shards, --replica is a host, and this process runs all its shards. A shard that fails stops no \
                other. --join then concerns only the shards whose directories are empty. The file only founds such a cluster: \
                `trireme host` and `trireme shard` change it later.
                """)
    }

    @Option(help: ArgumentHelp("The cluster's JSON file, the same at every replica.", valueName: "file"))
    var config: String?
    @Option(help: ArgumentHelp("Which member this is (default: the one with this machine's address).", valueName: "id"))
    var replica: Int?
    @Option(help: ArgumentHelp("This replica's directory.", valueName: "dir"))
    var data: String
    @Flag(help: "Prepare the directory if it is absent or empty, and then join the cluster or found it.")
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
    @OptionGroup var service: Service
    @OptionGroup(title: "The log") var log: LogOptions
    @OptionGroup(title: OwnSettings.title) var port: PortOption<Service>
    @OptionGroup(title: OwnSettings.title) var own: OwnSettings
    @OptionGroup(title: "For a host with shards") var host: HostOptions
    @OptionGroup(title: "For the admin address after --join") var credentials: RemoteCredentials

    package init() {}

    package func run() throws {
        if let joinAddress, !join {
            throw ValidationError("Unexpected argument '\(joinAddress)': an address belongs after --join")
        }
        let signals = SignalWatch()
        ServeOutput.begin(log, member: replica, isQuiet: quiet)
        // A replica started by `trireme cluster` does not outlive it.
        if let parent, trm_end_with_parent(parent, SIGTERM) != 0 { throw ExitCode(1) }
        var subject = replica.map { ": replica \($0)" } ?? ""
        do {
            let (member, joins) = try chosenMember()
            let hasShards = !member.configuration.shards.isEmpty
            subject = ": \(hasShards ? "host" : "replica") \(member.id)"
            try Service.check(
                member.configuration, source: member.source, directory: data, isWitness: member.entry.role == .witness)
            try host.check(member)
            var isStopped: Bool = false
            func goesOn() -> Bool {
                if case .end = signals.wait(milliseconds: 0) { isStopped = true }
                return !isStopped
            }
            member.configuration.awaitOwnName(of: member.id, tell: { Announcer.warn($0) }, goesOn: goesOn)
            member.awaitOwnAddress(goesOn: goesOn)
            if isStopped { return ServeOutput.shared.flush(orExitWith: 0) }
            // Otherwise the replica would wait once more.
            if member.configuration.address(of: member.entry.address) == nil {
                _ = try HostName.onlyAddress(
                    member.entry.address, "members: member \(member.id) has address \"\(member.entry.address)\"")
            }
            try member.checkExposure()
            if hasShards { try serveShards(member, signals) } else { try serve(member, joins: joins, signals) }
            ServeOutput.shared.flush(orExitWith: 0)
        } catch {
            ServeOutput.shared.tell("serve\(subject): \(error)", level: .critical) { [subject] in
                _ = fail("serve" + subject, error)
            }
            let code = FinalFailure.exitCode(for: error)
            ServeOutput.shared.flush(orExitWith: code)
            throw ExitCode(code)
        }
    }

    package func validate() throws {
        guard !format || !join else {
            throw ValidationError(
                "--format may found a cluster, and --join never does: give one of them")
        }
        guard let joinAddress else {
            guard !credentials.isEmpty else { return }
            throw ValidationError("users and certificates are for the admin address after --join: name one")
        }
        // The word may be the value of a mistyped option, which the parser reports only after this. `run` refuses it otherwise.
        guard join else { return }
        guard config == nil else {
            throw ValidationError(
                "--config names a cluster file, and --join with an address fetches one: give one of them")
        }
        try credentials.check(for: RemoteAddress(joinAddress, option: "--join"))
    }

    /// A service manager repeats its command, so `--join` is an ordinary start where it has run before and kept its file.
    private func chosenMember() throws -> (ServedMember, joins: Bool) {
        let mayRepeat = joinAddress != nil || (join && ServedMember.isKept(in: data))
        let hasRun =
            try mayRepeat
            && (HostDirectory.record(at: data) != nil || DirectoryStage(of: data).isFormatted)
        var member =
            if let joinAddress, !hasRun || !ServedMember.isKept(in: data) {
                try ServedMember(joining: joinAddress, id: replica, bindAddress: own.bindAddress, credentials)
            } else {
                try ServedMember(
                    file: config, id: replica, directory: data, joins: join && !hasRun, bindAddress: own.bindAddress)
            }
        if let joinAddress, hasRun { try member.compare(with: joinAddress, directory: data, credentials) }
        try member.apply(own, port, directory: data)
        member.prepare(for: Service.self, skipsLost: skipLost, profile: try placement.map(Profile.find)?.placement)
        return (member, join && !hasRun)
    }

    private var announcer: Announcer { Announcer(isQuiet: quiet) }
    private var logger: Logger { ServeOutput.shared.logger }

    /// Checks what a replica and a host both need, and reads the users and certificates.
    private func access(for member: ServedMember, hasClients: Bool) throws -> Access {
        // A typed service may have only the program's own tasks as its clients.
        guard Service.port != .resp || member.entry.respPort != nil || !hasClients else {
            throw TriremeError(
                .invalidConfiguration,
                "\(member.source): members.\(member.id).respPort is missing; serve needs the TCP port for this replica's clients, there or as --resp-port"
            )
        }
        member.required?.notices.forEach(Announcer.warn)
        let access = try Access(member.configuration, address: member.entry.advertisedAddresses[0])
        warn(member.configuration)
        access.warnings.forEach(Announcer.warn)
        return access
    }

    private func serve(_ member: ServedMember, joins: Bool, _ signals: SignalWatch) throws {
        let (configuration, changes) = (member.configuration, FileChanges(member.configuration.secretFiles))
        let access = try access(for: member, hasClients: member.entry.role != .witness)
        var logger = logger
        let admin = try startAdmin(configuration, replica: member.id, access, &logger)
        defer { if let server = admin?.server { blocking { await server.stop() } } }
        let keys = KeyReload(logger: logger)
        let signals = ServeSignals(
            signals, changes, configuration, access: access, isManaged: announcer.manager.isPresent, logger: logger
        ) { [keys] }
        let place = ReplicaPlace(
            configuration: configuration, id: member.id, directory: data, source: member.source, access: access,
            logger: logger, site: admin?.site)
        let (machine, front) = try service.makeReplica(at: place)
        let served = ServedReplica(place: place, front: front, port: Service.port)
        var start = ReplicaStart(
            configuration, id: member.id, dataDirectory: data, format: format, joins: joins,
            machine: machine, logger: logger)
        start.opensControl = false
        try SoleReplica(member: member, signals: signals, keys: keys, announcer: announcer).run(start, served)
    }

    private func serveShards(_ member: ServedMember, _ signals: SignalWatch) throws {
        let changes = FileChanges(member.configuration.secretFiles)
        let (founding, host) = (host.found, try prepareHost(member))
        let (file, served) = (member.configuration, host.served)
        let admin = try member.entry.adminAddress.flatMap(HostPort.init).flatMap {
            try ReplicaAdmin.start(served.site, at: $0, mustListen: !quiet)
        }
        defer { if let admin { blocking { await admin.stop() } } }
        Announcer.warn(member.keep(in: data))
        let signals = ServeSignals(
            signals, changes, file, access: host.access, isManaged: announcer.manager.isPresent, logger: served.logger,
            // The host's own reload reports the same errors.
            onReload: { try? served.embedded.reloadAccess() }, keys: { served.keys })
        let control = HostControl(served, directory: data, isLocalCluster: parent != nil)
        try served.start(host.plan, founding: founding)
        served.site.control.attach(control)
        var watch = HostWatch(host: member.id, announcer)
        var anyRuns: Bool { served.shards.isEmpty || served.shards.contains { $0.failure == nil || $0.isLeaving } }
        var leftAt: ContinuousClock.Instant?
        // For a moment, the command that has removed this host may still be asking it.
        var stays: Bool { leftAt.map { .now < $0 + served.service.lingering } != false }
        var serviceFailure: (any Error)?
        while anyRuns, stays, serviceFailure == nil, signals.goesOn() {
            if leftAt == nil, served.steward.hasLeft { leftAt = .now }
            control.serve(milliseconds: 100)
            watch.review(served.shards)
            // A task may fail because its host was removed, and that is a clean end.
            do { if watch.isReady, leftAt == nil { try served.service.review() } } catch { serviceFailure = error }
        }
        let hasFailed = !anyRuns
        Announcer.warn(announcer.manager.stopping())
        let stuck = served.end()
        if leftAt != nil { announcer.say("host \(member.id) was removed from the cluster, and ends") }
        if hasFailed, let first = served.shards.first {
            let isFinal = served.shards.allSatisfy { $0.failure.map(FinalFailure.isFinal) == true }
            throw TriremeError(
                isFinal ? .dataDirectory : .stopped, "no shard runs; shard \(first.id): \(first.failure?.message ?? "")"
            )
        }
        if let serviceFailure { throw serviceFailure }
        guard !stuck.isEmpty else { return }
        throw CLIError("\(Configuration.list("shard", stuck)) did not end in time: check the disk")
    }

    private func prepareHost(_ member: ServedMember) throws -> (served: ServedHost, plan: HostPlan, access: Access) {
        let present = try HostBase.configuration(from: member.configuration, host: member.id, dataDirectory: data)
        let plan = try HostPlan.reserving(present, host: member.id, dataDirectory: data)
        guard
            try !plan.parts.isEmpty || join || DirectoryFile(in: data, of: present.clusterID).read() != nil
                || host.found != nil
        else {
            throw TriremeError(
                .invalidConfiguration,
                "no shard in \(member.source) has this host among its members: start it with --join, and it waits for shards"
            )
        }
        plan.machine.warnings.forEach(Announcer.warn)
        if member.entry.clientAddresses.isEmpty, present.members.contains(where: { !$0.clientAddresses.isEmpty }) {
            Announcer.warn(
                "other hosts have clientAddresses and this one has none, so clients are sent to \(member.entry.address): set them in its entry, or give --client-address"
            )
        }
        let hasClients = plan.parts.contains { $0.configuration.member($0.member)?.role != .witness }
        let access = try access(for: member, hasClients: hasClients)
        let served = try ServedHost(
            service, member, present, plan: plan, path: data, format: format, joins: join, access: access,
            user: try host.user(),
            announcer: announcer,
            logger: logger
        ) { [config, data, own, port, skipLost] in
            var again = try ServedMember(file: config, id: member.id, directory: data, joins: false)
            try again.apply(own, port, directory: data)
            again.prepare(for: Service.self, skipsLost: skipLost, profile: member.configuration.profile)
            return again.configuration
        }
        return (served, plan, access)
    }

    /// Where the cluster file gives this member an address for it.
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

    /// What an operator should know before trusting it.
    private func warn(_ configuration: Configuration) {
        guard configuration.durability == .memory else { return }
        Announcer.warn(
            format && (try? DirectoryStage(of: data))?.isFormatted != true
                && (try? HostDirectory.record(at: data)) == nil
                ? "durability is memory: acknowledged commands are in the memory of a quorum of replicas and on no disk; if all of these replicas end, the commands are lost"
                : "durability is memory, so this replica lost its promises and votes when it ended: its votes do not count yet; \(Advice.forgottenMember.text)"
        )
    }
}
