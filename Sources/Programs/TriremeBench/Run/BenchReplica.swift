// One replica of a run, in a process of its own: the real thing, with a load generator where the clients would be.
import CTrireme
import Glibc
import Logging
import Trireme
import TriremeRuntime
import TriremeTerminal

#if Programs
    import TriremeServer
#endif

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
    package var payload: BenchPayload = .padding
    package var clients = BenchClients.inprocess
    package var tasks: Int = BenchOptions.defaultTasks
    package var together: Int?
    package var usesExecutor: Bool = false
    /// Sessions that this replica's commands go to.
    package var sessions = 0
    /// `nil`: the run has no reads.
    package var readPath: BenchReadPath?
    /// Replicas with clients. They share the keys that are written before the first read.
    package var lanes = 1
    /// Its log has warnings alone.
    package var isQuiet = false
    /// Replicas that share this machine; `nil`: all.
    package var replicasHere: Int?
    /// The network namespace to run in; `nil`: the one that it was started in.
    package var networkNamespace: String?
    /// Where it serves client hosts, in place of a load of its own.
    package var listen: String?
    package var diskDelayNanoseconds: UInt64 = 0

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
            let (source, reads) = (commands(), reads(page))
            var logger = Logger(label: "trireme")
            if isQuiet { logger.logLevel = .warning }
            var start = ReplicaStart(
                configuration, id: replica, dataDirectory: dataDirectory, format: true,
                machine: service.machine(page, configuration.partitions), logger: logger)
            (start.diskDelayNanoseconds, start.countersPath) = (diskDelayNanoseconds, countersPath)
            start.replicasHere = replicasHere ?? configuration.members.count
            let host = try ReplicaHost.start(start)
            if clients == .inprocess {
                try AgentLoad(page: page, source: source, plan: plan, reads: reads).start(at: host)
            }
            let worker: Workers.Worker<Void>? =
                switch clients {
                case .inprocess: nil
                case .threads: try startClients(of: host, page, source, reads)
                case .tasks: try startTasks(of: host, page)
                case .remote: try startRemoteClient(of: host, page, source)
                }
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
                    complain(failure.text)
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

    /// With reads, the lane's commands begin with those that write its keys.
    private func commands() -> any LoadSource {
        let source =
            readPath == .log
            ? service.reads.queries(replica)
            : payload.source(service, lane: replica, lanes: lanes, commandBytes: commandBytes)
        let keys = service.reads.keys(of: replica, lanes: lanes)
        guard readPath != nil, !keys.isEmpty else { return source }
        return ChainedSource(service.reads.filling(keys, commandBytes), count: keys.count, then: source)
    }
    private func reads(_ page: BenchPage) -> ReadLoad? {
        guard readPath == .rounds else { return nil }
        return ReadLoad(
            page: page, queries: service.reads.queries(replica), answerBytes: service.reads.answerBytes(commandBytes),
            offset: plan.offset)
    }

    /// Ends as `trireme serve` does after SIGTERM.
    private func leave(_ host: ReplicaHost) -> Int32 {
        host.retire()
        for _ in 0..<1_000 where host.hasToHandOver { usleep(1_000) }
        host.stop()
        return 0
    }

    private func startClients(of host: ReplicaHost, _ page: BenchPage, _ source: any LoadSource, _ reads: ReadLoad?)
        throws -> Workers.Worker<Void>
    {
        let load = ClientLoad(page: page, source: source, plan: plan, reads: reads)
        return try startThread { try load.run(host, sessions: sessions) }
    }
    private func startTasks(of host: ReplicaHost, _ page: BenchPage) throws -> Workers.Worker<Void> {
        let replica = try Replica(host, configuration, dataDirectory: dataDirectory)
        let load = TaskLoad(
            replica, page: page, plan: plan, tasks: tasks, on: usesExecutor ? try replica.taskExecutor() : nil,
            groups: together.map { TaskGroups($0, at: replica) }
        ) { commands() }
        return try startThread { try load.run() }
    }
    /// The client stays in this process, so that the run counts its processor time.
    private func startRemoteClient(of host: ReplicaHost, _ page: BenchPage, _ source: any LoadSource)
        throws -> Workers.Worker<Void>?
    {
        #if Programs
            let served = try Replica(host, configuration, dataDirectory: dataDirectory)
            if let listen {
                try served.listen(on: listen)
                return nil
            }
            let address = try served.listen(
                on: "\(HostPort(address: host.board.report.members[replica].address, port: 0))"
            ).address
            if let together {
                let load = TaskLoad(
                    served, page: page, plan: plan, tasks: tasks, groups: TaskGroups(together, of: host, at: address)
                ) { commands() }
                return try startThread { try load.run() }
            }
            let load = ClientLoad(page: page, source: source, plan: plan, reads: nil)
            return try startThread { try load.run(host, through: address) }
        #else
            throw CLIError.needsWholeBinary("--clients remote")
        #endif
    }
    private func startThread(_ body: @escaping @Sendable () throws -> Void) throws -> Workers.Worker<Void> {
        let worker = Workers.Worker("trireme-client") { [self] in
            do {
                try body()
            } catch {
                complain("its client: \(error)")
            }
        }
        guard worker.start() == 0 else { throw CLIError("the clients' thread could not be started") }
        return worker
    }

    private func complain(_ message: String) { Terminal.complain("trireme bench: replica \(replica): \(message)") }
}
