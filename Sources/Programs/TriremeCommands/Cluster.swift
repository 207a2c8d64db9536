// `cluster`: a whole cluster on this machine, for development; and, from another terminal, one of its replicas again.
import ArgumentParser
import Trireme
import TriremeCLISupport
import TriremeControl
import TriremeTerminal

package struct Cluster<Service: ServedService>: ParsableCommand {
    package static var configuration: CommandConfiguration {
        let (name, option) = (Terminal.programName, "--" + Service.port.option)
        let shards: String =
            Service.port == .resp
            ? "The cluster is then a Redis Cluster: use `redis-cli -c`. Shard s of host i answers at \(option) + i × shards + s."
            : "Clients of host i begin at \(option) + i × (shards + 1)."
        return CommandConfiguration(
            commandName: "cluster", abstract: "Run a local cluster of serve processes, for development.",
            discussion: """
                Replica i serves clients at 127.0.0.1, port \(option) + i. The first start writes DIR/cluster.json and prepares \
                DIR/0, DIR/1 and so on; later ones go on from what is stored there. Nothing is restarted by itself: from another \
                terminal, `\(name) cluster --data DIR --restart 1` starts replica 1 again after it has ended. Ctrl-C or SIGTERM \
                ends all.

                With --shards, each process is a host that runs a replica of every shard, in DIR/i/shard-s. \(shards) \
                `trireme host` and `trireme shard` change it with --data DIR/i, and it starts the hosts that they add.
                """)
    }

    @Option(help: ArgumentHelp("Replicas, 1 to 15 (default: 3, or as DIR or the quorums have them).", valueName: "n"))
    var replicas: Int?
    @Option(
        help: ArgumentHelp(
            "Shards with equal ranges of keys, 1 to 64 (default: none, or as DIR has them).", valueName: "n"))
    var shards: Int?
    @OptionGroup var quorums: QuorumOptions
    @Option(
        name: .customLong(Service.port.option),
        help: ArgumentHelp(
            "TCP port of replica 0 (default: \(Service.port.usual), with shards the first free ports from there on, or as DIR has it).",
            valueName: "port"))
    var port: UInt16?
    @Option(help: ArgumentHelp("The cluster's directory.", valueName: "dir"))
    var data: String
    @Option(help: ArgumentHelp("disk or memory (default: disk, or as DIR has it).", valueName: "where"))
    var durability: Configuration.Durability?
    @Option(
        help: ArgumentHelp(
            "Who proposes the order: classic, fast, adaptive or rotating (default: classic, or as DIR has it).",
            valueName: "kind"))
    var ordering: Configuration.Rounds?
    @Option(
        help: ArgumentHelp(
            "Members that a sequencer names to decide in its round; 0: any Q2 decides (default: 0, or as DIR has it).",
            valueName: "n"))
    var announce: Int?
    @Option(
        help: ArgumentHelp(
            "Parts of the state that can execute side by side (default: 1, or as DIR has it).", valueName: "n"))
    var partitions: Int?
    @Option(help: ArgumentHelp("Have the cluster that runs in DIR start this replica or host again.", valueName: "id"))
    var restart: Int?
    @Argument(parsing: .postTerminator, help: ArgumentHelp("After --: options for each serve.", valueName: "option"))
    var serveOptions: [String] = []

    package init() {}

    package func validate() throws {
        guard
            restart == nil
                || (replicas == nil && port == nil && serveOptions.isEmpty && durability == nil && quorums.isEmpty
                    && ordering == nil
                    && announce == nil && partitions == nil && shards == nil)
        else {
            throw ValidationError("--restart goes with --data alone: the running cluster knows the rest")
        }
        _ = try quorums.system()
    }

    package func run() throws {
        if let restart { return try askForRestart(restart) }
        // A mistake in the options of serve would end each process, and leave a directory behind.
        do { _ = try Serve<Service>.parse(["--data", data] + serveOptions) } catch {
            throw ValidationError("the options after -- do not fit serve: \(Serve<Service>.message(for: error))")
        }
        let signals = SignalWatch()
        do {
            let directory = try ClusterDirectory(
                data, replicas: replicas, port: port, kind: Service.port, durability: durability,
                quorums: quorums.system(),
                ordering: ordering, announced: announce, partitions: partitions, shards: shards
            ) { try Service.check($0, source: "the cluster in \(data)", directory: data, isWitness: false) }
            let cluster = try LocalCluster(directory, serveOptions: serveOptions, signals: signals)
            try cluster.run()
        } catch let code as ExitCode {
            throw code
        } catch {
            throw fail("cluster", error)
        }
    }

    private func askForRestart(_ replica: Int) throws {
        do {
            Terminal.say(try ControlSocket.ask("restart \(replica)", in: data))
        } catch {
            throw fail("cluster", error)
        }
    }
}
