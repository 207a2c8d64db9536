import ArgumentParser
import Glibc
import Trireme
import TriremeBench
import TriremeCLISupport
import TriremeTerminal
// `trireme bench`: options by the contract; what they mean is in TriremeBench.
import TriremeTuning

#if Programs
    import TriremeBenchSuite
#endif

package struct Bench: ParsableCommand {
    package static let configuration = CommandConfiguration(
        abstract: "Measure a cluster of real processes on this machine.",
        discussion: """
            Starts the replicas as processes of their own, which multicast, order, store and execute commands that each \
            generates for itself; prints a line each second and a table at the end; and compares the state of all replicas. \
            The exit code is 0 when they agree, 1 when they do not, and 2 when nothing could be measured.

            Examples:
              trireme bench
              trireme bench --durability memory --replicas 5
              trireme bench --rate 1000 --seconds 30 --json result.json
              trireme bench --mtu 1500 --encryption on
              trireme bench --service kv --reads 90
              trireme bench --payload orders
              trireme bench --limits
              trireme bench --sweep --seconds 5 --report curve.html
              trireme bench --cluster cluster.json
              trireme bench --runs 5 --versus "--window 8"
              trireme bench --target redis://10.0.0.1:6379 --rate 50000
            """, subcommands: [BenchDiff.self])

    @Option(
        help: ArgumentHelp(
            "Measure the hosts of this cluster file instead, where trireme bench-daemon runs. What no option names is as the file says.",
            valueName: "file"))
    var cluster: String?
    @Option(
        help: ArgumentHelp(
            "With --cluster or --client-hosts: what trireme keygen has written (default: bench.token beside the cluster file).",
            valueName: "file"))
    var token: String?

    @Option(help: ArgumentHelp("Replicas, 1 to 15 (default: 3, or as many as the quorums name).", valueName: "n"))
    var replicas: Int?
    @Option(
        help: ArgumentHelp(
            "What an acknowledged command is stored on: disk or memory (default: disk).", valueName: "where"))
    var durability: Configuration.Durability?
    @Option(help: ArgumentHelp("Bytes of a command (default: 64).", valueName: "bytes"))
    var commandBytes: Int?
    @Option(
        help: ArgumentHelp(
            "What a command holds: padding (default), which repeats; orders of an exchange; or random bytes.",
            valueName: "kind"))
    var payload: Payload?
    @Option(
        help: ArgumentHelp(
            "Send your own commands, one on each line of this file. In a file named *.hex the lines are hexadecimal. For a typed --target, a file named *.json or *.jsonl has them as JSON.",
            valueName: "file"))
    var commands: String?
    @Option(help: ArgumentHelp("Bytes of a batch at most: whole pages of 4096 (default: 61440).", valueName: "bytes"))
    var batchBytes: Int?
    @Option(help: ArgumentHelp("Maximum batches in flight for each replica (default: 16).", valueName: "batches"))
    var window: Int?
    @Option(
        help: ArgumentHelp(
            "State machine: counter, or kv, the key-value service with SET and GET interleaved.", valueName: "name"))
    var service = "counter"
    @Option(
        help: ArgumentHelp("Parts of the state that can execute side by side, 1 to 64 (default: 1).", valueName: "n"))
    var partitions: Int?
    @Option(
        help: ArgumentHelp(
            "Which threads execute: automatic (default), fused (the reactor's), split (one of its own) or partitions (several).",
            valueName: "threads"))
    var execution: Configuration.Execution?
    @Option(
        help: ArgumentHelp("Computing that the counter service adds to each command.", valueName: "microseconds"))
    var commandCost = 0.0
    @Option(
        help: ArgumentHelp(
            "Where the clients are: inprocess (default), in the replica's own thread; threads, which use the library's Client; tasks, which await submit; or remote, threads with a RemoteClient over TCP.",
            valueName: "where"))
    var clients: BenchClients?
    @Option(
        help: ArgumentHelp(
            "Tasks of each replica with clients; with --rate, the most at a time (default: 1024). Implies --clients tasks.",
            valueName: "n"))
    var tasks: Int?
    @Option(
        help: ArgumentHelp(
            "Commands that a task submits in one await. Implies --clients tasks; with --clients remote, the tasks share a RemoteCluster.",
            valueName: "n"))
    var together: Int?
    @Flag(help: "Run the tasks on the replica's own executor. Implies --clients tasks.")
    var executor: Bool = false
    @Option(
        help: ArgumentHelp(
            "Send the commands in so many sessions, in turn; each replica with clients has one at least. Implies --clients threads.",
            valueName: "n"))
    var sessions: Int?
    @Option(
        parsing: .unconditional,
        help: ArgumentHelp(
            "Share of the operations that are linearizable reads, 0 to 100. For kv a read is a GET of a key that exists.",
            valueName: "percent"))
    var reads = "0"
    @Flag(help: "With --reads 100: send the same reads through the log, as commands, to compare their cost.")
    var loggedReads = false
    @Option(
        help: ArgumentHelp(
            "max, or operations a second of the whole cluster at even intended times (open loop).", valueName: "max|N"))
    var rate = "max"
    @Option(help: ArgumentHelp("Which replicas have clients: all, or one.", valueName: "which"))
    var lanes: Lanes = .all
    @OptionGroup var quorums: QuorumOptions
    @Option(help: ArgumentHelp("How long to measure.", valueName: "seconds"))
    var seconds = 10.0
    @Option(help: ArgumentHelp("How long to load the cluster before measuring.", valueName: "seconds"))
    var warmup = 2.0
    @Option(
        help: ArgumentHelp("A directory in which to make the temporary one for the replicas' files.", valueName: "dir"))
    var data: String?
    @Option(
        help: ArgumentHelp(
            "A blank block device for a replica's log, once for each replica. The bench overwrites it.",
            valueName: "path"))
    var logDevice: [String] = []
    @Flag(help: "Has no effect.")
    var pollLogDevice: Bool = false
    @Option(
        help: ArgumentHelp(
            "Size of a replica's log on disk; a small one is made sooner (default: 1024).", valueName: "MiB"))
    var log: Int?
    @Option(help: ArgumentHelp("Network interface for multicast (default: lo).", valueName: "name"))
    var interface: String?
    @Option(
        help: ArgumentHelp(
            "multicast (default); where there is none, ring: from member to member, or unicast: to each.",
            valueName: "way"))
    var dissemination: Configuration.Way?
    @Option(
        help: ArgumentHelp(
            "automatic (default), uring, or threads: what containers have that forbid io_uring.", valueName: "means"))
    var io: Configuration.IO?
    @Option(
        help: ArgumentHelp(
            "Whether votes go to the sequencer first (default: with many members).", valueName: "off|on"))
    var gatherVotes: Switch?
    @Option(
        help: ArgumentHelp(
            "Whether datagrams are encrypted, with a key that is made for the run (default: off).", valueName: "off|on")
    )
    var encryption: Switch?
    @Option(
        help: ArgumentHelp(
            "Most bytes of a packet, such as 1500 (default: what the interface carries). Loopback then sends, confirms and paces packets like a real network.",
            valueName: "bytes"))
    var mtu: Int?
    @Option(
        help: ArgumentHelp(
            "Whether batches are compressed: off (default), on, or automatic: while a disk or a link is the bottleneck.",
            valueName: "when"))
    var compression: Configuration.Compression?
    @Option(
        help: ArgumentHelp(
            "How long a replica polls before it sleeps; 0: never (default: by the number of CPUs).",
            valueName: "microseconds"))
    var poll: Int?
    @Option(
        help: ArgumentHelp("Who proposes the order: classic (default), fast, adaptive or rotating.", valueName: "kind"))
    var ordering: Configuration.Rounds?
    @Option(
        help: ArgumentHelp(
            "Members that a sequencer names to decide in its round; 0 (default): any Q2 decides.", valueName: "n"))
    var announce: Int?
    @Option(
        help: ArgumentHelp(
            "Run replica i in the network namespace PREFIXi, with the --interface that it has there.",
            valueName: "prefix"))
    var networkNamespaces: String?
    @Option(
        help: ArgumentHelp(
            "What each replica's link carries in either direction, such as 1gbit: adds the network's limit to the report.",
            valueName: "rate"))
    var linkRate: String?
    @Option(help: ArgumentHelp("Multicast group (default: a free one).", valueName: "address:port"))
    var group: String?
    @Option(
        help: ArgumentHelp(
            "Kill a replica this long after the measurement has begun.", valueName: "sequencer|follower@seconds"))
    var kill: String?
    @Option(
        help: ArgumentHelp(
            "End a replica in good order instead, as SIGTERM does.", valueName: "sequencer|follower@seconds"))
    var stop: String?
    @Option(help: ArgumentHelp("Stop a replica for 40 ms of every 50.", valueName: "sequencer|follower[@seconds]"))
    var slow: String?
    @Option(help: ArgumentHelp("Make a replica's disk ten times slower.", valueName: "sequencer|follower[@seconds]"))
    var slowDisk: String?
    @Option(
        help: ArgumentHelp(
            "Where the sequencer should be: anywhere (default), follow, or a site; here a replica's number is its site.",
            valueName: "where"))
    var sequencer: String?
    @Option(help: ArgumentHelp("Whether datagrams are sealed: off.", valueName: "off|on"))
    var seal = "off"
    @Option(help: ArgumentHelp("Write the result as JSON; - is standard output.", valueName: "file"))
    var json: String?
    @Flag(help: "Measure afterwards what the machine could do, and print how much of it the run used.")
    var limits = false
    @Flag(help: "Then measure latency at rising parts of what the closed loop reached (open loop); --seconds for each.")
    var sweep = false
    @Flag(help: "On a terminal, also show the replicas' log and where their time went. A pipe always gets both.")
    var verbose: Bool = false
    @Option(help: ArgumentHelp("Write a page with the curves, for a browser.", valueName: "file.html"))
    var report: String?
    @Option(
        help: ArgumentHelp(
            "Write the percentiles as HdrHistogram's plotters read them, in microseconds; - is standard output.",
            valueName: "file"))
    var hgrm: String?
    @Option(
        help: ArgumentHelp(
            "Where the reactors run and how they idle, as for serve: \(Profiles.names), or a JSON file.",
            valueName: "name|file"))
    var placement: String?
    @Option(
        help: ArgumentHelp(
            "Add so much to each disk write, as a network volume that works on many at once.", valueName: "microseconds"
        ))
    var diskDelay: Int = 0
    @Option(
        help: ArgumentHelp(
            "Repeat the run, and report medians, ranges and merged histograms (default: 1, or 5 with --versus).",
            valueName: "n"))
    var runs: Int?
    @Option(
        parsing: .unconditional,
        help: ArgumentHelp(
            "Interleave the runs (A) with runs that have these options too (B), and compare them.", valueName: "options"
        ))
    var versus: String?
    @OptionGroup(title: "Client hosts, and clusters that serve") var load: BenchLoadOptions

    enum Switch: String, ExpressibleByArgument, CaseIterable { case off, on }
    enum Payload: String, ExpressibleByArgument, CaseIterable { case padding, orders, random }
    enum Lanes: String, ExpressibleByArgument, CaseIterable { case all, one }

    package func validate() throws {
        #if !Programs
            for (option, isGiven) in [
                ("--service kv", service == "kv"), ("--clients remote", clients == .remote),
                ("--encryption on", encryption == .on), ("--limits", limits),
            ] where isGiven {
                throw CLIError.needsWholeBinary(option)
            }
        #endif
        guard seal == "off" else {
            throw ValidationError("--seal \(seal) is not part of this version yet: leave it out")
        }
        guard commands == nil || payload == nil && commandBytes == nil else {
            throw ValidationError(
                "--commands has the commands themselves: leave \(payload == nil ? "--command-bytes" : "--payload") out")
        }
        if let runs, !(1...1_000).contains(runs) { throw ValidationError("--runs is \(runs); it must be 1 to 1000") }
        guard runs == nil && versus == nil || !limits && !sweep && report == nil else {
            throw ValidationError(
                "--limits, --sweep and --report are for one run: leave them out, or --runs and --versus")
        }
        _ = try options()
        _ = try chosenService()
    }

    package init() {}

    package func run() throws {
        let words = Array(CommandLine.arguments.drop { $0 != "bench" }.dropFirst())
        var sides = [try side(words)]
        if let more = versus?.split(whereSeparator: \.isWhitespace).map(String.init) {
            let other: Bench
            do { other = try Bench.parse(words + more) } catch {
                throw ValidationError("in --versus: \(Bench.message(for: error))")
            }
            sides.append(try other.side(words + more))
        }
        if json == "-" { OutputFile.reserveStandardOutput() }
        let signals = SignalWatch()
        guard runs == nil, versus == nil else { throw ExitCode(BenchSeries(sides, runs: runs ?? 5).run(signals)) }
        throw ExitCode(BenchRun(sides[0].options, service: sides[0].service, signals: signals).run())
    }

    /// - Parameter words: those that this command was parsed from.
    private func side(_ words: [String]) throws -> BenchSeries.Side {
        let names = words.filter { $0.hasPrefix("--") }.map { $0.prefix { !"= ".contains($0) } }
        if load.target != nil, let other = names.first(where: { !BenchLoadOptions.namesWithTarget.contains($0) }) {
            throw ValidationError(
                "\(other) is for replicas that the benchmark starts, and with --target it starts none: leave it out")
        }
        var options = try options()
        do {
            if let commands { try options.readCommands(from: commands, encoder: load.encoder(for: commands, options)) }
        } catch {
            Terminal.complain("trireme bench: \(error)")
            throw ExitCode(2)
        }
        options.isBrief = Terminal.isInteractive && !verbose
        // The replicas log to standard error, which may go elsewhere.
        options.hidesLog = isatty(STDERR_FILENO) == 1 && !verbose
        return (options, try chosenService())
    }

    /// The hosts to measure, if they are not this machine.
    private func hosts() throws -> HostsOptions? {
        guard let cluster else {
            guard token == nil || load.clientHosts != nil else {
                throw ValidationError("--token goes with --cluster, which names the hosts")
            }
            return nil
        }
        for (name, isGiven) in [
            ("--data", data != nil), ("--log-device", !logDevice.isEmpty), ("--poll-log-device", pollLogDevice),
            ("--interface", interface != nil),
            ("--network-namespaces", networkNamespaces != nil),
        ] where isGiven {
            throw ValidationError("\(name) is of a run on this machine: leave it out, or --cluster")
        }
        #if Programs
            do {
                return HostsOptions(
                    configuration: try ClusterFile.loadFounding(cluster).resolved(),
                    tokenPath: token ?? BenchToken.path(beside: cluster))
            } catch {
                throw ValidationError("\(error)")
            }
        #else
            throw CLIError.needsWholeBinary("--cluster \(cluster)")
        #endif
    }

    private func chosenService() throws -> BenchService {
        guard let service = BenchServices.named(service) else {
            throw ValidationError("--service is \"\(service)\"; it must be one of \(BenchServices.names)")
        }
        return service
    }

    private func fault() throws -> BenchFault? {
        let given = zip(BenchFault.Kind.allCases, [kill, stop, slow, slowDisk]).compactMap { kind, text in
            text.map { (kind, $0) }
        }
        guard given.count <= 1 else {
            throw ValidationError(
                "--\(given[0].0.rawValue) and --\(given[1].0.rawValue) are both given; a run has one fault: leave one out"
            )
        }
        do {
            return try given.first.map { try BenchFault($0, $1) }
        } catch {
            throw ValidationError("\(error)")
        }
    }

    /// What the options say, in the terms of TriremeBench.
    func options() throws -> BenchOptions {
        var options = BenchOptions()
        let hosts = try hosts()
        let file = hosts?.configuration
        options.hosts = hosts
        options.quorums = try quorums.system() ?? file?.quorums
        options.replicas = replicas ?? file?.members.count ?? options.quorums?.namedMembers ?? 3
        if let file, file.members.count != options.replicas {
            throw ValidationError(
                "--replicas is \(options.replicas), and \(cluster ?? "") has \(file.members.count) members: leave it out"
            )
        }
        options.durability = durability ?? file?.durability ?? options.durability
        options.commandBytes = commandBytes ?? options.commandBytes
        options.payload = payload == .orders ? .orders : payload == .random ? .random : .padding
        options.batchBytes = batchBytes ?? file?.batchBytes ?? options.batchBytes
        options.windowBatches = window ?? file?.windowBatches
        options.service = service
        options.partitions = partitions ?? file?.partitions ?? options.partitions
        options.execution = execution ?? file?.execution ?? options.execution
        options.commandMicroseconds = commandCost
        options.clients =
            clients ?? (tasks != nil || together != nil || executor ? .tasks : sessions == nil ? .inprocess : .threads)
        // As many commands are in flight as from a thread.
        options.tasks = tasks ?? together.map { min(BenchOptions.defaultTasks, max(1, 16_384 / max(1, $0))) }
        (options.together, options.usesExecutor) = (together, executor)
        options.sessions = sessions
        guard let readPercent = Int(reads) else {
            throw ValidationError("--reads is \"\(reads)\"; it must be a whole number from 0 to 100")
        }
        options.readPercent = readPercent
        options.readPath = loggedReads ? .log : .rounds
        options.oneLane = lanes == .one
        options.seconds = seconds
        options.warmUpSeconds = warmup
        options.data = data
        options.devices = BenchDevices(paths: logDevice, polls: pollLogDevice)
        options.logMebibytes = log ?? (file == nil ? options.logMebibytes : nil)
        options.interface = interface ?? file?.interface ?? options.interface
        options.limits = limits
        options.sweep = sweep
        options.jsonPath = json
        options.reportPath = report
        options.hgrmPath = hgrm
        options.dissemination = dissemination ?? file?.way ?? options.dissemination
        options.encrypts = encryption.map { $0 == .on } ?? (file?.keyFile != nil && file?.encryption != .off)
        options.mtu = mtu ?? file?.mtu
        options.compression = compression ?? file?.compression ?? options.compression
        options.io = io ?? file?.io ?? options.io
        options.ordering = ordering ?? file?.rounds ?? options.ordering
        options.gathersVotes = gatherVotes.map { $0 == .on } ?? file?.gathersVotes
        options.pollMicroseconds = poll ?? file?.pollMicroseconds
        options.announcedMembers = announce ?? file?.announcedMembers ?? options.announcedMembers
        options.networkNamespaces = networkNamespaces.map(NetworkNamespaces.init(prefix:))
        if let linkRate {
            guard let rate = LinkRate(linkRate) else {
                throw ValidationError("--link-rate is \"\(linkRate)\"; a rate such as 100mbit or 1gbit is needed")
            }
            options.linkRate = rate
        }
        if rate != "max" {
            guard let number = Double(rate), number > 0, number.isFinite else {
                throw ValidationError("--rate is \"\(rate)\"; it must be max, or commands a second above 0")
            }
            options.commandsPerSecond = number
        }
        if let group {
            guard let (address, port) = IPAddress.split(group) else {
                throw ValidationError("--group is \"\(group)\"; ADDRESS:PORT is needed, such as 239.77.1.1:7400")
            }
            options.group = .init(address: address, port: port)
        }
        options.sequencer = sequencer.map(Configuration.Sequencer.init(word:)) ?? file?.sequencer ?? options.sequencer
        options.fault = try fault()
        do { options.profile = try placement.map(Profile.find)?.placement } catch { throw ValidationError("\(error)") }
        options.diskDelayMicroseconds = diskDelay
        try load.apply(to: &options, token: token, cluster: cluster)
        return options
    }
}

extension BenchClients: ExpressibleByArgument {}
extension PayloadKind: ExpressibleByArgument {}
extension BenchReadPath: ExpressibleByArgument {}
