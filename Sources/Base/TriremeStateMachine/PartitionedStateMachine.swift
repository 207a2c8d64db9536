// A state in parts that execute side by side: what a service writes when one processor is too slow for its state machine.

/// One part of a state machine whose commands mostly touch one part each.
///
/// A cluster has a fixed number of partitions (`Configuration.partitions`). Each is a plain ``StateMachine`` with memory of its own, and
/// sees only the commands that touch it alone. Partitions execute on several threads where a replica has processors for them
/// (`Configuration.execution`); the order of all commands stays one, and so do its guarantees.
///
/// ```swift
/// struct Accounts: PartitionedStateMachine {
///     static func partition(of command: borrowing RawSpan) -> Int? {
///         // A deposit names one account, a transfer two.
///         command.byteCount == 16 ? Int(truncatingIfNeeded: command.load(UInt64.self, at: 0)) : nil
///     }
///     …
/// }
/// ```
public protocol PartitionedStateMachine: StateMachine, ~Copyable {
    /// Says which partition a command touches: any number, such as an account's or a key's hash. Commands with equal numbers meet in one
    /// partition. `nil`: it touches several, and is executed alone by ``apply(_:to:replies:)``.
    ///
    /// It places the queries of reads too: `nil` sends one to ``answer(queries:from:replies:)``.
    ///
    /// Called often, by several threads, and for malformed commands too: it looks at nothing but the command, and always gives the same
    /// answer.
    static func partition(of command: borrowing RawSpan) -> Int?

    /// Executes commands that touch several partitions, in order. All partitions stand still at this place in the order meanwhile, so this
    /// is for rare commands: each costs every thread a wait of some microseconds.
    ///
    /// The default leaves the state as it is, and replies with nothing.
    ///
    /// - Parameter partitions: all of them, to be read and changed.
    static func apply(
        _ batch: borrowing CommandBatch, to partitions: borrowing Partitions<Self>, replies: inout ReplyWriter)

    /// Answers reads that look at several partitions, with one reply for each query. All partitions wait at one place in the order meanwhile.
    ///
    /// Without this method, the replica refuses such reads.
    ///
    /// - Parameter partitions: all of them. Do not change them: only this replica would.
    static func answer(
        queries: borrowing CommandBatch, from partitions: borrowing Partitions<Self>, replies: inout ReplyWriter)

    /// Finds the partitions of a batch's commands. Leave it to the default, which is compiled into your service with your ``partition(of:)``,
    /// so that a command costs no call.
    ///
    /// - Parameter routes: takes the place of each command's partition, or 255 where it touches several.
    /// - Returns: how many commands could be read.
    static func route(
        _ batch: borrowing CommandBatch, among partitions: Int, into routes: UnsafeMutablePointer<UInt8>
    ) -> Int

    /// The same for the queries of reads. The default routes them as commands.
    static func route(
        queries: borrowing CommandBatch, among partitions: Int, into routes: UnsafeMutablePointer<UInt8>
    ) -> Int
}

extension PartitionedStateMachine where Self: ~Copyable {
    /// By default, ``partition(of:)`` places each command.
    @inlinable
    public static func route(
        _ batch: borrowing CommandBatch, among partitions: Int, into routes: UnsafeMutablePointer<UInt8>
    ) -> Int {
        batch.route(among: partitions, into: routes) { partition(of: $0) }
    }
    /// By default, queries are placed as commands are.
    @inlinable
    public static func route(
        queries: borrowing CommandBatch, among partitions: Int, into routes: UnsafeMutablePointer<UInt8>
    ) -> Int {
        route(queries, among: partitions, into: routes)
    }
    /// By default, a command that touches several partitions changes nothing and gets an empty reply.
    public static func apply(
        _ batch: borrowing CommandBatch, to partitions: borrowing Partitions<Self>, replies: inout ReplyWriter
    ) {}
    /// By default, the replica refuses reads that look at several partitions.
    public static func answer(
        queries: borrowing CommandBatch, from partitions: borrowing Partitions<Self>, replies: inout ReplyWriter
    ) { replies.refuseReads() }
}

extension CommandBatch {
    /// Writes the place of each command's partition, and returns how many commands could be read.
    @inlinable @inline(__always)
    package func route(
        among partitions: Int, into routes: UnsafeMutablePointer<UInt8>, by partition: (RawSpan) -> Int?
    ) -> Int {
        var found = 0
        var commands = commands
        while found < count, let command = commands.next() {
            if let number = partition(command) {
                routes[found] = UInt8(truncatingIfNeeded: partitionPlace(number, of: partitions))
            } else {
                routes[found] = .max
            }
            found &+= 1
        }
        return found
    }
}

/// All partitions of a state, while they stand still for a command that touches several.
public struct Partitions<Partition: StateMachine & ~Copyable>: ~Copyable {
    package let machines: [AnyStateMachine]

    package init(_ machines: [AnyStateMachine]) { self.machines = machines }

    /// Partitions without a replica, to test a state machine.
    ///
    /// - Parameter partition: makes one in its initial state, given its place.
    public init(count: Int, _ partition: (Int) -> Partition) {
        machines = (0..<count).map { AnyStateMachine.make(partition($0)) }
    }

    /// How many partitions the state has: ``Configuration/partitions``.
    public var count: Int { machines.count }

    /// The partition at a place from 0 on.
    public subscript(place: Int) -> Partition {
        _read { yield unsafeDowncast(machines[place], to: StateMachineBox<Partition>.self).machine }
        nonmutating _modify { yield &unsafeDowncast(machines[place], to: StateMachineBox<Partition>.self).machine }
    }

    /// The partition of the commands for which ``PartitionedStateMachine/partition(of:)`` gives this number.
    public subscript(for number: Int) -> Partition {
        _read { yield self[place(for: number)] }
        nonmutating _modify { yield &self[place(for: number)] }
    }
    /// The place of that partition.
    public func place(for number: Int) -> Int { partitionPlace(number, of: count) }
}

/// Where a command's number leads: its remainder.
@inlinable @inline(__always)
package func partitionPlace(_ number: Int, of count: Int) -> Int {
    let bits = UInt(bitPattern: number)
    let count = UInt(bitPattern: count)
    // A division takes several times as long.
    return Int(bitPattern: count & (count &- 1) == 0 ? bits & (count &- 1) : bits % count)
}
