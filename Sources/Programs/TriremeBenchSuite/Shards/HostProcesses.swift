// A process for each host of a cluster with shards, and their files. The measuring process's main thread.
import CTrireme
import Glibc
import Trireme
import TriremeBench
import TriremeTerminal

final class HostProcesses {
    let workspace: BenchWorkspace
    private(set) var children: [ChildProcess] = []
    private let bench: ShardsBench

    /// It writes the cluster file. Call ``end()`` in any case.
    init(_ configuration: Configuration, _ bench: ShardsBench) throws {
        try configuration.validate()
        self.bench = bench
        workspace = try BenchWorkspace(parent: bench.data, isDurable: configuration.durability == .disk)
        do {
            try BenchWorkspace.checkRoom(
                workspace.directory, configuration, replicas: configuration.shards.flatMap(\.members).count,
                stateBytes: 0)
            try ClusterFileText.write(configuration, to: workspace.clusterFile)
        } catch {
            workspace.remove()
            throw error
        }
    }

    /// Starts the next host. Its file, number, directory and parent are added to the subcommand's arguments.
    func start(_ subcommand: [String]) throws {
        let host = children.count
        let common = [
            "--config", workspace.clusterFile, "--replica", "\(host)", "--data", workspace.replica(host), "--parent",
            "\(getpid())",
        ]
        children.append(try ChildProcess(name: "host \(host)", arguments: subcommand + common))
    }

    func end() {
        children.end(patienceMilliseconds: 10_000)
        workspace.remove()
    }

    /// - Throws: after Ctrl-C, or when a host ends.
    func wait(seconds: Double) throws {
        let end = trm_monotonic_nanoseconds() + UInt64(seconds * 1e9)
        while case let now = trm_monotonic_nanoseconds(), now < end {
            try bench.sleep(milliseconds: Int((end - now) / 1_000_000) + 1)
            if let child = children.first(where: { !$0.isRunning }) { throw CLIError("\(child.name) \(child.ending)") }
        }
    }
    func wait(for what: String, until condition: () -> Bool) throws {
        let end = ContinuousClock.now + .seconds(120)
        while !condition() {
            guard ContinuousClock.now < end else { throw CLIError("waited 120 s for \(what), in vain") }
            try wait(seconds: 0.05)
        }
    }
}
