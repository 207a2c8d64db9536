// `trireme bench-daemon`: a host that `trireme bench --cluster` can measure; and `trireme keygen`, which makes what it asks for.
import ArgumentParser
import Trireme
import TriremeBench
import TriremeBenchCommand
import TriremeBenchSuite
import TriremeCLISupport
import TriremeTerminal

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
    var config: String
    @Option(help: ArgumentHelp("Which member this host is.", valueName: "id"))
    var replica: Int
    @Option(help: ArgumentHelp("The only directory that it writes to, on the disk to be measured.", valueName: "dir"))
    var data: String
    @Option(
        help: ArgumentHelp(
            "A blank block device for the replica's log. Each durable run overwrites it.", valueName: "path"))
    var logDevice: String?
    @Flag(help: "Poll the completions of that device.")
    var pollLogDevice: Bool = false
    @Option(
        help: ArgumentHelp(
            "What trireme keygen has written, the same at every host (default: bench.token beside the cluster file).",
            valueName: "file"))
    var token: String?
    @Option(help: ArgumentHelp("Daemons on this machine, which share its CPUs.", valueName: "n"))
    var replicasHere = 1
    @Option(help: .hidden)
    var parent: Int32?

    func validate() throws {
        guard (1...15).contains(replicasHere) else {
            throw ValidationError("--replicas-here is \(replicasHere); 1 to 15 are possible")
        }
    }

    func run() throws {
        let signals = SignalWatch()
        do {
            var daemon = BenchDaemon(
                configuration: try ClusterFile.loadFounding(config).resolved(), replica: replica, directory: data,
                token: try BenchToken(path: token ?? BenchToken.path(beside: config)),
                service: { BenchServices.named($0, $1) },
                readClusterFile: { try ClusterFile.loadFounding($0) })
            daemon.replicasHere = replicasHere
            daemon.parent = parent
            daemon.devices = BenchDevices(paths: logDevice.map { [$0] } ?? [], polls: pollLogDevice)
            try daemon.run(signals) { Terminal.say("replica \(replica) can be measured through \($0)") }
        } catch {
            throw fail("bench-daemon", error)
        }
    }
}
