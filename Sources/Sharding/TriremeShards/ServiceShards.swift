// How a host starts the shards of a typed service, in the library and in a program's `serve`.
import TriremeExecution

package struct ServiceShards<Service: ShardedService>: Sendable {
    /// With what the service's types tell of its transactions, its moves and its schema.
    package let start: HostStart
    let coder: ServiceCoder<Service>
    let signals: ShardSignals = ShardSignals()
    private let states: @Sendable (_ shard: Int) -> ServiceStates<Service>

    /// - Parameter states: makes a shard's initial state, for every start of that shard.
    package init(_ given: HostStart, states: @escaping @Sendable (_ shard: Int) -> ServiceStates<Service>)
        throws(TriremeError)
    {
        (coder, self.states) = (try ServiceCoder<Service>(), states)
        var start: HostStart = given
        start.transactions = Service.self is any TransactionalService.Type ? coder.wires.steps : nil
        start.moves = Service.self is any MovableService.Type ? coder.wires.steps : nil
        start.schema = coder.wires.schema
        start.hasShares = ShareRules<Service>.declared != nil
        try start.configuration.validate()
        try start.checkReach(in: start.configuration)
        try start.checkShares(of: "\(Service.self)")
        try start.checkFollowing()
        self.start = start
    }

    package var starter: ShardStart.Starter {
        { [coder, signals, states, file = start.configuration] (shard) throws(TriremeError) in
            let (id, states, signal) = (shard.id, states(shard.id), signals[shard.id])
            let history = try ServiceHistory(
                directory: shard.part.directory, coder.wires, initialDigest: states.digest(coder.wires),
                role: shard.part.configuration.member(shard.part.member)?.role, logger: shard.logger)
            let replica = try await shard.replica(coder.wires.machines(of: states, signal: signal))
            history.noteStart(logger: shard.logger)
            let founding: [ClosedRange<Int>] = file.shard(id)?.ranges ?? []
            replica.host.schemas?.owner = KeyOwner(shard: id, types: coder.wires.types) { [weak signals] range in
                founding.contains { $0.contains(range) } || signal.hasSeenMove(of: range)
                    || signals?.owner(ofRange: range) == id
            }
            return replica
        }
    }
}
