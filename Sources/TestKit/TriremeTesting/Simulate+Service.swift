// The simulator for a typed service: commands, replies, queries and events are values.
import Trireme

/// Runs a service in a simulated cluster, once for each seed. The engine is the real one; disks, network and clocks are simulated.
///
/// ```swift
/// try simulate(Bank.init, seeds: 1...100) { cluster in
///     cluster.invariant("no balance is negative") { $0.balances.values.allSatisfy { $0 >= 0 } }
///     try cluster.submit(.deposit(account: 1, amount: 10))
///     try cluster.kill(.sequencer)
///     try #require(try cluster.query(1) == 10)
/// }
/// ```
///
/// After the body the kit ends all faults, and checks that all members have the same digests, replies and events.
///
/// - Parameters:
///   - make: makes the service in its initial state, at each start of a member.
///   - members: 1 to 15, with majority quorums.
///   - seeds: the environment variable `TRIREME_SEED` takes their place, as `7` or as `1-1000`.
///   - seed: runs only this one.
///   - faults: what strikes in the background.
///   - body: the test. It is repeatable as long as its random numbers come from ``SimulatedCluster/random``.
/// - Throws: a ``SimulationFailure`` for the first seed that fails, also where `body` throws.
public func simulate<Service: ReplicatedService>(
    _ make: @escaping () -> Service, members: Int = 3, seeds: ClosedRange<UInt64> = 1...20, seed: UInt64? = nil,
    faults: SimulatedFaults = .all, _ body: (SimulatedCluster<Service>) throws -> Void
) throws {
    try Simulation(Blueprint(service: make), members: members, seeds: seeds, seed: seed, faults: faults)
        .run { try body(SimulatedCluster(service: $0[0])) }
}

/// Runs a partitioned service in a simulated cluster, as `simulate` runs one without partitions.
///
/// `make` gets the place of each partition.
public func simulate<Service: PartitionedService>(
    _ make: @escaping (Int) -> Service, partitions: Int, members: Int = 3, seeds: ClosedRange<UInt64> = 1...20,
    seed: UInt64? = nil, faults: SimulatedFaults = .all, _ body: (SimulatedCluster<Service>) throws -> Void
) throws {
    let blueprint = try Blueprint(partitions: partitions, service: make)
    try Simulation(blueprint, members: members, seeds: seeds, seed: seed, faults: faults)
        .run { try body(SimulatedCluster(service: $0[0])) }
}

/// The same for partitions that all begin in the same state, so that `make` can be an initializer.
public func simulate<Service: PartitionedService>(
    _ make: @escaping () -> Service, partitions: Int, members: Int = 3, seeds: ClosedRange<UInt64> = 1...20,
    seed: UInt64? = nil, faults: SimulatedFaults = .all, _ body: (SimulatedCluster<Service>) throws -> Void
) throws {
    try simulate(
        { _ in make() }, partitions: partitions, members: members, seeds: seeds, seed: seed, faults: faults, body)
}

extension SimulatedSession where State: ReplicatedService {
    /// Sends a command, and lets time pass until it has its reply.
    ///
    /// - Parameter deadline: the command is executed nowhere if it is ordered later than this from now.
    @discardableResult public func submit(_ command: State.Command, deadline: Duration? = nil) throws -> State.Reply {
        try send(command, deadline: deadline).reply()
    }
    /// Sends a command, and returns at once. Commands that are in flight together may change their order when a member fails.
    @discardableResult public func send(_ command: State.Command, deadline: Duration? = nil)
        -> SimulatedCommand<State.Reply>
    {
        let coder = ServiceCoder<State>.checked
        let bytes = coder.wires.command.encode(command)
        return send(
            bytes: bytes, deadline: deadline, explain: { coder.explain($0, of: bytes) }, decode: coder.decode(reply:))
    }
}

extension SimulatedCluster where State: ReplicatedService {
    convenience init(service run: Run) {
        self.init(run) { machine, body in
            if machine.schemaLink is ServiceRuntime<State> {
                try body(Partitions<ServiceMachine<State>>([machine])[0].service)
            }
        }
    }

    /// Submits a command in a session that the cluster keeps for you, and lets time pass until it has its reply.
    @discardableResult public func submit(_ command: State.Command, deadline: Duration? = nil) throws -> State.Reply {
        try session().submit(command, deadline: deadline)
    }
    /// Sends a command in that session without waiting for its reply. The first call waits for the session.
    @discardableResult public func send(_ command: State.Command, deadline: Duration? = nil) throws
        -> SimulatedCommand<State.Reply>
    {
        try session().send(command, deadline: deadline)
    }
    /// Asks a query, and lets time pass until it has its answer.
    ///
    /// - Parameter member: `nil` for any member that answers.
    public func query(
        _ query: State.Query, _ strength: ReadStrength = .linearizable, at member: SimulatedMember? = nil
    ) throws -> State.Answer {
        let coder = ServiceCoder<State>.checked
        let bytes = coder.wires.query.encode(query)
        do {
            return try coder.answer(answer(bytes, strength, at: member), to: bytes)
        } catch let error as TriremeError {
            throw coder.explain(error, ofQuery: bytes)
        }
    }
    /// All events so far, in their order and each once.
    public var events: [State.Event] {
        let wire = ServiceCoder<State>.checked.wires.event
        return run.agreement.events.compactMap { bytes in
            do {
                return try wire.decodeKnownFields(of: bytes)
            } catch {
                run.log.fail("an event does not decode: \(error)")
                return nil
            }
        }
    }
}

extension ServiceCoder {
    /// `simulate` has thrown before its body where a type has no encoding.
    static var checked: Self {
        guard let coder = try? Self() else { preconditionFailure("a service's types have lost their encoding") }
        return coder
    }
}
