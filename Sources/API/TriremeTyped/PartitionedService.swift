// A typed service in parts that execute side by side.
import TriremeStateMachine
import TriremeWire

/// One part of a service whose commands mostly touch one part each. Parts execute on several threads, and the order stays one.
///
/// A cluster has `Configuration.partitions` values of this type. Each sees only its own commands.
public protocol PartitionedService: ReplicatedService {
    /// Says which partition a command touches: any number, such as an account's. Equal numbers meet in one partition. `nil` sends the command
    /// to ``execute(_:across:)``.
    ///
    /// It must give the same answer in every process and version, so do not use `hashValue`.
    static func partition(of command: Command) -> Int?

    /// The same for a query. `nil` sends it to ``answer(_:across:)``.
    static func partition(ofQuery query: Query) -> Int?

    /// Executes a command that touches several partitions. All threads wait meanwhile, so this is for rare commands.
    ///
    /// - Returns: `nil` to refuse the command before it has changed anything, as the default does.
    static func execute(_ command: Command, across partitions: inout ServicePartitions<Self>) -> Reply?

    /// Answers a query that looks at several partitions.
    ///
    /// - Returns: `nil` to refuse the query, as the default does.
    static func answer(_ query: Query, across partitions: [Self]) -> Answer?

    /// Finds the partitions of a batch's commands or queries. Leave it to the default, which is compiled into your module with your types.
    @_documentation(visibility: internal)
    static func route(
        _ batch: borrowing CommandBatch, ofQueries: Bool, among partitions: Int,
        into routes: UnsafeMutablePointer<UInt8>
    ) -> Int
}

extension PartitionedService {
    /// Refuses the command.
    public static func execute(_ command: Command, across partitions: inout ServicePartitions<Self>) -> Reply? {
        DefaultedHooks.note(
            "static func execute(_ command: Command, across partitions: inout ServicePartitions<Self>) -> Reply?")
        return nil
    }
    /// Refuses the query.
    public static func answer(_ query: Query, across partitions: [Self]) -> Answer? {
        DefaultedHooks.note("static func answer(_ query: Query, across partitions: [Self]) -> Answer?")
        return nil
    }

    package static func isForSeveral(command: Any) -> Bool {
        (command as? Command).map { partition(of: $0) == nil } ?? false
    }
    package static func isForSeveral(query: Any) -> Bool {
        (query as? Query).map { partition(ofQuery: $0) == nil } ?? false
    }

    /// A replica that was given one `service` routes nothing, so commands for several partitions come here too.
    @_documentation(visibility: internal) @inlinable
    public mutating func apply(
        _ batch: borrowing CommandBatch, with runtime: ServiceRuntime<Self>, replies: inout ReplyWriter
    ) {
        runtime.execute(
            batch, replies: &replies, prefetch: { runtime.lookahead.prefetch(for: &self) },
            { command, context in
                guard Self.partition(of: command) == nil else { return .executed(execute(command, in: &context)) }
                return ServicePartitions.execute(command, inOnly: &self, context)
            })
    }
    /// The same holds for queries.
    @_documentation(visibility: internal) @inlinable
    public func answer(
        _ queries: borrowing CommandBatch, with runtime: ServiceRuntime<Self>, replies: inout ReplyWriter
    ) {
        runtime.answer(queries, replies: &replies) {
            Self.partition(ofQuery: $0) == nil ? Self.answer($0, across: [self]) : .some(answer($0))
        }
    }

    /// Sends bytes that do not decode to the first partition, which refuses them.
    @_documentation(visibility: internal) @inlinable
    public static func route(
        _ batch: borrowing CommandBatch, ofQueries: Bool, among partitions: Int,
        into routes: UnsafeMutablePointer<UInt8>
    ) -> Int {
        if ofQueries {
            let wire = try? Wire<Query>()
            return batch.route(among: partitions, into: routes) { bytes in
                guard let query = bytes.withUnsafeBytes({ wire?.valueWithoutSlowKey(from: $0) }) else { return 0 }
                return partition(ofQuery: query)
            }
        }
        let (wire, inForce) = (try? Wire<Command>(), batch.version)
        return batch.route(among: partitions, into: routes) { bytes in
            var number: Int? = 0
            bytes.withUnsafeBytes { bytes in
                guard let wire, !wire.isRefused(ordered: bytes) else { return }
                _ = wire.withDecoded(bytes) { command in
                    if version(of: command.pointee) <= inForce { number = partition(of: command.pointee) }
                    command.deinitialize(count: 1)
                }
            }
            return number
        }
    }
}

extension PartitionedService where Query == Never {
    /// There is no query to place.
    public static func partition(ofQuery query: Never) -> Int? {}
}

extension ServiceMachine: PartitionedStateMachine where Service: PartitionedService {
    /// The partition of a command's bytes.
    public static func partition(of command: borrowing RawSpan) -> Int? {
        guard let wire = try? Wire<Service.Command>(),
            let command = command.withUnsafeBytes({ wire.isRefused(ordered: $0) ? nil : wire.value(from: $0) })
        else {
            return 0
        }
        return Service.partition(of: command)
    }
    /// Finds the partitions of a batch's commands.
    public static func route(
        _ batch: borrowing CommandBatch, among partitions: Int, into routes: UnsafeMutablePointer<UInt8>
    ) -> Int {
        Service.route(batch, ofQueries: false, among: partitions, into: routes)
    }
    /// Finds the partitions of a batch's queries.
    public static func route(
        queries: borrowing CommandBatch, among partitions: Int, into routes: UnsafeMutablePointer<UInt8>
    ) -> Int {
        Service.route(queries, ofQueries: true, among: partitions, into: routes)
    }

    /// Executes commands that touch several partitions.
    public static func apply(
        _ batch: borrowing CommandBatch, to partitions: borrowing Partitions<Self>, replies: inout ReplyWriter
    ) {
        let runtime = partitions[0].runtime
        runtime.execute(
            batch, replies: &replies,
            { command, context in ServicePartitions.execute(command, across: partitions, context) })
    }
    /// Answers queries that look at several partitions.
    public static func answer(
        queries: borrowing CommandBatch, from partitions: borrowing Partitions<Self>, replies: inout ReplyWriter
    ) {
        let services = (0..<partitions.count).map { partitions[$0].service }
        partitions[0].runtime.answer(queries, replies: &replies) { Service.answer($0, across: services) }
    }
}
