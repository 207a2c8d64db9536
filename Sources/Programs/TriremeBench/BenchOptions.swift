// What a run is asked to do, after parsing; the values that a child process needs go through the cluster file and its arguments.
import Trireme
import TriremeCLISupport
import TriremeTerminal

package struct BenchOptions: Sendable {
    package var replicas = 3
    package var durability = Configuration.Durability.disk
    /// Of a file's commands: their mean, rounded.
    package var commandBytes = 64
    package var payload: BenchPayload = .padding
    package var batchBytes = 61_440
    package var windowBatches: Int?
    package var service = "counter"
    package var partitions = 1
    package var execution = Configuration.Execution.automatic
    /// Computing that the counter service adds to each command.
    package var commandMicroseconds = 0.0
    /// How much that is; `nil`: found out before the run.
    package var labour: Labour?
    package var clients = BenchClients.inprocess
    /// Tasks of each replica with clients; `nil`: ``defaultTasks``.
    package var tasks: Int?
    package static let defaultTasks: Int = 1_024
    /// Commands in one await; `nil`: one, by the plain call.
    package var together: Int?
    package var usesExecutor: Bool = false
    /// Sessions of the whole cluster, which get the commands in turn; `nil`: commands have none.
    package var sessions: Int?
    /// The share of operations that are reads.
    package var readPercent = 0
    package var readPath = BenchReadPath.rounds
    /// Operations a second of the whole cluster; `nil`: as many as possible.
    package var commandsPerSecond: Double?
    /// Only replica 0 has clients.
    package var oneLane = false
    package var quorums: Configuration.QuorumSystem?
    package var seconds = 10.0
    package var warmUpSeconds = 2.0
    package var data: String?
    package var devices: BenchDevices = BenchDevices()
    /// Size of a replica's log. A small one is made sooner, and more often followed by a snapshot.
    package static let logSegments = 16
    /// `nil`: as the hosts' file says.
    package var logMebibytes: Int? = 1_024
    package var interface = "lo"
    package var dissemination = Configuration.Way.multicast
    /// The replicas encrypt their datagrams, with a key that is made for the run.
    package var encrypts: Bool = false
    package var mtu: Int?
    package var compression: Configuration.Compression = .off
    package var io = Configuration.IO.automatic
    package var ordering = Configuration.Rounds.classic
    package var announcedMembers = 0
    package var gathersVotes: Bool?
    package var pollMicroseconds: Int?
    /// Each replica runs in one of these.
    package var networkNamespaces: NetworkNamespaces?
    /// The replicas run on other hosts.
    package var hosts: HostsOptions?
    /// What each replica's link carries in either direction; for the report.
    package var linkRate: LinkRate?
    package var group: Configuration.Group?
    /// What the machine could do is measured after the run.
    package var limits = false
    /// Nothing is printed but what goes wrong.
    package var isQuiet = false
    /// The report leaves out the table of stages.
    package var isBrief: Bool = false
    /// The replicas log only warnings.
    package var hidesLog: Bool = false
    /// A closed loop, then open loops at fractions of what it reached.
    package var sweep = false
    package var jsonPath: String?
    package var reportPath: String?
    package var hgrmPath: String?
    package var fault: BenchFault?
    /// On this machine each replica is a site of its own, named by its number.
    package var sequencer = Configuration.Sequencer.anywhere

    /// The load does not come from the replicas' own processes. With a target there are no replicas.
    package var load: LoadOptions?
    package var profile: PlacementProfile?
    package var diskDelayMicroseconds: Int = 0

    package init() {}

    /// What the header of a batch, and that of a command where it has one, leave room for.
    static func commandBytesMaximum(batchBytes: Int) -> Int { batchBytes - 128 - 4 }
    var meanCommandBytes: Double { payload.file?.meanBytes ?? Double(commandBytes) }

    /// The run sends the commands of this file.
    package mutating func readCommands(from path: String, encoder: CommandFile.Encoder? = nil) throws(CLIError) {
        payload = .file(try CommandFile(path: path, batchBytes: batchBytes, encoder: encoder).read(), name: path)
        commandBytes = Int(meanCommandBytes.rounded())
    }

    /// What can be checked before anything is started. The cluster's own rules follow when its configuration is made.
    package func validate(_ service: BenchService) throws(CLIError) {
        guard payload.kind == .file || commandBytes >= service.commandBytesMinimum else {
            throw CLIError(
                "--command-bytes is \(commandBytes); a command of the \(service.name) service has at least "
                    + "\(service.commandBytesMinimum) bytes")
        }
        try load?.validate(self)
        try devices.validate(replicas: replicas, isDurable: durability == .disk)
        if let logMebibytes, !(64...65_536).contains(logMebibytes) || logMebibytes % Self.logSegments != 0 {
            throw CLIError("--log is \(logMebibytes) MiB; a multiple of 16 from 64 to 65536 is needed")
        }
        guard commandBytes <= Self.commandBytesMaximum(batchBytes: batchBytes) else {
            throw CLIError(
                "--command-bytes is \(commandBytes); a batch of \(batchBytes) bytes holds at most \(batchBytes - 132): lower "
                    + "it, or raise --batch-bytes (at most 61440)")
        }
        guard seconds > 0, seconds <= 86_400, warmUpSeconds >= 0, warmUpSeconds <= 3_600 else {
            throw CLIError("--seconds must be above 0 and at most 86400, --warmup from 0 to 3600")
        }
        if let commandsPerSecond, commandsPerSecond <= 0 || commandsPerSecond > 1e9 {
            throw CLIError(
                "--rate is \(commandsPerSecond); \"max\" or a number of commands a second up to 1e9 is needed")
        }
        guard commandMicroseconds >= 0, commandMicroseconds <= 1_000 else {
            throw CLIError("--command-cost is \(commandMicroseconds); 0 to 1000 microseconds are possible")
        }
        guard commandMicroseconds == 0 || service.name == BenchService.counter.name else {
            throw CLIError("--command-cost is of the counter service: leave it out, or --service \(service.name)")
        }
        guard (0...100_000).contains(diskDelayMicroseconds), diskDelayMicroseconds == 0 || durability == .disk else {
            throw CLIError(
                "--disk-delay is \(diskDelayMicroseconds); it must be 0 to 100000 microseconds, and needs --durability disk"
            )
        }
        try validateReads()
        try validateSessions()
        try validateTasks()
        try payload.validate(self, service)
        try fault?.validate(self)
        if sweep {
            guard commandsPerSecond == nil else {
                throw CLIError(
                    "--sweep chooses the rates itself, as fractions of the most it reached: leave --rate out")
            }
        }
        for (option, path) in [("--json", jsonPath), ("--report", reportPath), ("--hgrm", hgrmPath)] {
            if let path, let refusal = OutputFile.refusal(path, option) { throw refusal }
        }
    }

    /// The share of operations that are sent as reads, and not as commands.
    var unloggedPercent: Int { readPath == .rounds ? readPercent : 0 }

    private func validateSessions() throws(CLIError) {
        guard let sessions else { return }
        let most = Configuration.Sessions().maximum
        guard (1...most).contains(sessions) else {
            throw CLIError("--sessions is \(sessions); it must be 1 to \(most)")
        }
        guard clients == .threads else {
            throw CLIError("--sessions needs clients in threads: leave --clients \(clients.rawValue) out")
        }
        guard unloggedPercent < 100 else {
            throw CLIError("--sessions is for commands, and --reads 100 sends none: leave one of them out")
        }
    }

    var taskWords: String {
        guard clients == .tasks || together != nil else { return "" }
        return "\(Format.grouped(tasks ?? Self.defaultTasks)) tasks each\(usesExecutor ? " on its executor" : ""), "
            + (together.map { "\(Format.grouped($0)) commands an await, " } ?? "")
    }

    private func validateTasks() throws(CLIError) {
        if let together, !(1...16_384).contains(together) {
            throw CLIError("--together is \(together); it must be 1 to 16384")
        }
        guard together == nil || [.tasks, .remote].contains(clients) && commandsPerSecond == nil && !sweep else {
            throw CLIError(
                "--together needs tasks at full load: use --clients tasks or remote, and leave --rate and --sweep out")
        }
        guard !usesExecutor || clients == .tasks else {
            throw CLIError("--executor needs clients in tasks: leave --clients \(clients.rawValue) out")
        }
        guard tasks == nil || clients == .tasks || together != nil else {
            throw CLIError("--tasks needs clients in tasks: leave --clients \(clients.rawValue) out")
        }
        if let tasks, !(1...100_000).contains(tasks) { throw CLIError("--tasks is \(tasks); it must be 1 to 100000") }
        guard ![.tasks, .remote].contains(clients) || unloggedPercent == 0 else {
            throw CLIError(
                "--clients \(clients.rawValue) sends commands only: leave --reads out, or use --clients threads")
        }
    }

    private func validateReads() throws(CLIError) {
        guard (0...100).contains(readPercent) else {
            throw CLIError("--reads is \(readPercent); it must be a whole number from 0 to 100")
        }
        guard readPath == .rounds || readPercent == 100 else {
            throw CLIError("--logged-reads sends nothing but reads: add --reads 100")
        }
        guard !sweep || unloggedPercent == 0 else {
            throw CLIError("--sweep shows commands only: leave it out, or --reads")
        }
        for (option, isGiven) in [("--limits", limits), ("--report", reportPath != nil), ("--hgrm", hgrmPath != nil)]
        where isGiven && unloggedPercent == 100 {
            throw CLIError("\(option) shows commands, and --reads 100 sends none: leave one of them out")
        }
    }

    package var json: JSON {
        guard load?.hasTarget == true, case .object(let all) = allJSON else { return allJSON }
        return .object(
            all.filter { ["commandBytes", "payload", "rate", "seconds", "warmupSeconds", "load"].contains($0.name) })
    }

    private var allJSON: JSON {
        .members([
            "replicas": .integer(replicas), "durability": .string(durability.rawValue),
            "commandBytes": .integer(commandBytes), "batchBytes": .integer(batchBytes),
            "windowBatches": .integer(
                windowBatches ?? Configuration.defaultWindowBatches(durability)),
            "payload": .string(payload.kind.rawValue),
            "service": .string(service), "partitions": .integer(partitions), "execution": .string(execution.rawValue),
            "commandMicroseconds": .number(commandMicroseconds), "clients": .string(clients.rawValue),
            "together": together.map(JSON.integer) ?? .null, "executor": .bool(usesExecutor),
            "tasks": clients == .tasks || together != nil ? .integer(tasks ?? Self.defaultTasks) : .null,
            "sessions": sessions.map(JSON.integer) ?? .null,
            "rate": commandsPerSecond.map(JSON.number) ?? "max", "lanes": .string(oneLane ? "one" : "all"),
            "readPercent": .integer(readPercent), "readPath": .string(readPath.rawValue),
            "quorums": quorums?.json ?? .null,
            "seconds": .number(seconds), "warmupSeconds": .number(warmUpSeconds), "interface": .string(interface),
            "logDevices": .array(devices.paths.map(JSON.string)), "pollLogDevice": .bool(devices.polls),
            "logMebibytes": .integer(
                logMebibytes ?? hosts.map { $0.configuration.segmentMebibytes * $0.configuration.segments } ?? 0),
            "dissemination": .string(dissemination.rawValue), "io": .string(io.rawValue),
            "ordering": .string(ordering.rawValue), "encryption": .string(encrypts ? "on" : "off"),
            "compression": .string(compression.rawValue), "announcedMembers": .integer(announcedMembers),
            "pollMicroseconds": pollMicroseconds.map(JSON.integer) ?? .null,
            "kill": fault?.json(.kill) ?? .null, "stop": fault?.json(.stop) ?? .null,
            "slow": fault?.json(.slow) ?? .null,
            "slowDisk": fault?.json(.slowDisk) ?? .null, "sequencer": .string(sequencer.word),
            "load": load?.json ?? .null, "placement": profile.map { .string($0.words) } ?? .null,
            "diskDelayMicroseconds": .integer(diskDelayMicroseconds),
            "mtu": mtu.map(JSON.integer) ?? .null,
            // Settings of the hosts' file that no option names.
            "sealAfterMicroseconds": hosts.map { .integer($0.configuration.sealAfterMicroseconds) } ?? .null,
            "catchUpPercent": hosts.map { .integer($0.configuration.catchUpPercent) } ?? .null,
            "level": hosts?.configuration.level.map(JSON.integer) ?? .null,
        ])
    }
}
