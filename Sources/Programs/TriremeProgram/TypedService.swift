// A program's typed service, as `serve` runs it.
import Logging
import TriremeAccess
import TriremeCommands
import TriremeExecution

struct TypedService<Program: ServiceProgram>: ServedService {
    typealias Service = Program.Service
    static var port: ClientPort { .native }

    @OptionGroup var program: Program

    /// The file that a member hands to a new one then says that `trireme serve` cannot take its place.
    static func adapt(_ configuration: inout Configuration) { configuration.isOperable = true }

    static func check(_ configuration: Configuration, source: String, directory: String, isWitness: Bool)
        throws(TriremeError)
    {
        guard configuration.partitions == 1 || Service.self is any PartitionedService.Type else {
            throw TriremeError(
                .invalidConfiguration,
                "\(source) has \(configuration.partitions) partitions, and \(Service.self) is no PartitionedService: make it one, or leave partitions out"
            )
        }
        guard configuration.shards.isEmpty || Service.self is any ShardedService.Type else {
            throw TriremeError(
                .invalidConfiguration,
                "\(source) has shards, and \(Service.self) is no ShardedService: make it one, or leave the shards out")
        }
    }

    static func makeMachine(_ configuration: Configuration) throws(TriremeError) -> StateMachines {
        try ServiceCoder<Service>().wires.machines(of: states(configuration))
    }
    private static func states(_ configuration: Configuration) -> ServiceStates<Service> {
        ServiceStates(partitions: configuration.partitions) { _ in Program.make() }
    }

    func makeReplica(at place: ReplicaPlace) throws(TriremeError) -> (machine: StateMachines, front: any ReplicaFront) {
        let (coder, states) = (try ServiceCoder<Service>(), Self.states(place.configuration))
        let history = try ServiceHistory(
            directory: place.directory, coder.wires, initialDigest: states.digest(coder.wires),
            role: place.configuration.member(place.id)?.role, logger: place.logger)
        let front = TypedFront { [program] replica in
            history.noteStart(logger: place.logger)
            // A witness has no state, and takes no commands.
            guard !replica.host.isWitness else { return nil }
            let process = ServiceProcess<Service>(
                id: place.id, logger: place.logger, endpoint: ServiceReplica(replica, coder: coder))
            return ProgramTask(logger: place.logger) { try await program.run(in: process) }
        }
        return (coder.wires.machines(of: states), front)
    }

    func makeHost(_ start: HostStart, access: Access, open: (HostStart) throws(TriremeError) -> ShardHost)
        throws(TriremeError) -> any HostService
    {
        guard let sharded = Service.self as? any ShardedService.Type else {
            preconditionFailure("a service without keys got past the check of its cluster file")
        }
        let states: @Sendable () -> Any = { Self.states(start.configuration) }
        return try sharded.makeHost(start, open: open, states: states) { [program] host in
            try await program.run(in: ServiceProcess(id: start.id, logger: start.logger, endpoint: host))
        }
    }
}

extension ShardedService {
    /// The caller knows only at run time that its service has keys.
    fileprivate static func makeHost(
        _ start: HostStart, open: (HostStart) throws(TriremeError) -> ShardHost, states: @escaping @Sendable () -> Any,
        task: @escaping @Sendable (any Sendable) async throws -> Void
    ) throws(TriremeError) -> any HostService {
        let shards = try ServiceShards<Self>(start) { _ in
            guard let states = states() as? ServiceStates<Self> else { preconditionFailure("another service's state") }
            return states
        }
        return TypedHost(shards, try open(shards.start), task: task)
    }
}

/// One replica of a typed service. Its clients come through the `clientPort`, which is not the front's own.
struct TypedFront: ReplicaFront {
    /// Of a shard.
    var address: String?
    /// Returns the task that runs beside this replica, if any.
    var start: @Sendable (Replica) -> ProgramTask? = { _ in nil }

    func open(_ replica: Replica) -> any OpenFront {
        Open(replica: replica, address: replica.host.isWitness ? nil : address, task: start(replica))
    }

    private struct Open: OpenFront {
        let replica: Replica
        let address: String?
        let task: ProgramTask?

        /// A task fails when its replica does, and the replica's reason is the better one.
        func review() throws {
            let hasEnded: Bool = replica.hasEnded
            guard replica.host.failure == nil else { return }
            try task?.check()
            // Otherwise the process would stay, and serve nobody.
            guard hasEnded else { return }
            throw TriremeError(
                .stopped,
                "the program's task has stopped the replica: to end the process, let the task throw, or send SIGTERM")
        }
        func noteFailure() {}
        func retire(_ reason: ShardEnd) {
            task?.end()
            blocking { [replica] in await replica.stop(within: .seconds(5)) }
        }
        func close() { task?.end() }
    }
}
