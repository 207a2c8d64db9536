// What a replica knows of itself and of the others at one moment. `trireme status`, the library's status and the log are made from it.
import TriremeCore
import TriremeTransport

public struct ReplicaReport: Sendable, Equatable {
    public enum Role: UInt64, Sendable {
        case follower = 0
        case sequencer = 1
        /// It follows, and its votes do not count.
        case observer = 2
    }
    /// How this replica's batches reach the others.
    public enum Way: UInt64, Sendable {
        /// And to those that do not hear it in copies of their own.
        case multicast = 0
        /// As it is configured; so is ``ring``.
        case unicast = 1
        case ring = 2
        /// Multicast is configured and does not reach the others, and the link has no room for copies.
        case ringForRoom = 3
    }
    /// The kind of the present round.
    public enum Ordering: UInt64, Sendable {
        case unknown, classic, fast, rotating
    }
    public struct Member: Sendable, Equatable {
        /// How long nothing was heard from it; `.max`: nothing since this replica started.
        public var silentNanoseconds = UInt64.max
        /// Decided slots that it has not executed yet.
        public var slotsBehind: UInt64 = 0
        /// How long its disk takes for a batch.
        public var diskNanoseconds: UInt64 = 0
        /// It does not hear this replica's multicast, and is sent copies of its own.
        public var isByUnicast = false
        /// The shortest recent round trip to it; 0: not measured.
        public var roundTripNanoseconds: UInt64 = 0
        /// It pauses all the time, or its disk or link is far slower than the others'.
        public var isSlow = false
        /// An origin has left it behind for its slow link, and it has not caught up.
        public var isLinkSlow: Bool = false
        /// Whether only its catch-up keeps the member from voting.
        package var isLagging: Bool = false
        public var link: LinkReport = LinkReport()
        /// It is heard here, and does not hear this replica.
        public var isDeaf = false
        /// How far its wall clock is ahead of the members' median, or behind it; `nil`: not known.
        public var clockOffsetNanoseconds: Int64?
        /// Its state against this replica's. For this replica itself: against that of a majority which agrees.
        public var state = Comparison()
        /// What it offers to speak and execute, when it was last heard.
        public var knows = Versions.first

        /// Its votes count at this moment: it is heard and hears, has forgotten nothing, needs no snapshot, and its disk works.
        public var isVoting = false
        /// It is silent, and what comes from its address has another clusterID.
        public var hasOtherClusterID = false
        /// The same for another history under this clusterID.
        public var hasOtherHistory: Bool = false
        public var keys: MemberKeys = MemberKeys()
        public var keyTrouble: KeyTrouble?
        public var role: SeatRole = .voter
        /// Differs from ``role`` while the member joins or leaves.
        public var nextRole: SeatRole = .voter
        public var fault: MemberFault = .none
        /// It says that a majority has outvoted its state.
        public var isOutvoted = false
        /// The states are equal, and ``state`` tells where the events differ.
        public var hasOtherEvents: Bool = false

        // Not in the counters.
        /// What the order says of its place.
        public var seat = Seat()
        /// It was replaced, and its successor has not started yet.
        public var awaitsSuccessor = false
        /// It has lost its votes.
        public var isNewcomer = false
        /// Its seat names its present start.
        public var isSeated = false
        /// Where this replica reaches it; 0: its name has no address.
        public var address: IPAddress = 0
        /// It is heard, and has executed nothing of what is decided for seconds.
        public var isNotExecuting = false
        /// The last comparison with it showed a difference. Unlike `state`, this outlasts its restart.
        package var isDisputed: Bool = false
        /// Its state comes from another member's snapshot, and is not proven right yet. So in a dispute it may only repeat one side.
        package var mayBeCopy: Bool = false
        /// It lacks kept events or commands that another member may still give.
        public var isCopyingFeeds: Bool = false
        /// The comparison of the states, while ``state`` has that of the events.
        package var hiddenState: Comparison?
        package var stateWithoutEvents: Comparison { hiddenState ?? state }

        /// After so long a member is reported as silent. Heartbeats stream at any distance, and no decision depends on it.
        public static let silenceNanoseconds: UInt64 = 500_000_000
        public var isHeard: Bool { silentNanoseconds < Self.silenceNanoseconds }
        /// After so long a disk is reported as stalled. No decision depends on it.
        public static let standstillNanoseconds: UInt64 = 1_000_000_000
        /// After so long a member's votes are not reckoned with. Whoever asks what the cluster survives waits for longer first.
        public static let absenceNanoseconds: UInt64 = 200_000_000
        public var isPresent: Bool { silentNanoseconds < Self.absenceNanoseconds }
        public var isDiskStill: Bool { diskNanoseconds >= Self.standstillNanoseconds }
        public var isClockWrong: Bool { (clockOffsetNanoseconds ?? 0).magnitude / 1_000 > AgreedClock.tolerance }
        public var isAcceptor: Bool { role == .voter || role == .witness }
        /// After a resync, a wrong program would look equal and get its vote.
        package static let joinerDefect: Sentence =
            "has a state that differs from the voters': restart it with their program and initial state, and only if it has those already, \(.run) \(.resync) there"
        /// Why the cluster cannot rely on it, although it runs and may vote. The words follow "member 2".
        package var defect: Sentence? {
            if isOutvoted, isJoining { return Self.joinerDefect }
            if isOutvoted { return "has a state that differs from the majority's: \(.run) \(.resync) there" }
            if fault == .fullLog { return "has a full log: check its disk and its snapshots" }
            if fault == .narrowPath {
                return "exchanges only short datagrams with this replica: check the MTU and the firewall of both"
            }
            return fault == .unsentBatches
                ? "sends batches that reach no other member: check its link, its MTU and its firewall" : nil
        }
        /// Whether the cluster can count on it when another member stops. Every check of a stop or a change goes by this.
        public var isHealthy: Bool { (isAcceptor ? isVoting : isPresent) && defect == nil }
        public var isJoining: Bool { nextRole != role && nextRole != .vacant }
        /// Its role, and what it becomes.
        public var roleText: String {
            nextRole == role ? "\(role)" : nextRole == .vacant ? "leaving" : "joining as \(nextRole)"
        }
        public init() {}

        /// One that only the cluster file lists so far counts as a learner.
        mutating func takeRole(of member: ReplicaID, in shape: Shape, isListed: Bool) {
            role = shape.role(of: member) == .vacant && isListed ? .learner : shape.role(of: member)
            nextRole =
                shape.leaving.contains(member)
                ? .vacant
                : !shape.joining.contains(member) ? role : shape.stateless.contains(member) ? .witness : .voter
        }
    }

    public var me = 0
    public var role = Role.follower
    public var readiness = Readiness.recalling
    /// It has lately refused requests that would have waited too long. It stays ready, since it serves all that it can.
    public var isOverloaded: Bool = false
    /// The raw values of each ``SlowMode`` that holds.
    public var slowModes: UInt64 = 0
    /// The members for whose catch-up this replica slows its writes.
    public var awaitedMembers: MemberSet = MemberSet()
    /// The members whose links lose this replica's packets at any pace.
    public var faultyLinks: MemberSet = MemberSet()
    /// Who orders, if that is known.
    public var sequencer: Int?
    public var round: UInt32 = 0
    /// Why the present sequencer took the place of another one; of use at the change alone.
    public var electionCause = ElectionCause.handOver
    /// Why there is no sequencer, while there is none.
    public var obstacle = ElectionObstacle.none
    /// The present suspicion timeout and election timeout.
    public var suspicionNanoseconds: UInt64 = 0
    public var electionNanoseconds: UInt64 = 0
    public var way = Way.multicast
    public var ordering: Ordering = .unknown
    public var commitIndex: UInt64 = 0
    public var executedSlot: UInt64 = 0
    /// What is in force.
    public var versions = Versions.first
    /// 1 with the members of the cluster's file; each change of them begins another one.
    public var epoch: UInt32 = 1
    public var snapshotSlot: UInt64 = 0
    public var snapshotBytes: UInt64 = 0
    /// The last request for a snapshot whose state is durable (``ShardRequests/askForSnapshot()``).
    public var snapshotRequest: UInt64 = 0
    /// The disk has no room for the next one.
    public var isSnapshotRefused = false
    /// The state machine's snapshots that threw. Not in the counters.
    public var snapshotFailures = SnapshotFailures.Report()
    /// When no command of this replica's clients waited for an outcome, on the monotonic clock; 0 while one does. Not in the counters.
    public var idleAt: UInt64 = 0
    /// Set while the readiness is ``Readiness/stuck``. Not in the counters.
    public var stuck: StuckCall?
    /// How much is here of the snapshot that is being fetched, or read at the start; both 0 where there is none.
    public var progressBytes: UInt64 = 0
    public var progressTotalBytes: UInt64 = 0
    /// How far the order's time is ahead of the members' clocks.
    public var timeLeadNanoseconds: UInt64 = 0
    /// Only two clocks are known, and they disagree.
    public var areClocksInDoubt = false
    /// The time that a cut would get now, less this host's monotonic clock, in microseconds. Not in the counters, nor are the next three.
    public var timeOffsetMicroseconds: Int64?
    /// Whether a majority has outvoted this replica's state since it started.
    public var knowsMajority = false
    /// Whether it refuses clients for that, whatever else its readiness says.
    public var isRefusing = false
    /// It takes the majority's state by itself, or has just done so and does not serve yet.
    public var isRepairing: Bool = false
    /// Its replay has yet to reach the last state that its log has recorded.
    public var isProving: Bool = false
    public var resyncs = Resync.Counts()
    /// Whether its directory may still be an old copy. Not in the counters.
    public var isInDoubt: Bool = false
    /// Whether it has founded or joined its cluster. Not in the counters.
    public var hasHistory: Bool = false
    public var schema = SchemaReport()
    /// It lacks held entries that it cannot get now, since its disk is full or a member does not answer.
    public var lacksHeldEntries: Bool = false
    /// It lacks kept events or commands that another member may still give.
    public var isCopyingFeeds: Bool = false
    /// The newest roles that this replica knows of.
    public var shape: Shape
    /// The epoch of ``shape``; 0 while the cluster file lists a later one.
    public var newestEpoch: UInt32 = 1
    /// The slot that decided those members.
    package var newestEpochSlot: UInt64 = 0
    /// Those of ``epoch``; `nil` until the engine has reported.
    public var quorums: Quorums?
    /// One for each seat that was ever used, in the order of their numbers; this replica, too. ``shape`` tells which are vacant.
    public var members: [Member]

    public init(members: Int) {
        shape = Shape(founders: members)
        self.members = Array(repeating: Member(), count: members)
    }

    /// Of a replica that has not read its log yet.
    public init(starting core: CoreConfiguration) {
        self.init(members: core.members)
        (me, isInDoubt) = (core.me.index, core.isCopied)
        while members.count <= me {
            var member = Member()
            member.takeRole(of: ReplicaID(members.count), in: shape, isListed: members.count == me)
            members.append(member)
        }
        members[me].silentNanoseconds = 0
    }

    /// The numbers that are not vacant.
    public var ids: [Int] { members.indices.filter { members[$0].role != .vacant } }
    /// Whether this replica is in the newest epoch that it knows of.
    public var isInNewestEpoch: Bool { epoch == newestEpoch }
    public var voters: MemberSet { MemberSet(members.indices.filter { members[$0].isVoting }) }

    package var healthyVoters: MemberSet { MemberSet(voters.members.filter { members[$0].isHealthy }) }
    /// A further sentence for each member that votes and is not healthy.
    package var defects: Sentence {
        voters.members.reduce(into: Sentence("")) { all, id in
            if let defect = members[id].defect { all.append(". Member \(id) does not count, since it \(defect)") }
        }
    }
    /// Why this replica's state may not be the right one.
    package var dispute: String? {
        guard !members[me].isOutvoted else { return "this replica's state differs from the majority's" }
        let other = ids.first { (members[$0].isDisputed || members[$0].state.differs) && !members[$0].isOutvoted }
        return other.map {
            "the \(members[$0].hasOtherEvents ? "events" : "states") of this replica and member \($0) differ, and neither is outvoted"
        }
    }
    /// Its thread may not be running, so the rest of the report may be old.
    public var isUnresponsive: Bool { readiness == .hung || readiness == .stuck }

    /// Whether whoever waits for changes hears of this report after `other`. Slots and times alone are no change.
    public func differs(from other: ReplicaReport) -> Bool {
        guard role == other.role, readiness == other.readiness, sequencer == other.sequencer,
            versions == other.versions, epoch == other.epoch, shape == other.shape, way == other.way,
            schema.edition == other.schema.edition
        else { return true }
        return zip(members, other.members).contains {
            $0.isHeard != $1.isHeard || $0.isByUnicast != $1.isByUnicast || $0.isDiskStill != $1.isDiskStill
                || $0.state.differs != $1.state.differs || $0.isClockWrong != $1.isClockWrong
        }
    }

    /// Why this replica is not ready, after "not ready: ". Without a sequencer it names what is in the election's way.
    public var reason: Sentence {
        if readiness == .stuck, let stuck { return Sentence(stuck.sentence) }
        guard sequencer == nil, readiness == .noSequencer || readiness == .undecided else { return readiness.sentence }
        let state =
            obstacle == .othersFollow ? "this replica hears no sequencer" : "no member is the sequencer at present"
        return "\(state): \(obstacle.sentence)"
    }

    /// A stuck state machine comes before every other reason not to be ready.
    public mutating func note(stuck: StuckCall?) {
        self.stuck = stuck
        if stuck != nil, readiness != .ended { readiness = .stuck }
    }

    /// Which way batches take, and why.
    public var waySentence: String {
        let deaf = members.indices.filter { members[$0].isByUnicast }
        let lossy = members.indices.filter { members[$0].link.isMulticastLossy }.map(String.init)
        switch way {
        case .multicast where !lossy.isEmpty, .ringForRoom where !lossy.isEmpty:
            let how = way == .multicast ? "in copies of their own to \(deaf.count) of the replicas" : "along a ring"
            return
                "batches go \(how), since multicast loses too many packets on the way to replica \(lossy.joined(separator: ", "))"
        case .unicast: return "batches go by unicast, as it is configured"
        case .ring: return "batches go along a ring, as it is configured"
        case .ringForRoom:
            return
                "batches go along a ring: multicast does not reach \(deaf.count) replicas, and the link has no room for a copy for each"
        case .multicast where deaf.isEmpty: return "batches go by multicast"
        case .multicast where deaf.count == ids.count - 1:
            return "batches go by unicast, since multicast does not reach the others"
        case .multicast:
            return
                "batches go by multicast, and in copies of their own to replica \(deaf.map(String.init).joined(separator: ", ")), which it does not reach"
        }
    }
}

/// Whether a replica gets its clients' commands executed, or why not.
public enum Readiness: UInt64, Sendable, CaseIterable {
    case ready = 0
    // As in ``Standstill``.
    case noQuorum = 1
    case diskFull = 2
    case needsSnapshot = 3
    case undecided = 4
    /// Commands that come next were lost.
    case damaged = 5
    /// It asks the others whether it has forgotten a vote.
    case recalling = 6
    case noSequencer = 7
    /// It executes what was decided while it was away.
    case behind = 8
    /// It reads its state from the disk. Only `trireme status` sees this.
    case starting = 9
    case ended = 10
    /// As in ``Standstill``.
    case diverged = 11
    /// Its thread has not reported lately. Whoever reads the report finds this.
    case hung = 12
    /// It serves, and its votes will count soon. Until then no other member may be stopped.
    case readmitting = 13
    /// A call into its state machine does not return.
    case stuck = 14
    /// As in ``Standstill``.
    case snapshotFails = 15
    /// Its directory is new, and it waits for all founders.
    case founding = 17
    /// Its directory is new, and it waits for a quorum that has the cluster's data.
    case joining = 18
    /// Its directory was copied, and it waits for every voter's answer.
    case copied = 19

    /// After so long without a report a replica is ``hung``.
    public static let hungNanoseconds: UInt64 = 2_000_000_000

    public init(_ standstill: Standstill) {
        self = standstill == .witness ? .ready : Readiness(rawValue: standstill.rawValue)!
    }

    /// Why it is not ready, after "not ready: ".
    public var sentence: Sentence {
        switch self {
        case .ready: "ready"
        case .noQuorum: Standstill.noQuorum.sentence
        case .diskFull: Standstill.diskFull.sentence
        case .needsSnapshot: Standstill.catchingUp.sentence
        case .undecided: Standstill.undecided.sentence
        case .diverged: Standstill.diverged.sentence
        case .damaged:
            "commands that come next in the order are lost, or too many members have lost their votes; its log says which, and how to go on"
        case .recalling: "it has just started, and asks the other members what it may have forgotten"
        case .noSequencer: "no member is the sequencer at present: one is being elected"
        case .behind: "it executes what was decided while it was away or slow"
        case .starting: "it is starting, and reads its state from the disk"
        case .ended: "it has ended"
        case .hung: "it has not reported for 2 s: its process is stopped or hangs"
        case .stuck: Standstill.stuck.sentence
        case .snapshotFails: Standstill.snapshotFails.sentence
        case .founding:
            "its directory is new, and a cluster begins only when all founders run with the same first state; its log says who does not"
        case .joining: "its directory is new, and it waits for a quorum that has the cluster's data"
        case .copied:
            "its directory was copied or moved, so it asks every voter whether the copy is old; its log says who is silent"
        case .readmitting: "it has lost its votes, and waits for the other members to readmit it"
        }
    }
}
