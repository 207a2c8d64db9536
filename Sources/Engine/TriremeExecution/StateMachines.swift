// All that a replica's commands change: one state machine, or the partitions of one.
import TriremeRuntime
import TriremeSchema
import TriremeStateMachine
import TriremeTransactions

/// The state of one replica. Owned by the threads that execute, one partition by one thread at a time.
package struct StateMachines {
    let machines: [AnyStateMachine]
    /// Says which partition a command touches; `nil` where one state machine takes them all.
    let router: PartitionRouter?
    /// Told after each batch that was executed, on the reactor's thread: for benchmarks.
    package var afterBatch: (() -> Void)?
    private(set) var tidying: Tidying?
    /// Of a shard with locks.
    private(set) var shardSignal: ShardSignal?

    /// The replica's counters then show the shard's locks.
    package func showing(_ signal: ShardSignal?) -> Self {
        var machines = self
        machines.shardSignal = signal
        return machines
    }

    package init<Machine: StateMachine & ~Copyable>(_ machine: consuming Machine) {
        machines = [AnyStateMachine.make(machine)]
        router = nil
    }
    /// - Parameter partition: makes one in its initial state, given its place.
    package init<Machine: PartitionedStateMachine & ~Copyable>(partitions: Int, _ partition: (Int) -> Machine) {
        machines = (0..<partitions).map { AnyStateMachine.make(partition($0)) }
        router = TypedRouter<Machine>()
    }
    /// Partitions that only restore a snapshot, so nothing is routed.
    package init(blank machines: [AnyStateMachine]) { (self.machines, router) = (machines, nil) }
    /// For partitions whose type cannot route, because its functions are only known at run time.
    package init(_ machines: [AnyStateMachine], routing: some PartitionRouting) {
        self.machines = machines
        router = ValueRouter(routing)
    }

    /// - Parameter step: takes a short step that leaves a partition's state as it is, and returns whether there may be another.
    package func tidying<Machine: StateMachine & ~Copyable>(_ step: @escaping (inout Machine) -> Bool) -> StateMachines
    {
        var result = self
        result.tidying = Tidying { [machines] in step(&Partitions<Machine>(machines)[$0]) }
        return result
    }

    /// One for each partition; none for a state in memory.
    package var files: [any StateFiles] { machines.compactMap(\.stateFiles) }
    package var count: Int { machines.count }
    package var newestVersion: Int { machines[0].newestVersion }
    package var oldestVersion: Int { followers.first?.oldestVersion ?? machines[0].oldestCodeVersion }
    var followers: [any SchemaFollower] { machines.compactMap { $0.schemaLink as? any SchemaFollower } }
    /// Why the state machine's declarations contradict each other.
    package var contradiction: String? {
        if ![0, count].contains(files.count) {
            return "\(files.count) of \(count) partitions have stateFiles: give them to all, or to none"
        }
        if let fault = followers.first?.hookFault { return fault }
        guard newestVersion > 0 else { return nil }
        if !(1...newestVersion).contains(oldestVersion) {
            return
                "oldestVersion is \(oldestVersion), and must be from 1 to newestVersion, \(newestVersion): correct one of them"
        }
        return followers.first?.migratedVersions.first { $0 < 2 || $0 > newestVersion }.map {
            "the service has a migration to version \($0), and its newestVersion is \(newestVersion): give each migration a version from 2 on, and raise newestVersion to it"
        }
    }
    /// `nil` unless it is a typed service.
    package var types: ServiceTypes? { followers.first?.types }
    package var digest: UInt64 { machines.reduce(0) { $0 &+ $1.digest } }
    /// The earliest of all partitions; `UInt64.max` for none.
    var nextTimer: UInt64 { machines.reduce(.max) { min($0, $1.nextTimer) } }
}

/// Finds the partitions of a batch's commands: one dynamic call a batch, none a command.
class PartitionRouter {
    /// In the place of a partition: the command touches several.
    static let several = UInt8.max

    /// Writes the partition of each command that can be read, and returns how many there are.
    func route(_ batch: borrowing CommandBatch, among count: Int, into routes: UnsafeMutablePointer<UInt8>) -> Int {
        fatalError("abstract")
    }
    func route(queries: borrowing CommandBatch, among count: Int, into routes: UnsafeMutablePointer<UInt8>) -> Int {
        fatalError("abstract")
    }
    /// Executes commands that touch several of the partitions.
    func apply(_ batch: borrowing CommandBatch, to machines: [AnyStateMachine], replies: inout ReplyWriter) {
        fatalError("abstract")
    }
    func answer(_ queries: borrowing CommandBatch, from machines: [AnyStateMachine], replies: inout ReplyWriter) {
        fatalError("abstract")
    }
}

private final class TypedRouter<Machine: PartitionedStateMachine & ~Copyable>: PartitionRouter {
    override func route(
        _ batch: borrowing CommandBatch, among count: Int, into routes: UnsafeMutablePointer<UInt8>
    ) -> Int {
        Machine.route(batch, among: count, into: routes)
    }
    override func route(
        queries: borrowing CommandBatch, among count: Int, into routes: UnsafeMutablePointer<UInt8>
    ) -> Int {
        Machine.route(queries: queries, among: count, into: routes)
    }
    override func apply(_ batch: borrowing CommandBatch, to machines: [AnyStateMachine], replies: inout ReplyWriter) {
        Machine.apply(batch, to: Partitions(machines), replies: &replies)
    }
    override func answer(
        _ queries: borrowing CommandBatch, from machines: [AnyStateMachine], replies: inout ReplyWriter
    ) {
        Machine.answer(queries: queries, from: Partitions(machines), replies: &replies)
    }
}

/// The static functions of a ``PartitionedStateMachine``, as those of a value that knows its partitions.
package protocol PartitionRouting {
    func route(
        _ batch: borrowing CommandBatch, areQueries: Bool, among count: Int, into routes: UnsafeMutablePointer<UInt8>
    ) -> Int
    func apply(_ batch: borrowing CommandBatch, replies: inout ReplyWriter)
    func answer(queries: borrowing CommandBatch, replies: inout ReplyWriter)
}

private final class ValueRouter<Routing: PartitionRouting>: PartitionRouter {
    private let routing: Routing

    init(_ routing: Routing) { self.routing = routing }

    override func route(
        _ batch: borrowing CommandBatch, among count: Int, into routes: UnsafeMutablePointer<UInt8>
    ) -> Int {
        routing.route(batch, areQueries: false, among: count, into: routes)
    }
    override func route(
        queries: borrowing CommandBatch, among count: Int, into routes: UnsafeMutablePointer<UInt8>
    ) -> Int {
        routing.route(queries, areQueries: true, among: count, into: routes)
    }
    override func apply(_ batch: borrowing CommandBatch, to machines: [AnyStateMachine], replies: inout ReplyWriter) {
        routing.apply(batch, replies: &replies)
    }
    override func answer(
        _ queries: borrowing CommandBatch, from machines: [AnyStateMachine], replies: inout ReplyWriter
    ) {
        routing.answer(queries: queries, replies: &replies)
    }
}
