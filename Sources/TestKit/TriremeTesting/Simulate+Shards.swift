// The simulator for a service with transactions and moves: one simulated cluster for each shard.
import Trireme

/// Runs a service in several shards, once for each seed. The shards begin with equal shares of the keys.
///
/// ```swift
/// try simulate(Bank.init, shards: 2) { shards in
///     try shards.transact([.init(account: 1, amount: -5), .init(account: 2, amount: 5)])
///     try shards.move(ranges: [ShardKey(1).range], to: 0)
/// }
/// ```
///
/// Each shard has its own members and faults. The other parameters are those of `simulate`.
public func simulate<Service: TransactionalService>(
    _ make: @escaping () -> Service, shards: Int, members: Int = 3, seeds: ClosedRange<UInt64> = 1...20,
    seed: UInt64? = nil,
    faults: SimulatedFaults = .all, _ body: (SimulatedShards<Service>) throws -> Void
) throws {
    guard (1...16).contains(shards) else {
        throw TriremeError(.invalidArgument, "shards is \(shards); a number from 1 to 16 is needed")
    }
    try Simulation(Blueprint(service: make), members: members, seeds: seeds, seed: seed, faults: faults)
        .run(clusters: shards) { try body(SimulatedShards($0)) }
}

/// Shards in virtual time. It sends each command to the shard of its key, and coordinates transactions and moves as a host does.
public final class SimulatedShards<Service: TransactionalService> {
    private let clusters: [SimulatedCluster<Service>]
    private let coordinator: SimulatedCoordinator
    private let coder: ServiceCoder<Service> = .checked
    /// By range.
    private var owners: [Int]

    fileprivate init(_ runs: [Run]) {
        clusters = runs.map { SimulatedCluster(service: $0) }
        coordinator = SimulatedCoordinator(runs, coder.wires.steps)
        owners = (0..<KeyRange.count).map { $0 * runs.count / KeyRange.count }
    }

    /// The numbers of the shards.
    public var shards: Range<Int> { clusters.indices }
    /// One shard, for its faults, invariants, sessions and events.
    public subscript(shard: Int) -> SimulatedCluster<Service> { clusters[shard] }
    /// The shard that owns a key at present.
    public func shard(of key: ShardKey) -> Int { owners[key.range] }

    /// Submits a command to the shard of its key. It throws `conflict` while a transaction has locked that key.
    @discardableResult public func submit(_ command: Service.Command) throws -> Service.Reply {
        try cluster(of: Service.key(of: command)).submit(command)
    }
    /// Asks the shard of the query's key.
    public func query(_ query: Service.Query) throws -> Service.Answer {
        try cluster(of: Service.key(ofQuery: query)).query(query)
    }
    /// Lets time pass in all shards.
    public func advance(by duration: Duration) throws {
        for shard in shards { try coordinator.synchronize(shard) }
        for cluster in clusters { try cluster.advance(by: duration) }
    }

    private func cluster(of key: ShardKey) throws -> SimulatedCluster<Service> {
        try coordinator.synchronize(shard(of: key))
        return clusters[shard(of: key)]
    }

    /// Executes the commands together or not at all.
    ///
    /// - Parameter whileLocked: called between the votes and the commit, if all shards have said yes. With keys of one shard it is not.
    @discardableResult public func transact(_ commands: [Service.Command], whileLocked: () throws -> Void = {}) throws
        -> TransactionOutcome<Service.Reply>
    {
        guard !commands.isEmpty else { return .committed([]) }
        let parts = commands.enumerated().map { TransactionPart(index: $0, bytes: coder.wires.command.encode($1)) }
        let shares = Dictionary(grouping: parts) { shard(of: Service.key(of: commands[$0.index])) }.sorted {
            $0.key < $1.key
        }
        let verdict = try coordinator.decide(
            among: shares.map(\.key), commandCount: commands.count, whileLocked: whileLocked
        ) {
            .prepare($0, member: $1, commands: shares[$1].value)
        }
        switch verdict {
        case .commit(let replies): return .committed(try replies.map(coder.decode(reply:)))
        case .abort(.declined(let reply), _):
            return .declined(command: reply.index, try coder.decode(reply: reply.bytes))
        default: throw SimulatedCoordinator.error(verdict, of: "the transaction")
        }
    }

    /// Moves ranges to a shard, from wherever they are.
    public func move(ranges: some Sequence<Int>, to shard: Int) throws where Service: MovableService {
        try move(ranges: ranges, to: shard, between: {})
    }

    /// Moves ranges, and calls `whileCopying` once, when their parts are copied and they still take commands. Change them there, and check
    /// them after the move: a change without `noteChange` is missing then.
    public func move(ranges: some Sequence<Int>, to shard: Int, whileCopying: () throws -> Void) throws
    where Service: StreamableService {
        var hasCalled = false
        try move(ranges: ranges, to: shard, between: { if !exchange(&hasCalled, with: true) { try whileCopying() } })
    }

    private func move(ranges: some Sequence<Int>, to shard: Int, between: () throws -> Void) throws {
        guard shards.contains(shard) else {
            throw TriremeError(.invalidArgument, "there is no shard \(shard); the shards are 0 to \(shards.count - 1)")
        }
        let wanted = try KeyRanges(checking: ranges).all
        for source in shards where source != shard {
            var rest = wanted.filter { owners[$0] == source }[...]
            while case let some = rest.prefix(RangeMove.rangesMaximum), !some.isEmpty {
                try coordinator.move(KeyRanges(some), from: source, to: shard, whileCopying: between)
                for range in some { owners[range] = shard }
                rest = rest.dropFirst(some.count)
            }
        }
    }
}
