// One host of a run with shards, in a process of its own: a replica of each shard, with a load generator on each reactor.
import CTrireme
import Glibc
import Logging
import Trireme
import TriremeBench
import TriremeShards
import TriremeTerminal

package struct LoadedHost: Sendable {
    static let commandBytes: Int = 64

    private let host: Int
    /// The directory of the pages that it shares with the measuring process.
    private let pages: String

    package init(host: Int, pages: String) { (self.host, self.pages) = (host, pages) }

    func page(of shard: Int) -> String { "\(pages)/page-\(host)-\(shard)" }
    func counters(of shard: Int) -> String { "\(pages)/counters-\(host)-\(shard)" }

    /// Runs until a signal ends the process, or a replica fails.
    package func run(_ configuration: Configuration, dataDirectory: String, networkNamespace: String?) throws {
        if let networkNamespace { try NetworkNamespaces.enter(networkNamespace) }
        let plan = try HostPlan(configuration, host: host, dataDirectory: dataDirectory)
        let replicas = try plan.parts.map(start)
        while true {
            if let failure = replicas.lazy.compactMap(\.failure).first { throw CLIError(failure.text) }
            usleep(100_000)
        }
    }

    private func start(_ part: HostPlan.Part) throws -> ReplicaHost {
        let page = try BenchPage(path: page(of: part.shard))
        let service = BenchService.counter
        var logger = Logger(label: "trireme")
        logger.logLevel = .warning
        var start = ReplicaStart(
            part.configuration, id: part.member, dataDirectory: part.directory, format: true,
            machine: service.machine(page, 1), logger: part.logger(logger))
        (start.countersPath, start.placement) = (counters(of: part.shard), part.placement)
        let replica = try ReplicaHost.start(start)
        try AgentLoad(page: page, source: service.source(part.member, Self.commandBytes), plan: LoadPlan()).start(
            at: replica)
        page.isReady = true
        return replica
    }
}
