// How a member fares, for the service around it and for its operator.
import TriremeByzantineCore

/// What one member knows of itself and of the others. It is at most 40 ms old, unless the member's thread is held up.
public struct ByzantineStatus: Sendable, CustomStringConvertible {
    /// One member, as this one sees it. A liar may say anything of itself.
    public struct Member: Sendable {
        /// Its place in the configuration.
        public let id: Int
        /// Whether a status has come from it within the last second.
        public let isHeard: Bool
        /// Whether it says that it takes part in its view, with this member's founding state and nearly its clock, and is not behind.
        public let isVoting: Bool
        /// Whether it is heard, and has yet to catch up after its start, or lags by more than two seconds.
        public let isBehind: Bool
        /// The newest version of the service that it has told of; 0 if it was never heard.
        public let newestVersion: Int
        /// Of its batches that this member has executed since its start.
        public let executedBytes: UInt64
        /// Its commands among those that never reached the service, for example since they did not decode.
        /// A command that its own `submit` refuses is never ordered, and does not count.
        public let refusedCommands: UInt64
        /// The last slot that it says it has decided.
        public let decidedSlot: UInt64
        /// What it has signed that no honest member signs; `nil` without such a proof. Honest members pass proofs on, and store them.
        public let lie: String?
        /// Its messages that were malformed or had a false signature, since this member's start.
        public let invalidMessages: UInt64
        /// Datagrams on its link that did not decrypt or were replayed. Anybody on the network may have sent those.
        public internal(set) var droppedDatagrams: UInt64 = 0
        let hasOtherClock: Bool
        let isRecovering: Bool
        let hasBase: Bool
        /// `nil` while it is heard.
        var absence: AbsenceWatch.Reason?

        fileprivate var standing: String {
            if isVoting { return "votes" }
            if isRecovering { return "recovers from a lost disk" }
            if hasOtherClock { return "has another clock" }
            return isBehind ? "is behind" : hasBase ? "does not vote" : "waits for a leader"
        }
    }

    /// The member that tells this.
    public let id: Int
    /// Whether it hears a quorum of voting members, has a sound state, and is neither behind nor stalled.
    public internal(set) var isReady: Bool = false
    /// Why it has executed nothing for two seconds although commands wait, or none of its own commands, if that is so.
    public internal(set) var stall: String?
    /// Why it is not ready, also while no command waits.
    var obstacle: String?
    /// Why it has ended by itself, if it has.
    public internal(set) var failure: TriremeError?
    /// It rises by one with each change of the leader.
    public private(set) var view: UInt64 = 0
    /// The member that proposes in this view.
    public private(set) var leader: Int = 0
    /// It has lost its votes, or its directory is new and waits for the others. Meanwhile it casts no vote, and counts among the faulty members.
    public private(set) var isRecovering: Bool = false
    private var awaitsHistory: Bool = false
    /// The last slot that it knows to be decided.
    public private(set) var decidedSlot: UInt64 = 0
    /// The last slot that its service has executed.
    public private(set) var executedSlot: UInt64 = 0
    /// The slot of its newest snapshot that a quorum has signed. Its log begins there.
    public private(set) var stableSlot: UInt64 = 0
    /// The version of the service that is in force.
    public private(set) var version: Int = 1
    /// How long a batch may stay undecided now before it complains of the leader. It grows while no quorum answers.
    public private(set) var timeout: Duration = .zero
    /// Commands of all members, since its start.
    public private(set) var executedCommands: UInt64 = 0
    /// Snapshots that it has fetched from the others, since its start.
    public private(set) var fetchedSnapshots: UInt64 = 0
    /// How often its state has differed from the one that a quorum has signed, since its start.
    public private(set) var divergences: UInt64 = 0
    /// What a member that starts without its directory passes as `joinToken`. It is the same at all members that are ready, and no secret.
    public internal(set) var joinToken: String = ""
    /// All members, this one too.
    public internal(set) var members: [Member] = []

    /// The members that have provably lied.
    public var liars: [Int] { members.filter { $0.lie != nil }.map(\.id) }
    /// The members that lack a version of the service which this member has, and so keep it out of force.
    public var versionHolders: [Int] {
        guard members.indices.contains(id), members[id].newestVersion > version else { return [] }
        return members.filter { $0.newestVersion <= version && $0.lie == nil }.map(\.id)
    }

    init(id: Int) { self.id = id }
    init(_ poll: HistoryPoll, _ setup: MemberSetup) {
        (id, isRecovering, awaitsHistory) = (setup.settings.me, true, true)
        members = (0..<setup.terms.members).map { member in
            Member(
                id: member, isHeard: member == setup.settings.me || poll.hears(member), isVoting: false,
                isBehind: false, newestVersion: 0, executedBytes: 0, refusedCommands: 0, decidedSlot: 0, lie: nil,
                invalidMessages: 0, hasOtherClock: false, isRecovering: false, hasBase: false)
        }
    }
    init(_ report: CoreReport, _ setup: MemberSetup, tallies: [LaneTally], areBehind: [Bool]) {
        let id = setup.settings.me
        executedCommands = tallies.reduce(0) { $0 + $1.commands }
        (self.id, view, leader, isRecovering) = (id, report.view, report.leader, report.isRecovering)
        (decidedSlot, executedSlot, stableSlot) = (report.decidedSlot, report.executed.slot, report.stableSlot)
        (version, timeout) = (Int(report.executed.version), .microseconds(report.timeout))
        (fetchedSnapshots, divergences) = (report.fetchedSnapshots, report.divergences)
        members = report.members.enumerated().map { id, member in
            let isHeard = member.isHeard
            return Member(
                id: id, isHeard: isHeard,
                isVoting: isHeard && member.hasBase && !member.hasOtherFounding && !member.hasOtherClock
                    && !areBehind[id],
                isBehind: isHeard && areBehind[id],
                newestVersion: Int(
                    clamping: id == setup.settings.me ? setup.settings.versions.upperBound : member.newestVersion),
                executedBytes: tallies[id].bytes, refusedCommands: tallies[id].refusedCommands,
                decidedSlot: member.decidedSlot,
                lie: member.lie.map(Self.sentence), invalidMessages: member.invalidMessages,
                hasOtherClock: member.hasOtherClock, isRecovering: member.isRecovering, hasBase: member.hasBase)
        }
        isReady =
            members.count(where: \.isVoting) >= setup.terms.quorum && !areBehind[id] && report.isStateSound
            && !report.isFetchingSnapshot
    }

    private static func sentence(_ lie: Lie) -> String {
        let claim = lie.first.claim
        return claim.kind == .batch
            ? "it has signed two different batches as number \(claim.place) of generation \(claim.round)"
            : "it has prepared two different blocks for slot \(claim.place) in view \(claim.round)"
    }

    /// One line for this member, and one for each other.
    public var description: String {
        let isBehind =
            members.contains { $0.id == id && $0.isBehind } && members.contains { $0.decidedSlot > executedSlot }
        let reason = (stall ?? obstacle ?? (isBehind ? "it catches up" : nil)).map { " (\($0))" } ?? ""
        let standing =
            failure.map { "has ended (\($0))" }
            ?? (isRecovering && !awaitsHistory
                ? "recovers, and counts as faulty" + reason
                : isReady ? "is ready" : "is not ready" + reason)
        guard !awaitsHistory else { return "member \(id) \(standing)" }
        let head =
            "member \(id) \(standing): view \(view), leader \(leader), decided \(decidedSlot), executed \(executedSlot), stable \(stableSlot)"
        let others = members.filter { $0.id != id }.map { member in
            "member \(member.id) "
                + (member.absence?.rawValue ?? "\(member.standing), decided \(member.decidedSlot)")
                + ", \(member.executedBytes) bytes executed"
                + (member.refusedCommands > 0 ? ", \(member.refusedCommands) commands refused" : "")
                + (versionHolders.contains(member.id) ? ", holds version \(version + 1) back" : "")
                + (member.invalidMessages > 0 ? ", \(member.invalidMessages) invalid messages" : "")
                + (member.lie.map { "; it has provably lied: \($0)" } ?? "")
        }
        return ([head] + others).joined(separator: "\n")
    }

    /// The same in the text format that Prometheus scrapes.
    public var metrics: String {
        func family(_ name: String, _ help: String, _ samples: [MetricFamily.Sample]) -> MetricFamily {
            MetricFamily(
                name: "trireme_byzantine_" + name, help: help, kind: name.hasSuffix("_total") ? .counter : .gauge,
                samples: samples)
        }
        func own(_ value: UInt64) -> [MetricFamily.Sample] { [MetricFamily.Sample(value: Double(value))] }
        func each(_ value: (Member) -> UInt64) -> [MetricFamily.Sample] {
            members.map {
                MetricFamily.Sample(labels: [MetricFamily.Label("member", "\($0.id)")], value: Double(value($0)))
            }
        }
        return MetricFamily.text([
            family("ready", "1 while this member hears a quorum and has a sound state.", own(isReady ? 1 : 0)),
            family("recovering", "1 while this member has lost its votes, or has none yet.", own(isRecovering ? 1 : 0)),
            family("view", "The view, which rises with each change of the leader.", own(view)),
            family("decided_slot", "The last slot that is decided here.", own(decidedSlot)),
            family("executed_slot", "The last slot that is executed here.", own(executedSlot)),
            family("stable_slot", "The slot of the newest snapshot that a quorum has signed.", own(stableSlot)),
            family("executed_commands_total", "Commands of all members.", own(executedCommands)),
            family("fetched_snapshots_total", "Snapshots that were fetched from other members.", own(fetchedSnapshots)),
            family(
                "divergences_total", "Times that this member's state has differed from a quorum's.", own(divergences)),
            family("member_heard", "1 while the member's statuses arrive.", each { $0.isHeard ? 1 : 0 }),
            family("member_behind", "1 while the member is heard, and has to catch up.", each { $0.isBehind ? 1 : 0 }),
            family(
                "member_version", "The newest version of the service that the member has.",
                each { UInt64($0.newestVersion) }),
            family("member_executed_bytes_total", "Bytes of the member's executed batches.", each(\.executedBytes)),
            family(
                "member_refused_commands_total", "The member's ordered commands that never reached the service.",
                each(\.refusedCommands)),
            family("member_lied", "1 once the member has provably lied.", each { $0.lie == nil ? 0 : 1 }),
            family(
                "invalid_messages_total", "The member's messages that were malformed or falsely signed.",
                each(\.invalidMessages)),
            family(
                "dropped_datagrams_total", "Datagrams on the member's link that did not decrypt or were replayed.",
                each(\.droppedDatagrams)),
        ])
    }
}
