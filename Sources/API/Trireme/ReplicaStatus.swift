// How a replica fares, for the service around it: whether to send it clients, and what its members look like from here.
import TriremeCore
import TriremeRuntime

/// What a replica knows of itself and of the other members at one moment.
///
/// ```swift
/// for await status in replica.statusChanges {
///     balancer.set(weight: status.isReady ? 1 : 0)
/// }
/// ```
public struct ReplicaStatus: Sendable, Equatable {
    /// What a replica does in the ordering of commands.
    public enum Role: Sendable {
        /// It votes for what another one orders.
        case follower
        /// It orders the commands of all.
        case sequencer
        /// It follows and serves its clients, and its votes do not count: it is a learner, or may have forgotten a vote.
        case observer
    }

    /// Where two states began to differ. Replicas compare their ``StateMachine/digest`` about once a second, so the cause lies between these slots.
    public struct Divergence: Sendable, Equatable {
        /// `nil`: they were never seen equal since one of them was restored or started.
        public let lastEqualSlot: UInt64?
        /// The first slot after which the digests were seen to differ.
        public let firstUnequalSlot: UInt64

        init?(_ comparison: Comparison) {
            guard comparison.differs else { return nil }
            lastEqualSlot = comparison.lastEqualSlot > 0 ? comparison.lastEqualSlot : nil
            firstUnequalSlot = comparison.firstUnequalSlot
        }
    }

    /// How another member, or this one, looks from here.
    public struct Member: Sendable, Equatable, Identifiable {
        /// Its number, which it keeps for as long as it is a member.
        public let id: Int
        /// What it does at present. A member that joins or leaves is a learner meanwhile.
        public let role: MemberRole
        /// Whether the cluster makes it a voter or a witness once it has caught up.
        public let isJoining: Bool
        /// Whether it was heard within the last half second.
        public let isHeard: Bool
        /// Whether its votes count at this moment: it is heard and hears, has forgotten nothing, needs no snapshot, and its disk works.
        public let isVoting: Bool
        /// How many decided slots it has not executed yet.
        public let slotsBehind: Int
        /// Whether it does not receive this replica's multicast, and is sent copies of its own.
        public let isByUnicast: Bool
        /// How long its disk takes for a batch, of late. Zero where nothing was written yet, or there is no disk.
        public let diskDelay: Duration
        /// The shortest recent round trip to it. Zero until it is measured, and for this replica.
        public let roundTrip: Duration
        /// Whether it pauses all the time, or its disk is far slower than the others'.
        public let isSlow: Bool
        /// Whether it is heard here and does not hear this replica.
        public let isDeaf: Bool
        /// How far its wall clock is ahead of the members' median; negative where it is behind, `nil` until it is known.
        public let clockOffset: Duration?
        /// Set while its state differs from this replica's. For this replica itself it is ``ReplicaStatus/divergence``.
        public let divergence: Divergence?
        /// The highest level of messages and stored data that it offered when it was last heard (``Configuration/level``).
        public let level: Int
        /// The newest version of the state machine that it had when it was last heard (``StateMachine/newestVersion``).
        public let stateMachineVersion: Int
    }

    /// Whether this replica orders, votes, or only executes at present.
    public let role: Role
    /// Whether commands of this replica's clients are executed now, and its votes count. With manual readmission it is ready before they do.
    public var isReady: Bool { reason == nil }
    /// Why not, if it is not ready.
    public let reason: String?
    /// The member that orders, if this replica knows one.
    public let sequencer: Int?
    /// Whether this replica's batches go along a ring, as ``Configuration/usesRing`` wants it, or since multicast does not reach the others and the
    /// link has no room for copies.
    public let usesRing: Bool
    /// The last slot that is known here to be decided.
    public let decidedSlot: UInt64
    /// The last slot that this replica has executed. It trails ``decidedSlot`` while the replica catches up.
    public let executedSlot: UInt64
    /// The level of messages and stored data that is in force.
    public let level: Int
    /// The version of the state machine that is in force in the cluster.
    public let stateMachineVersion: Int
    /// The oldest version whose code a restart of this replica would execute. It rises with the next snapshot. The code of a version may go
    /// once this is higher at every member.
    public let oldestNeededVersion: Int
    /// Set between ``Replica/holdUpgrades()`` and ``Replica/releaseUpgrades()`` at this replica.
    public let holdsUpgrades: Bool
    /// Of a typed service: rises whenever other types come into force. It is 0 until the cluster has adopted a schema.
    public let schemaEdition: Int
    /// Of a typed service: the remote clients at this replica that send bytes, or are too old to compare their types.
    public let clientsWithoutSchema: Int
    /// How long the sequencer may leave a question unanswered at present before this replica suspects it.
    public let suspicionTimeout: Duration
    /// Set once this replica's state has differed from that of a majority which agrees, until it has taken another member's state.
    public let divergence: Divergence?
    /// How far ``CommandBatch/timestamp`` is ahead of the members' clocks, after most of them were ahead; otherwise zero.
    public let timeLead: Duration
    /// All members, in the order of their ids. Once a member was removed, ids are no indices of this list.
    public let members: [Member]

    package init(_ report: ReplicaReport) {
        role =
            switch report.role {
            case .follower: .follower
            case .sequencer: .sequencer
            case .observer: .observer
            }
        reason = report.readiness == .ready ? nil : report.reason.worded(.swift).text
        sequencer = report.sequencer
        usesRing = report.way == .ring || report.way == .ringForRoom
        decidedSlot = report.commitIndex
        executedSlot = report.executedSlot
        level = Int(report.versions.level)
        stateMachineVersion = Int(
            min(UInt64(report.versions.machine), report.schema.edition > 0 ? report.schema.version : .max))
        (oldestNeededVersion, holdsUpgrades) = (
            Int(clamping: report.schema.oldestNeededVersion), report.schema.holdsUpgrades
        )
        schemaEdition = Int(clamping: report.schema.edition)
        clientsWithoutSchema = Int(clamping: report.schema.uncheckedClients)
        suspicionTimeout = .nanoseconds(Int64(clamping: report.suspicionNanoseconds))
        divergence = Divergence(report.members[report.me].state)
        timeLead = .nanoseconds(Int64(clamping: report.timeLeadNanoseconds))
        members = report.members.enumerated().compactMap { id, member in
            guard let role = MemberRole(member.role) else { return nil }
            return Member(
                id: id, role: role, isJoining: member.isJoining, isHeard: member.isHeard, isVoting: member.isVoting,
                slotsBehind: Int(clamping: member.slotsBehind),
                isByUnicast: member.isByUnicast, diskDelay: .nanoseconds(Int64(clamping: member.diskNanoseconds)),
                roundTrip: .nanoseconds(Int64(clamping: member.roundTripNanoseconds)), isSlow: member.isSlow,
                isDeaf: member.isDeaf, clockOffset: member.clockOffsetNanoseconds.map { .nanoseconds($0) },
                divergence: Divergence(member.state), level: Int(member.knows.level),
                stateMachineVersion: Int(member.knows.machine))
        }
    }
}

extension Replica {
    /// How the replica fares: at most a hundredth of a second old. Costs a lock that nobody holds for long.
    public var status: ReplicaStatus { ReplicaStatus(board.report) }
    /// The members as they look from here now.
    public var members: [ReplicaStatus.Member] { status.members }

    /// The present status, and then each one in which the members, a role, the readiness, the sequencer, or whether a member is heard, reached by
    /// multicast, writes to its disk, has a wrong clock or has another state differs from before. Slots alone are no change. A slow reader misses
    /// those in between. Ends with the replica.
    public var statusChanges: AsyncStream<ReplicaStatus> {
        AsyncStream(bufferingPolicy: .bufferingNewest(1)) { [board, relay = host.relay] continuation in
            let number = board.listen { report in
                relay.post {
                    guard let report else { return continuation.finish() }
                    continuation.yield(ReplicaStatus(report))
                }
            }
            continuation.onTermination = { _ in board.leave(number) }
        }
    }
}
