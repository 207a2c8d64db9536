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

/// Shards in virtual time. It sends each command to the shard of its key, and runs transactions and moves with the code of a real host.
public final class SimulatedShards<Service: TransactionalService> {
    private let clusters: [SimulatedCluster<Service>]
    private let runs: ShardRuns
    private let coder: ServiceCoder<Service> = .checked
    /// A test may start a transaction within `whileLocked` or `whileCopying`. That gets a host of its own.
    private var hosts: [CoordinatingHost] = []
    private var busyHosts: Int = 0

    fileprivate init(_ runs: [Run]) throws {
        clusters = runs.map { SimulatedCluster(service: $0) }
        self.runs = try ShardRuns(runs)
    }

    /// The numbers of the shards.
    public var shards: Range<Int> { clusters.indices }
    /// One shard, for its faults, invariants, sessions and events.
    public subscript(shard: Int) -> SimulatedCluster<Service> { clusters[shard] }
    /// The shard that owns a key at present.
    public func shard(of key: ShardKey) -> Int { runs.atlas.owner(ofRange: key.range) }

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
        for shard in shards { try runs.synchronize(shard) }
        for cluster in clusters { try cluster.advance(by: duration) }
    }

    private func cluster(of key: ShardKey) throws -> SimulatedCluster<Service> {
        try runs.synchronize(shard(of: key))
        return clusters[shard(of: key)]
    }

    /// Executes the commands together or not at all.
    ///
    /// - Parameter whileLocked: called between the votes and the commit, if all shards have said yes. With keys of one shard it is not.
    @discardableResult public func transact(_ commands: [Service.Command], whileLocked: () throws -> Void = {}) throws
        -> TransactionOutcome<Service.Reply>
    {
        let parts: [Coordinator.Command] = commands.map {
            Coordinator.Command(ranges: [Service.key(of: $0).range], bytes: coder.wires.command.encode($0))
        }
        // Only an outer call can hold a lock, and it keeps it until this one has returned.
        let timeout: Duration = busyHosts > 0 ? .milliseconds(50) : Retries.lockTimeout
        var isPending: Bool = Set(parts.map { runs.atlas.owner(ofRange: $0.ranges[0]) }).count > 1
        let outcome: Coordinator.Outcome = try coordinate { step in
            if case .commit = step, exchange(&isPending, with: false) { try whileLocked() }
        } _: { (coordinator) async throws(TriremeError) in
            try await coordinator.transact(parts, timeout: timeout)
        }
        switch outcome {
        case .committed(let replies, _): return .committed(try replies.map(coder.decode(reply:)))
        case .declined(let reply): return .declined(command: reply.index, try coder.decode(reply: reply.bytes))
        }
    }

    private func coordinate<Value: Sendable>(
        before: (TransactionStep) throws -> Void,
        _ work: @escaping @Sendable (Coordinator) async throws(TriremeError) -> Value
    ) throws -> Value {
        if hosts.count == busyHosts { hosts.append(CoordinatingHost(runs, coder.wires.steps, number: busyHosts)) }
        let host: CoordinatingHost = hosts[busyHosts]
        busyHosts += 1
        defer { busyHosts -= 1 }
        return try host.run(before: before, work)
    }

    /// Moves ranges to a shard, from wherever they are.
    public func move(ranges: some Sequence<Int>, to shard: Int) throws where Service: MovableService {
        try move(ranges: ranges, to: shard, between: {})
    }

    /// Moves ranges, and calls `whileCopying` once, when their parts are copied and they still take commands. Change them there: the call
    /// throws if the service has forgotten a `noteChange`.
    public func move(ranges: some Sequence<Int>, to shard: Int, whileCopying: () throws -> Void) throws
    where Service: StreamableService {
        var hasCalled = false
        try move(ranges: ranges, to: shard, between: { if !exchange(&hasCalled, with: true) { try whileCopying() } })
    }

    private func move(ranges: some Sequence<Int>, to shard: Int, between: () throws -> Void) throws {
        guard shards.contains(shard) else {
            throw TriremeError(.invalidArgument, "there is no shard \(shard); the shards are 0 to \(shards.count - 1)")
        }
        let wanted = try KeyRanges(checking: ranges)
        let touched: [Int] = Set(wanted.all.map(runs.atlas.owner) + [shard]).sorted()
        guard touched.count > 1 else { return }
        try coordinate { step in
            if case .stream(.freeze) = step { try between() }
        } _: { (coordinator) async throws(TriremeError) in
            var failure: TriremeError?
            do throws(TriremeError) {
                let progress = try await Mover(coordinator, to: shard, pace: .full).move(wanted, progress: nil)
                if progress.hasMissedChanges { failure = TriremeError(.stateMachine, MoveProgress.missedChanges) }
            } catch { failure = error }
            // A real host has the shards drop what has left them, or what came in vain, in the background.
            for shard in touched where try await coordinator.rounds.streams(of: shard, .linearizable)?.canStream == true
            {
                while try await coordinator.rounds.send(.clear, to: shard) == .waiting {}
            }
            if let failure { throw failure }
        }
    }
}
