// Publishes a member's status, and logs what an operator has to know of its changes. The reactor's thread.
import CTrireme
import TriremeByzantineCore
import TriremeCore

struct StatusReporter {
    private static let everyNanoseconds: UInt64 = 20_000_000
    /// A liar can cause some lines again and again. Each of those comes at most so often.
    private static let repeatNanoseconds: UInt64 = 60_000_000_000
    /// A series of dropped datagrams is long after this time, and a pause of this time ends it.
    private static let seriesNanoseconds: UInt64 = 3_000_000_000

    private let shared: MemberShare
    private var last: ByzantineStatus
    private var stalls: StallWatch
    /// By member.
    private var lags: [LagWatch]
    private var absences: [AbsenceWatch]
    private var dropCounts: [UInt64]
    /// For each member that is not heard, when its link dropped the first and the last datagram of a series.
    private var drops: [Int: (first: UInt64, last: UInt64)] = [:]
    private var hasWarnedOfStall: Bool = false
    /// Since when each trouble has lasted, by the core's clock. Those of a start or an upgrade pass by themselves.
    private var troubles: [String: UInt64] = [:]
    /// Why the member has no history yet, and since when.
    private var wait: (obstacle: String, since: UInt64) = ("", 0)
    private var loggedView: UInt64 = 0
    private var untimelySlot: UInt64 = 0
    private var dueAt: UInt64 = 0
    private var quietUntil: [String: UInt64] = [:]
    private var now: UInt64 = 0
    /// Under the terms of the directory, once that is read.
    var joinToken: String = ""

    init(_ shared: MemberShare) {
        (self.shared, last) = (shared, ByzantineStatus(id: shared.setup.settings.me))
        stalls = StallWatch(shared.setup.terms, timeout: shared.setup.settings.timeout)
        lags = Array(
            repeating: LagWatch(limitMicroseconds: stalls.limitMicroseconds), count: shared.setup.terms.members)
        absences = Array(repeating: AbsenceWatch(), count: shared.setup.terms.members)
        dropCounts = Array(repeating: 0, count: shared.setup.terms.members)
    }

    private var dropsDatagrams: Bool { drops.values.contains { $0.last - $0.first > Self.seriesNanoseconds } }

    mutating func note(_ message: FoundingMessage, from member: Int, now: UInt64) {
        absences[member].note(message, now: now)
    }

    /// For a member that has no core yet. Members that start together log nothing.
    mutating func report(_ poll: HistoryPoll, _ links: [PeerLink]) -> ByzantineStatus {
        now = trm_monotonic_nanoseconds()
        var status: ByzantineStatus = ByzantineStatus(poll, shared.setup)
        for link in links { status.members[link.peer].droppedDatagrams = link.droppedDatagrams }
        for member in status.members { watchDrops(of: member) }
        let obstacle: String = poll.obstacle(dropsDatagrams: dropsDatagrams)
        (status.obstacle, status.joinToken) = (obstacle, joinToken)
        shared.publish(status, now: now)
        if obstacle != wait.obstacle { wait = (obstacle, now) }
        if (now - wait.since) / 1_000 > stalls.limitMicroseconds {
            warnRarely(obstacle, "this member is not ready, since \(obstacle)")
        }
        return status
    }

    /// Returns the status if a new one was due.
    @discardableResult mutating func report(
        _ core: @autoclosure () -> CoreReport, _ runner: any ServiceRunner, _ links: [PeerLink], atOnce: Bool = false
    ) -> ByzantineStatus? {
        now = trm_monotonic_nanoseconds()
        guard atOnce || now >= dueAt else { return nil }
        dueAt = now + Self.everyNanoseconds
        let report = core()
        watchLags(report)
        var status = ByzantineStatus(report, shared.setup, tallies: runner.tallies, areBehind: lags.map(\.isBehind))
        for link in links {
            status.members[link.peer].droppedDatagrams = link.droppedDatagrams
            status.members[link.peer].absence = absences[link.peer].reason(
                isHeard: report.members[link.peer].isHeard, otherHistoryAt: link.otherHistoryAt, now: now)
        }
        status.obstacle = stalls.obstacle(
            report, absences: status.members.map(\.absence), dropsDatagrams: dropsDatagrams)
        (status.stall, status.joinToken) = (stalls.reason(report, obstacle: status.obstacle), joinToken)
        status.isReady = status.isReady && status.stall == nil
        shared.publish(status, now: now)
        logChanges(to: status)
        let formerTroubles = exchange(&troubles, with: [:])
        func lasts(_ trouble: String) -> Bool {
            troubles[trouble] = formerTroubles[trouble] ?? report.now
            return report.now - (troubles[trouble] ?? report.now) > stalls.limitMicroseconds
        }
        if let stall = status.stall ?? status.obstacle.flatMap({ !status.isReady && lasts($0) ? $0 : nil }) {
            if warnRarely(stall, "this member is not ready, since \(stall)") { hasWarnedOfStall = true }
        } else if status.isReady, exchange(&hasWarnedOfStall, with: false) {
            shared.log(.notice, "this member is ready again")
        }
        for (id, member) in report.members.enumerated() where member.hasOtherFounding {
            warnRarely(
                "founding \(id)",
                "member \(id) says that it was founded with another state or backup than this member: only the state of a quorum counts; a member that stays out says in its status what to do"
            )
        }
        if report.executed.time > trm_realtime_nanoseconds() / 1_000 + 2 * ClusterTerms.clockTolerance {
            warnRarely(
                "ahead",
                "the agreed time is ahead of this member's clock, and never goes back: check the clocks; if they are right, timers wait until they have caught up"
            )
        }
        if exchange(&untimelySlot, with: report.untimelySlot) != report.untimelySlot {
            warnRarely(
                "time",
                "the time of member \(status.leader)'s proposal is more than a second from this member's clock, so this member does not vote for it: check both clocks"
            )
        }
        if status.members.count(where: { $0.newestVersion > status.version }) >= shared.setup.terms.quorum {
            for id in status.versionHolders where lasts("version \(id)") {
                warnRarely(
                    "version \(id)",
                    "member \(id) holds version \(status.version + 1) of the service back, which a quorum has: start it with that version; only if it never will, found a new cluster without it"
                )
            }
        }
        last = status
        return status
    }

    private mutating func watchLags(_ report: CoreReport) {
        let (terms, heard) = (shared.setup.terms, report.members.filter(\.isHeard))
        // An honest member has decided that.
        let vouched = heard.map(\.decidedSlot).sorted(by: >).dropFirst(terms.faults).first ?? 0
        for (id, member) in report.members.enumerated() {
            let own = heard.count >= terms.quorum ? report.executed.slot : nil
            let slot = id == last.id ? own : member.isHeard ? member.decidedSlot : nil
            lags[id].note(slot: slot, decidedSlot: max(vouched, report.decidedSlot), now: report.now)
        }
    }

    private mutating func logChanges(to status: ByzantineStatus) {
        // Without a quorum, each timeout brings another view.
        if status.obstacle == nil, exchange(&loggedView, with: status.view) != status.view {
            shared.log(.notice, "member \(status.leader) leads view \(status.view)")
        }
        if status.isRecovering != last.isRecovering {
            shared.log(
                status.isRecovering ? .warning : .notice,
                status.isRecovering
                    ? "this member has lost its data directory or a part of it, or runs on an old copy: it casts no votes, and counts as faulty, until a quorum of the others has decided a few dozen slots"
                    : "this member has recovered, and votes again")
        }
        if status.fetchedSnapshots > last.fetchedSnapshots {
            shared.log(.notice, "this member has fetched and verified a snapshot")
        }
        if status.divergences > last.divergences {
            shared.log(
                .critical,
                "this member's state differs from the one that a quorum has signed, so it takes that one: check that the service is deterministic, and that all members run the same program"
            )
        }
        for member in status.members {
            let former = last.members.indices.contains(member.id) ? last.members[member.id] : nil
            if let lie = member.lie, former?.lie == nil {
                shared.log(
                    .critical,
                    "member \(member.id) has provably lied: \(lie); found a new cluster without it, from a backup")
            }
            if member.invalidMessages > former?.invalidMessages ?? 0 {
                warnRarely(
                    "invalid \(member.id)",
                    "member \(member.id) sends invalid messages (\(member.invalidMessages) so far), which are dropped")
            }
            watchDrops(of: member)
            if member.absence == .otherHistory {
                warnRarely(
                    "history \(member.id)",
                    "member \(member.id) has another history, from another founding with this clusterID: both keep their data, and drop each other's datagrams; start the one that is out of date with an empty directory"
                )
            } else if former?.isHeard == true, !member.isHeard {
                warnRarely("silent \(member.id)", "member \(member.id) is silent")
            }
        }
    }

    /// Some datagrams are dropped whenever a member starts, so only a long series counts.
    private mutating func watchDrops(of member: ByzantineStatus.Member) {
        let formerCount: UInt64 = exchange(&dropCounts[member.id], with: member.droppedDatagrams)
        let isExplained: Bool = member.isHeard || member.absence == .empty || member.absence == .otherHistory
        if isExplained || now - (drops[member.id]?.last ?? now) > Self.seriesNanoseconds { drops[member.id] = nil }
        guard !isExplained, member.droppedDatagrams > formerCount else { return }
        let first: UInt64 = drops[member.id]?.first ?? now
        drops[member.id] = (first, now)
        guard now - first > Self.seriesNanoseconds else { return }
        warnRarely(
            "dropped \(member.id)",
            "member \(member.id) is not heard, and datagrams on its link are dropped: compare clusterID, the public keys, the addresses, batchBytes, log and the service's types with its own; if only queries, replies or names of types have changed, start the new member with the joinToken of a member that is ready"
        )
    }

    /// Returns whether it has logged the line.
    @discardableResult private mutating func warnRarely(_ subject: String, _ line: String) -> Bool {
        guard now >= quietUntil[subject] ?? 0 else { return false }
        quietUntil[subject] = now + Self.repeatNanoseconds
        shared.log(.warning, line)
        return true
    }
}
