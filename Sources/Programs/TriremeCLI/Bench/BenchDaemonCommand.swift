import ArgumentParser
import Trireme
import TriremeBench
import TriremeBenchCommand
import TriremeBenchSuite
import TriremeCLISupport
// `trireme bench-daemon`: a host that `trireme bench --cluster` can measure; and `trireme keygen`, which makes what it asks for.
import TriremeCommands
import TriremeTerminal
import TriremeTuning

struct BenchDaemonCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "bench-daemon",
        abstract: "Let this host be measured by trireme bench --cluster.",
        discussion: """
            Listens at the benchAddress that the cluster file gives this member, and serves whoever holds the token. For each run \
            it starts a replica in a new directory below --data, which it removes afterwards; one run at a time. Ends on Ctrl-C or \
            SIGTERM. docs/operating/performance.md tells how to measure three hosts.
            """)

    @Option(help: ArgumentHelp("The cluster's JSON file, the same at every host.", valueName: "file"))
    var config: String?
    @Option(help: ArgumentHelp("Which member this host is.", valueName: "id"))
    var replica: Int?
    @Option(help: ArgumentHelp("The only directory that it writes to, on the disk to be measured.", valueName: "dir"))
    var data: String?
    @Option(
        help: ArgumentHelp(
            "A blank block device for the replica's log. Each durable run overwrites it.", valueName: "path"))
    var logDevice: String?
    @Flag(help: "Has no effect.")
    var pollLogDevice: Bool = false
    @Option(
        help: ArgumentHelp(
            "What trireme keygen has written, the same at every host (default: bench.token beside the cluster file).",
            valueName: "file"))
    var token: String?
    @Option(help: ArgumentHelp("Daemons on this machine, which share its CPUs.", valueName: "n"))
    var replicasHere = 1
    @Option(
        help: ArgumentHelp("The profile that serve gets on this host, for runs that name none.", valueName: "name|file")
    )
    var placement: String?
    @Option(
        help: ArgumentHelp(
            "Be a client host for bench --client-hosts, at this address. It needs only --token.",
            valueName: "address:port"))
    var listen: String?
    @Option(help: .hidden)
    var parent: Int32?

    func validate() throws {
        if let listen {
            guard HostPort(listen) != nil else {
                throw ValidationError(
                    "--listen is \"\(listen)\"; an IP address and a port are needed, such as 10.0.1.1:7500")
            }
            guard token != nil, config == nil, replica == nil else {
                throw ValidationError(
                    "--listen is for a client host: give --token, and leave --config and --replica out")
            }
        } else if config == nil || replica == nil || data == nil {
            throw ValidationError(
                "a member's host needs --config, --replica and --data, and a client host --listen and --token")
        }
        guard (1...15).contains(replicasHere) else {
            throw ValidationError("--replicas-here is \(replicasHere); 1 to 15 are possible")
        }
    }

    func run() throws {
        let signals = SignalWatch()
        do {
            let alone = Configuration.Member(
                id: 0, address: listen.flatMap(HostPort.init)?.host ?? "", benchAddress: listen)
            var daemon = BenchDaemon(
                configuration: try config.map { try ClusterFile.loadFounding($0).resolved() }
                    ?? Configuration(clusterID: .random(), members: [alone]), replica: replica ?? 0, directory: data,
                token: try BenchToken(path: token ?? BenchToken.path(beside: config ?? "")),
                service: { BenchServices.named($0, $1) },
                readClusterFile: { try ClusterFile.loadFounding($0) })
            daemon.replicasHere = replicasHere
            daemon.parent = parent
            daemon.profile = try placement.map(Profile.find)?.placement
            daemon.devices = BenchDevices(paths: logDevice.map { [$0] } ?? [], polls: pollLogDevice)
            let offer = replica.map { "replica \($0) can be measured" } ?? "clients can be started"
            try daemon.run(signals) { Terminal.say("\(offer) through \($0)") }
        } catch {
            throw fail("bench-daemon", error, code: FinalFailure.exitCode(for: error))
        }
    }
}
