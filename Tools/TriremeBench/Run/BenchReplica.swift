// One replica of a run, in a process of its own: the real thing, with a load generator where the clients would be.
import CTrireme
import Glibc
import Logging
import Trireme
import TriremeRuntime
import TriremeTerminal

package struct BenchReplica {
    package var configuration: Configuration
    package var replica: Int
    package var dataDirectory: String
    package var pagePath: String
    package var countersPath: String
    package var commandBytes: Int
    package var plan: LoadPlan
    package var service: BenchService
    package var parent: Int32
    /// Heap allocations of this process so far; `UInt64.max` where they are not counted.
    package var allocations: @Sendable () -> UInt64
    package var clients = BenchClients.inprocess
    /// Its log has warnings alone.
    package var isQuiet = false
    /// Replicas that share this machine; `nil`: all.
    package var replicasHere: Int?
    /// The network namespace to run in; `nil`: the one that it was started in.
    package var networkNamespace: String?

    package init(
        configuration: Configuration, replica: Int, dataDirectory: String, pagePath: String, countersPath: String,
        commandBytes: Int, plan: LoadPlan, service: BenchService, parent: Int32,
        allocations: @escaping @Sendable () -> UInt64
    ) {
        self.configuration = configuration
        self.replica = replica
        self.dataDirectory = dataDirectory
        self.pagePath = pagePath
        self.countersPath = countersPath
        self.commandBytes = commandBytes
        self.plan = plan
        self.service = service
        self.parent = parent
        self.allocations = allocations
    }

    /// Runs until the measuring process says stop, or is gone. Returns the exit code.
    package func run() -> Int32 {
        guard trm_end_with_parent(parent, SIGKILL) == 0 else { return 1 }
        do {
            if let networkNamespace { try NetworkNamespaces.enter(networkNamespace) }
            let page = try BenchPage(path: pagePath)
            let source = service.source(replica, commandBytes)
            let plan = plan
            var logger = Logger(label: "trireme")
            if isQuiet { logger.logLevel = .warning }
            let host = try ReplicaHost.start(
                configuration, replica: replica, dataDirectory: dataDirectory, format: true,
                machine: service.machine(page, configuration.partitions),
                load: clients == .threads
                    ? nil
                    : { pool in
                        LoadGateway(page: page, source: source, plan: plan, payloadBytes: pool.payloadBytes)
                    }, countersPath: countersPath,
                replicasHere: replicasHere ?? configuration.members.count, logger: logger)
            let worker = clients == .threads ? try startClients(of: host, page, source) : nil
            page.isReady = true
            var diskSlowdown: UInt64 = 0
            while page.phase != .stop {
                if page.leaves { return leave(host) }
                if page.diskSlowdown != diskSlowdown {
                    diskSlowdown = page.diskSlowdown
                    host.slowDisk(by: diskSlowdown)
                }
                page.allocations = allocations()
                if let failure = host.failure {
                    complain(failure)
                    return 1
                }
                usleep(5_000)
            }
            worker?.join()
            host.stop()
            return 0
        } catch {
            complain("\(error)")
            return 1
        }
    }

    /// Ends as `trireme serve` does after SIGTERM.
    private func leave(_ host: ReplicaHost) -> Int32 {
        host.retire()
        for _ in 0..<1_000 where host.hasToHandOver { usleep(1_000) }
        host.stop()
        return 0
    }

    private func startClients(of host: ReplicaHost, _ page: BenchPage, _ source: any LoadSource) throws
        -> Workers
        .Worker<Void>
    {
        let load = ClientLoad(page: page, source: source, plan: plan)
        let worker = Workers.Worker("trireme-client") { [self] in
            do {
                try load.run(host)
            } catch {
                complain("its client: \(error)")
            }
        }
        guard worker.start() == 0 else { throw CLIError("the clients' thread could not be started") }
        return worker
    }

    private func complain(_ message: String) { Terminal.complain("trireme bench: replica \(replica): \(message)") }
}
