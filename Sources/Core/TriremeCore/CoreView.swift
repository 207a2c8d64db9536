// All that the runtime may use of the core (ARCHITECTURE, principle 1). The compiler checks that the core has these members, and that
// the view changes nothing. Tests/core-view.py checks that the runtime uses no others.
//
// Nobody calls through these protocols. The runtime borrows the core itself, so the view costs no copy and no dispatch.

/// What the runtime reads. The core's other readable members are for its tests, the simulator's checkers and the explorer.
protocol CoreView: ~Copyable {
    var configuration: CoreConfiguration { get }
    var fatal: Sentence? { get }

    // Time.
    var now: UInt64 { get }
    var nextDue: UInt64 { get }
    var clock: AgreedClock { get }
    var timeouts: Timeouts { get }
    var rest: Rest { get }
    var decisionRoundTrip: UInt64 { get }

    // The members.
    var membership: ActiveMembership { get }
    var epochs: Epochs { get }
    var awaitsMembersNote: Bool { get }
    var versions: Versions { get }
    var hasBaseLevel: Bool { get }
    var offers: Versions { get }
    func status(of member: ReplicaID) -> UnsafePointer<StatusMessage>
    func members(of cut: @_addressable Cut) -> Membership?
    func heardAt(_ member: ReplicaID) -> UInt64
    func isHeard(by member: ReplicaID, within nanoseconds: UInt64) -> Bool
    func fault(of member: ReplicaID) -> MemberFault
    func awaitsSuccessor(of member: ReplicaID) -> Bool

    // The log and its batches.
    var appended: LogIndex { get }
    var durable: LogIndex { get }
    var lanes: Lanes { get }
    var snapshot: CoveredState { get }
    func copyReach() -> CopyReach
    func awaitsForVote(_ lane: ReplicaID, _ generation: Generation, _ sequence: UInt64) -> Bool
    func hasNoted(_ inForce: Versions) -> Bool

    // The order and its execution.
    var sequencer: ReplicaID? { get }
    var election: Election { get }
    var awaitsVotes: Bool { get }
    var fast: FastRound { get }
    var proposers: MemberSet { get }
    var nextBatchDue: BatchDue { get }
    var ownTurnAt: UInt64 { get }
    var learner: Learner { get }
    var executor: Executor { get }
    func lookAhead(_ ahead: inout Executor) -> ExecutionStep?

    // Statuses.
    var reports: StatusReports { get }
    var isStatusDue: Bool { get }
    var waitsForStatus: ReplicaID? { get }
    var routes: VoteRoutes { get }
    var loneSequencer: ReplicaID? { get }
    var mayVote: Bool { get }

    // Recovery and data loss.
    var recalling: Recalling { get }
    var readmission: Readmission { get }
    var highestKnown: UInt64 { get }
    var isStranded: Bool { get }
    var isForgetful: Bool { get }
    var isQuorumLost: Bool { get }
    var isUnanswered: Bool { get }
    var awaitedByCopy: MemberSet { get }
    var sightings: Sightings { get }
    var isIndispensable: Bool { get }
    var bindsAlone: Bool { get }
    func isAhead(_ batch: BatchDescriptor) -> Bool
}

/// The only ways in which the runtime changes the core. Something new to tell is a case of ``Event`` or ``Fact``, not a method.
///
/// The core's tests and the explorer have a few `package` methods more, which force a ballot or replace the state.
protocol CoreInput: ~Copyable {
    // What goes in.
    mutating func advanceClock(now: UInt64, wallClock: UInt64, paused: UInt64)
    mutating func note(_ fact: Fact)
    mutating func step(_ event: @_addressable Event, into effects: inout Effects)
    mutating func endTurn(into effects: inout Effects, isLogBusy: Bool)

    // What is taken out, each piece once. Random waits come from the core's seed, so that one seed repeats a whole replica.
    mutating func nextExecution() -> ExecutionStep?
    mutating func writeStatus(isForAll: Bool, into writer: inout WireWriter)
    mutating func writeShortVote(into writer: inout WireWriter) -> MemberSet
    mutating func randomWait(_ bound: UInt64) -> UInt64
    mutating func randomWait(about wait: UInt64) -> UInt64

    // Recovery, before the first event.
    mutating func recover(snapshotSlot slot: UInt64, cut: @_addressable Cut)
    mutating func recover(_ batch: BatchDescriptor) -> Bool
    mutating func recover(_ item: @_addressable LogItem)
    mutating func recover(covered members: @_addressable Membership)
    mutating func recover(_ sightings: @_addressable Sightings)
    mutating func lackSnapshot()
    mutating func becomeForgetful()
    mutating func takeVotesAsDecided()
    mutating func finishRecovery(generation: Generation)
}

extension ReplicaCore: CoreView, CoreInput {}
