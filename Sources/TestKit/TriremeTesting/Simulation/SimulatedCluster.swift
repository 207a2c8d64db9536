// What a test holds while its state machine runs in the simulator.
import Trireme
import TriremeCore
import TriremeSimulator

/// A cluster in virtual time, which `simulate` hands to its body. `State` is your state machine or your service.
///
/// Time passes only within the calls that can throw. Such a call throws a ``SimulationFailure`` when an invariant breaks, when members differ, or
/// when it has not finished after 10 s of virtual time.
public final class SimulatedCluster<State: ~Copyable> {
    /// Shows the state in one partition's box, unless that is of another release.
    typealias Reveal = (AnyStateMachine, (borrowing State) throws -> Void) throws -> Void

    let run: Run
    private let reveal: Reveal
    private var ownSession: SimulatedSession<State>?

    /// Draw your workload from this, so that the seed repeats it.
    public var random: SimulationRandom

    init(_ run: Run, reveal: @escaping Reveal) {
        self.run = run
        self.reveal = reveal
        random = SimulationRandom(seed: run.random.next())
    }

    /// The seed of this run.
    public var seed: UInt64 { run.log.referee.seed }
    /// The numbers of the members.
    public var members: Range<Int> { run.members.all }
    /// The virtual time in microseconds since 1970. A command that is submitted now gets about this timestamp.
    public var now: UInt64 { run.log.wallClock }
    /// The faults and the elections so far, each with its virtual time.
    public var history: [String] { run.log.lines }

    /// The signatures of the hooks that were due so far and that the service does not have, such as a mistyped `sessionEnded`.
    public var defaultedHooks: [String] { run.hooks.all }

    // MARK: Sessions

    /// Opens a session. It sends nothing by itself, so it expires when you leave it idle.
    ///
    /// - Parameter idle: 10 ms to 30 days. `nil`: it never expires.
    public func openSession(idle: Duration? = nil) throws -> SimulatedSession<State> {
        try run.openSession(idle: idle)
    }
    /// Opens a session whose commands come from an authenticated user.
    public func openSession(idle: Duration? = nil, user: String) throws -> SimulatedSession<State> {
        try run.openSession(idle: idle, user: user)
    }

    /// The session of the cluster's own `submit` and `send`.
    func session() throws -> SimulatedSession<State> {
        let session = try ownSession ?? openSession()
        ownSession = session
        return session
    }

    func answer(_ query: [UInt8], _ strength: ReadStrength, at member: SimulatedMember?) throws -> [UInt8] {
        try run.answer(query, strength, at: try member.map(find))
    }

    // MARK: Time

    /// Lets time pass. Timers fire at their times, and idle sessions expire.
    ///
    /// It returns when the timers that are due have fired. Where that needs an election, a little more time has passed.
    ///
    /// Cost: that of the timers which fire. The clocks jump over the idle time between them.
    public func advance(by duration: Duration) throws { try run.advance(microseconds: duration.microseconds) }

    /// Ends all faults for good, and waits until every command has its outcome and all members have executed it. Then it compares the members,
    /// and checks the invariants. `simulate` calls this after its body.
    public func settle() throws { try run.settle() }

    // MARK: Faults

    /// Crashes a member. It stays down until ``restart(_:)`` or ``heal()``.
    ///
    /// - Returns: its number.
    @discardableResult public func kill(_ member: SimulatedMember) throws -> Int {
        let id = try find(member)
        run.log.note("the test kills member \(id)")
        run.members.kill(id)
        return id
    }

    /// Starts a member from its disk, with a new instance of your state machine. One that runs crashes first.
    public func restart(_ member: SimulatedMember) throws {
        let id = try find(member)
        run.log.note("the test restarts member \(id)")
        run.members.crash(id)
        run.members.restart(id)
        try run.log.check()
    }

    /// Cuts a member off from the others until ``heal()``. Clients avoid it, unless a query names it.
    ///
    /// - Returns: its number.
    @discardableResult public func isolate(_ member: SimulatedMember) throws -> Int {
        let id = try find(member)
        run.log.note("the test isolates member \(id)")
        run.members.isolated.insert(ReplicaID(id))
        return id
    }

    /// Restarts the members that you have killed, and connects those that you have isolated. Background faults go on.
    public func heal() throws {
        run.log.note("the test heals the cluster")
        run.heal()
        try run.log.check()
    }

    /// Has members write a snapshot of everything that was executed so far, and waits until it is durable.
    ///
    /// - Parameter member: `nil` for all that you have not killed or isolated.
    public func snapshot(_ member: SimulatedMember? = nil) throws {
        let (members, slot) = (run.members, run.agreement.highestSlot)
        let ids = try member.map { [try find($0)] } ?? members.leftAlone
        run.log.note("the test asks for a snapshot")
        for id in ids {
            // A member forgets the request in a crash, and ignores it while an earlier one waits.
            var asked: (Generation, snapshotSlot: UInt64) = (.zero, 0)
            try run.wait(for: "member \(id) has no snapshot of slot \(slot)") {
                guard let running = members[id] else { return false }
                if asked != (running.generation, running.snapshotSlot), running.settledSlot ?? 0 >= slot {
                    asked = (running.generation, running.snapshotSlot)
                    members.askForSnapshot(id)
                }
                return running.snapshotSlot >= slot
            }
        }
    }

    /// The number of a member. It waits for an election where it needs the sequencer.
    public func find(_ member: SimulatedMember) throws -> Int {
        switch member {
        case .member(let id):
            if members.contains(id) { return id }
            throw TriremeError(.invalidArgument, "there is no member \(id); the members are 0 to \(members.count - 1)")
        case .any:
            try run.wait(for: "no member runs") { !run.members.reachable.isEmpty }
            return run.random.pick(run.members.reachable)
        case .sequencer:
            try run.wait(for: "there is no sequencer") { run.members.sequencer != nil }
            return run.members.sequencer ?? 0
        case .follower:
            try run.wait(for: "there is no follower") {
                run.members.sequencer != nil && run.members.reachable.count > 1
            }
            return run.random.pick(run.members.reachable.filter { $0 != run.members.sequencer })
        }
    }

    // MARK: The state

    /// Demands something of the state after the commands so far, and of every later one. Each member checks it for each partition: after each batch, after each restore, and at the end.
    ///
    /// - Parameter holds: returns `false` or throws where it is broken. It must not use the cluster.
    public func invariant(_ name: String, _ holds: @escaping (borrowing State) throws -> Bool) {
        invariant(name, of: holds) { $0.allSatisfy { $0 } }
    }

    /// Demands something of all partitions together, such as a sum.
    ///
    /// - Parameters:
    ///   - value: what it needs of one partition.
    ///   - holds: gets those values of one member, in the order of the partitions.
    public func invariant<Value>(
        _ name: String, of value: @escaping (borrowing State) throws -> Value,
        _ holds: @escaping ([Value]) throws -> Bool
    ) {
        let reveal = reveal
        run.agreement.invariants.append(
            Agreement.Invariant(name: name, slot: run.agreement.highestSlot) { partitions in
                var values: [Value] = []
                for partition in partitions { try reveal(partition) { values.append(try value($0)) } }
                return try values.isEmpty || holds(values)
            })
    }

    /// Looks at a member's state, once that member has executed everything that any member has.
    public func inspect<Value>(
        _ member: SimulatedMember = .any, partition: Int = 0, _ body: (borrowing State) throws -> Value
    ) throws -> Value {
        let (id, slot) = (try find(member), run.agreement.highestSlot)
        try run.wait(for: "member \(id) has not executed slot \(slot)") { run.members[id]?.settledSlot ?? 0 >= slot }
        let state = run.members[id]?.execution.state ?? []
        guard state.indices.contains(partition) else {
            throw TriremeError(
                .invalidArgument, "there is no partition \(partition); the partitions are 0 to \(state.count - 1)")
        }
        var values: [Value] = []
        try reveal(state[partition]) { values.append(try body($0)) }
        guard let value = values.first else {
            throw TriremeError(
                .invalidArgument, "member \(id) runs the other release: inspect it with that one's types")
        }
        return value
    }
}

/// Names a member of a simulated cluster. The seed chooses where several fit.
public enum SimulatedMember: Sendable {
    /// The member with this number.
    case member(Int)
    /// The member that orders commands at present.
    case sequencer
    /// Another member than the sequencer, which runs and is not isolated.
    case follower
    /// A member that runs and is not isolated.
    case any
}

/// A random generator that gives the same numbers for the same seed. It is for a test's workload, and not for a state machine.
public struct SimulationRandom: RandomNumberGenerator, Sendable {
    private var base: CoreRandom
    /// Makes one outside a simulation, such as for the commands of `checkDeterminism`.
    public init(seed: UInt64) { base = CoreRandom(seed: seed) }
    /// The next 64 bits.
    public mutating func next() -> UInt64 { base.next() }
}
