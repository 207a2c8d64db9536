// `trireme bench-replica`: what `trireme bench` starts; nobody types it.
import ArgumentParser
import CAllocations
import Trireme
import TriremeBench
import TriremeCLISupport

package struct BenchReplicaCommand: ParsableCommand {
    package static let configuration = CommandConfiguration(commandName: "bench-replica", shouldDisplay: false)

    @Option var config: String
    @Option var replica: Int
    @Option var data: String
    @Option var page: String
    @Option var counters: String
    @Option var commandBytes: Int
    @Option var service: String
    @Option var parent: Int32
    @Option var offset = 0.0
    @Option var clients: BenchClients = .inprocess
    @Option var sessions = 0
    @Option var tasks: Int = BenchOptions.defaultTasks
    @Option var together: Int?
    @Flag var executor: Bool = false
    @Option var payload: PayloadKind = .padding
    @Option var readPath: BenchReadPath?
    @Option var lanes = 1
    @Option var labour = 0
    @Flag var idle = false
    @Flag var quiet = false
    @Option var networkNamespace: String?
    @Option var replicasHere: Int?
    @Option var placement: String?
    @Option var listen: String?
    @Option var diskDelay: UInt32 = 0

    package init() {}

    package func run() throws {
        guard let service = BenchServices.named(service, Labour(steps: labour)) else { throw ExitCode(2) }
        trm_count_allocations()
        do {
            var replica = BenchReplica(
                configuration: try ClusterFile.loadFounding(config), replica: replica, dataDirectory: data,
                pagePath: page,
                countersPath: counters, commandBytes: commandBytes,
                plan: LoadPlan(offset: offset, isActive: !idle),
                service: service, parent: parent, allocations: { trm_allocations() })
            replica.networkNamespace = networkNamespace
            replica.clients = clients
            replica.configuration.adopt(profile: placement.flatMap(PlacementProfile.init(words:)))
            (replica.listen, replica.diskDelayNanoseconds) = (listen, UInt64(diskDelay) * 1_000)
            replica.sessions = sessions
            (replica.tasks, replica.together, replica.usesExecutor) = (tasks, together, executor)
            replica.payload = try BenchPayload(payload, commandsPath: BenchWorkspace.commands(beside: config))
            replica.readPath = readPath
            replica.lanes = lanes
            replica.isQuiet = quiet
            replica.replicasHere = replicasHere
            throw ExitCode(replica.run())
        } catch let code as ExitCode {
            throw code
        } catch {
            throw fail("bench: replica \(replica)", error)
        }
    }
}
