// What a typed service adds to a host with shards in `serve`: its transactions, its moves, and the program's task.
import Synchronization
import TriremeCommands

final class TypedHost<Service: ShardedService>: HostService {
    let host: ShardHost
    private let shards: ServiceShards<Service>
    private let typed: ServiceHost<Service>
    private let body: @Sendable (ServiceHost<Service>) async throws -> Void
    private let task: Mutex<ProgramTask?> = Mutex(nil)

    init(
        _ shards: ServiceShards<Service>, _ host: ShardHost,
        task: @escaping @Sendable (ServiceHost<Service>) async throws -> Void
    ) {
        (self.shards, self.host, typed, body) = (shards, host, ServiceHost(host, shards), task)
    }

    var isWithoutTransactions: Bool { shards.start.transactions == nil }
    var hasRanges: Bool { shards.start.moves != nil }
    var lingering: Duration { .seconds(2) }
    func reachAll() throws(TriremeError) -> Coordinator { try shards.start.coordinator(host.links) }

    func adopt(_ configuration: Configuration) {}
    func makeShard(_ shard: Int, at place: ReplicaPlace) -> (start: ShardStart.Starter, front: any ReplicaFront) {
        let address: String? = place.configuration.member(place.id).flatMap { own in
            own.shardPort.map { IPAddress.join(own.advertisedAddresses[0], $0) }
        }
        return (shards.starter, TypedFront(address: address))
    }
    func begin() {}

    func review() throws {
        try task.withLock { task in
            task = task ?? ProgramTask(logger: shards.start.logger) { [body, typed] in try await body(typed) }
            try task?.check()
        }
    }
    func retire() { task.withLock { $0 }?.end() }
    func stop() { blocking { [host] in await host.stop(within: .milliseconds(200)) } }
}
