// The key-value service, as `trireme serve` runs it.
import ArgumentParser
import Glibc
import Trireme
import TriremeAccess
import TriremeCommands
import TriremeExecution
import TriremeKeyValue
import TriremeShards

package struct StoreService: ServedService {
    package static let port: ClientPort = .resp

    package init() {}

    package static func adapt(_ configuration: inout Configuration) {
        configuration.alwaysRefusesOnDivergence = true
        // Whoever sets `level` wants a way back to release 0.9.0, which has store versions 5 to 7 only in a shard without partitions.
        if configuration.level != nil {
            configuration.offeredVersion = !configuration.shards.isEmpty && configuration.partitions == 1 ? 7 : 4
        }
    }

    package static func check(_ configuration: Configuration, source: String, directory: String, isWitness: Bool)
        throws(TriremeError)
    {
        // A witness has no state, so it serves any cluster without shards.
        guard !isWitness || !configuration.shards.isEmpty else { return }
        guard !configuration.isOperable else {
            throw TriremeError(
                .invalidConfiguration,
                "\(source) has operable, so its cluster runs an embedded service, and not the key-value store: run that service's own "
                    + "program here, or take the setting out of a key-value cluster's file")
        }
        let directories: [String] = [directory] + ShardDisks.directories(in: directory).map(\.path)
        guard directories.contains(where: { access(ServiceHistory.path(in: $0), F_OK) == 0 }) else { return }
        throw TriremeError(
            .dataDirectory,
            "\(directory) has the data of a typed service, and this program runs the key-value store: use that service's own program"
        )
    }

    package static func makeMachine(_ configuration: Configuration) -> StateMachines { .keyValue(configuration) }

    package func makeReplica(at place: ReplicaPlace) -> (machine: StateMachines, front: any ReplicaFront) {
        let front = StoreFront(place)
        return (front.makeMachine(), front)
    }

    package func makeHost(_ start: HostStart, access: Access, open: (HostStart) throws(TriremeError) -> ShardHost)
        throws(TriremeError) -> any HostService
    {
        var start: HostStart = start
        start.hasPrivateCommands = true
        if start.configuration.partitions == 1 { start.moves = TransactionCoding.Encoder() }
        return try StoreHost(open(start), hasUser: start.user != nil, access: access, logger: start.logger)
    }
}

extension StateMachines {
    /// The key-value store in its initial state.
    ///
    /// - Parameter figures: those of each partition are told what INFO shows.
    static func keyValue(
        _ configuration: Configuration, _ figures: [KeyValueFigures]? = nil, signal: ShardSignal? = nil
    ) -> StateMachines {
        func tidy(store: inout KeyValueStore) -> Bool { store.tidy() }
        func tidy(shard: inout KeyValueShard) -> Bool { shard.tidy() }
        guard configuration.partitions == 1 else {
            return StateMachines(partitions: configuration.partitions) { KeyValueStore(figures: figures?[$0]) }
                .tidying(tidy(store:))
        }
        return StateMachines(
            KeyValueShard(figures: figures?[0], signal: signal, expectsSteps: configuration.share != nil)
        ).tidying(tidy(shard:)).showing(signal)
    }
}
