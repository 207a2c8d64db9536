// The simulator for a raw state machine: commands, replies, queries and events are bytes.
import Trireme

/// Runs a state machine in a simulated cluster, once for each seed. The engine is the real one; disks, network and clocks are simulated.
///
/// After the body the kit ends all faults, and checks that all members have the same digests, replies and events.
///
/// - Parameters:
///   - make: makes the state machine in its initial state, at each start of a member.
///   - members: 1 to 15, with majority quorums.
///   - seeds: the environment variable `TRIREME_SEED` takes their place, as `7` or as `1-1000`.
///   - seed: runs only this one.
///   - faults: what strikes in the background.
///   - body: the test. It is repeatable as long as its random numbers come from ``SimulatedCluster/random``.
/// - Throws: a ``SimulationFailure`` for the first seed that fails, also where `body` throws.
public func simulate<Machine: StateMachine & ~Copyable>(
    _ make: @escaping () -> Machine, members: Int = 3, seeds: ClosedRange<UInt64> = 1...20, seed: UInt64? = nil,
    faults: SimulatedFaults = .all, _ body: (SimulatedCluster<Machine>) throws -> Void
) throws {
    try Simulation(Blueprint(make), members: members, seeds: seeds, seed: seed, faults: faults)
        .run(reveal: { try $1(Partitions<Machine>([$0])[0]) }, body)
}

/// Runs a partitioned state machine in a simulated cluster, as `simulate` runs one without partitions.
///
/// `make` gets the place of each partition.
public func simulate<Machine: PartitionedStateMachine & ~Copyable>(
    _ make: @escaping (Int) -> Machine, partitions: Int, members: Int = 3, seeds: ClosedRange<UInt64> = 1...20,
    seed: UInt64? = nil, faults: SimulatedFaults = .all, _ body: (SimulatedCluster<Machine>) throws -> Void
) throws {
    try Simulation(Blueprint(partitions: partitions, make), members: members, seeds: seeds, seed: seed, faults: faults)
        .run(reveal: { try $1(Partitions<Machine>([$0])[0]) }, body)
}

/// The same for partitions that all begin in the same state, so that `make` can be an initializer.
public func simulate<Machine: PartitionedStateMachine & ~Copyable>(
    _ make: @escaping () -> Machine, partitions: Int, members: Int = 3, seeds: ClosedRange<UInt64> = 1...20,
    seed: UInt64? = nil, faults: SimulatedFaults = .all, _ body: (SimulatedCluster<Machine>) throws -> Void
) throws {
    try simulate(
        { _ in make() }, partitions: partitions, members: members, seeds: seeds, seed: seed, faults: faults, body)
}

extension SimulatedSession where State: StateMachine & ~Copyable {
    /// Sends a command, and lets time pass until it has its reply.
    ///
    /// - Parameter deadline: the command is executed nowhere if it is ordered later than this from now.
    @discardableResult public func submit(_ command: [UInt8], deadline: Duration? = nil) throws -> [UInt8] {
        try send(command, deadline: deadline).reply()
    }
    /// Sends a command, and returns at once. Commands that are in flight together may change their order when a member fails.
    @discardableResult public func send(_ command: [UInt8], deadline: Duration? = nil) -> SimulatedCommand<[UInt8]> {
        send(bytes: command, deadline: deadline) { $0 }
    }
}

extension SimulatedCluster where State: StateMachine & ~Copyable {
    /// Submits a command in a session that the cluster keeps for you, and lets time pass until it has its reply.
    @discardableResult public func submit(_ command: [UInt8], deadline: Duration? = nil) throws -> [UInt8] {
        try session().submit(command, deadline: deadline)
    }
    /// Sends a command in that session without waiting for its reply. The first call waits for the session.
    @discardableResult public func send(_ command: [UInt8], deadline: Duration? = nil) throws
        -> SimulatedCommand<[UInt8]>
    {
        try session().send(command, deadline: deadline)
    }
    /// Asks a query, and lets time pass until it has its answer.
    ///
    /// - Parameter member: `nil` for any member that answers.
    public func query(
        _ query: [UInt8], _ strength: ReadStrength = .linearizable, at member: SimulatedMember? = nil
    ) throws -> [UInt8] {
        try answer(query, strength, at: member)
    }
    /// All events so far, in their order and each once.
    public var events: [[UInt8]] { run.agreement.events }
}
