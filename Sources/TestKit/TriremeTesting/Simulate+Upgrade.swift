// The simulator for two releases of a typed service in one cluster.
import Trireme

/// Runs two releases of a service in a simulated cluster, once for each seed. All members begin with the old one.
///
/// ```swift
/// try simulate(upgradeFrom: Till.init, to: NewTill.init) { upgrade in
///     try upgrade.roll { try upgrade.old.submit(.book(account: 7, cents: 1, .eur)) }
///     try upgrade.new.submit(.book(account: 7, cents: 1, .chf))
/// }
/// ```
///
/// Members of both releases must have the same digests, replies and events. The other parameters are those of `simulate`.
///
/// - Throws: `stateMachine` where the new types do not fit the old ones, and otherwise a ``SimulationFailure``.
public func simulate<Old: ReplicatedService, New: ReplicatedService>(
    upgradeFrom old: @escaping () -> Old, to new: @escaping () -> New, members: Int = 3,
    seeds: ClosedRange<UInt64> = 1...20,
    seed: UInt64? = nil, faults: SimulatedFaults = .all, _ body: (SimulatedUpgrade<Old, New>) throws -> Void
) throws {
    try Simulation(Blueprint(service: old), members: members, seeds: seeds, seed: seed, faults: faults)
        .run(upgradeTo: Blueprint(service: new), body)
}

/// The same for a partitioned service. Both closures get the place of each partition.
public func simulate<Old: PartitionedService, New: PartitionedService>(
    upgradeFrom old: @escaping (Int) -> Old, to new: @escaping (Int) -> New, partitions: Int, members: Int = 3,
    seeds: ClosedRange<UInt64> = 1...20, seed: UInt64? = nil, faults: SimulatedFaults = .all,
    _ body: (SimulatedUpgrade<Old, New>) throws -> Void
) throws {
    try Simulation(
        Blueprint(partitions: partitions, service: old), members: members, seeds: seeds, seed: seed, faults: faults
    )
    .run(upgradeTo: Blueprint(partitions: partitions, service: new), body)
}

extension Simulation {
    fileprivate func run<Old, New>(upgradeTo new: Blueprint, _ body: (SimulatedUpgrade<Old, New>) throws -> Void) throws
    {
        let (before, after) = (try ServiceSchema(Old.self), try ServiceSchema(New.self))
        try after.check(after: before)
        try run { runs in try body(SimulatedUpgrade(runs[0], programs: (blueprint, new), schemas: (before, after))) }
    }
}

/// A simulated cluster whose members change from one release to another.
public final class SimulatedUpgrade<Old: ReplicatedService, New: ReplicatedService> {
    /// The cluster for clients with the old types. Its invariants hold for the members that run the old release.
    public let old: SimulatedCluster<Old>
    /// The same cluster for clients with the new types.
    public let new: SimulatedCluster<New>

    private let run: Run
    private let programs: (old: Blueprint, new: Blueprint)
    private let schema: ServiceSchema

    fileprivate init(_ run: Run, programs: (Blueprint, Blueprint), schemas: (old: ServiceSchema, new: ServiceSchema)) {
        (self.run, self.programs, schema) = (run, programs, schemas.new)
        (old, new) = (SimulatedCluster(service: run), SimulatedCluster(service: run))
        // A new release may fill in an added field of a reply at once, since no state depends on it.
        let replies = Grammar(schemas.old[.reply], keepsRetired: true)
        run.agreement.commonReply = { reply in reply.withUnsafeBytes(replies.trimmed) ?? reply }
    }

    /// Restarts a member with the new release.
    public func upgrade(_ member: Int) throws { try restart(member, with: programs.new, "new") }
    /// Restarts a member with the old release. That fails once all members have run the new one, if it has additions or a new version.
    public func rollBack(_ member: Int) throws { try restart(member, with: programs.old, "old") }

    /// Upgrades all members but one, rolls them back, and then upgrades all. It returns when the new types and the new version are in force.
    ///
    /// - Parameter work: called before each restart and at the end. Submit commands of every kind in it.
    public func roll(_ work: () throws -> Void) throws {
        let order = old.members.shuffled(using: &old.random)
        let steps =
            order.dropLast().map { ($0, true) } + order.dropLast().map { ($0, false) } + order.map { ($0, true) }
        for (member, isUpgrade) in steps {
            try work()
            // Each release then reads the other's snapshot, or executes the other's log.
            if Bool.random(using: &old.random) { try old.snapshot() }
            try isUpgrade ? upgrade(member) : rollBack(member)
            try run.wait(for: "member \(member) has not caught up") { run.isCurrent(member) }
        }
        try run.wait(for: "the new types are not in force") {
            old.members.allSatisfy { run.members[$0]?.isUpToDate == true && run.members.hasInForce(schema, at: $0) }
        }
        try work()
    }

    private func restart(_ member: Int, with program: Blueprint, _ name: String) throws {
        run.members.install(program, at: try old.find(.member(member)))
        run.log.note("member \(member) gets the \(name) release")
        try old.restart(.member(member))
    }
}
