// Says why a member executes nothing, or none of its own commands. Pure.
import TriremeByzantineCore

struct StallWatch {
    static let lostDisks: String =
        "too many members have lost their disks: unless you can mount those again, write a backup with allowStale at each survivor, and found a new cluster from the newest by ByzantineBackup.isNewer"
    static let otherHistory: String =
        "the others have another history, from another founding with this clusterID: to join them, move this directory aside, and start with an empty one"
    static let droppedDatagrams: String =
        "drops the datagrams of others: compare clusterID, the public keys, the addresses, batchBytes, log and the service's types with theirs, and pass joinToken if only queries differ"
    private static let unheard: String =
        "the others do not get what it sends: check the firewalls and routes from this host to them"

    let limitMicroseconds: UInt64
    private let terms: ClusterTerms
    private var executedSlot: UInt64 = 0
    private var since: UInt64?
    /// The last time at which the others confirmed a batch of this member, or at which it heard no quorum.
    private var unconfirmedSince: UInt64 = 0
    /// Since when it hears a quorum, and has this oldest batch that the others lack, or none.
    private var unsent: (batch: LaneMark?, since: UInt64) = (nil, 0)

    /// - Parameter timeout: the configured one. The present one doubles again and again during a stall.
    init(_ terms: ClusterTerms, timeout: UInt64) {
        (self.terms, limitMicroseconds) = (terms, max(2_000_000, 2 * timeout))
    }

    /// What keeps a member from being ready, whether or not commands wait.
    ///
    /// - Parameters:
    ///   - absences: by member.
    ///   - dropsDatagrams: a silent member's datagrams keep coming, and do not decrypt.
    func obstacle(_ report: CoreReport, absences: [AbsenceWatch.Reason?], dropsDatagrams: Bool) -> String? {
        if absences.count(where: { $0 == .otherHistory }) > terms.faults { return Self.otherHistory }
        if zip(report.members, absences).count(where: { $0.isRecovering || $1 == .empty }) > terms.faults {
            return Self.lostDisks
        }
        if report.members.count(where: \.isHeard) < terms.quorum {
            return dropsDatagrams
                ? "it hears no quorum, and " + Self.droppedDatagrams
                : "it hears no quorum: check that the others run, and that their datagrams reach this host"
        }
        if report.members.count(where: { $0.isHeard && !$0.isRecovering }) < terms.quorum {
            return
                "too few members can vote while one recovers from a lost disk: start the silent ones on their own directories"
        }
        if report.members.count(where: { $0.hasOtherClock && $0.isHeard }) > terms.faults {
            return "its clock is more than a second from those of the others: correct the wrong clocks"
        }
        return nil
    }

    /// `nil` while the member gets on, or has nothing to do.
    mutating func reason(_ report: CoreReport, obstacle: String?) -> String? {
        let isBehind = report.members.count { $0.decidedSlot > report.executed.slot } > terms.faults
        let hasWork = report.hasUndecidedBatches || isBehind || report.decidedSlot > report.executed.slot
        if exchange(&executedSlot, with: report.executed.slot) != report.executed.slot || !hasWork { since = nil }
        if hasWork { since = since ?? report.now }
        if report.members.count(where: \.isHeard) < terms.quorum {
            (unconfirmedSince, unsent.since) = (report.now, report.now)
        }
        if unsent.batch != report.unsentBatch {
            if unsent.batch != nil { unconfirmedSince = report.now }
            unsent = (report.unsentBatch, report.now)
        }
        let isUnheard = getsNoAnswers(report) || unsent.batch != nil && report.now - unsent.since > limitMicroseconds
        guard let since, report.now - since > limitMicroseconds else { return isUnheard ? Self.unheard : nil }
        return obstacle ?? cause(report)
            ?? (isUnheard && !isBehind ? Self.unheard : Self.guess(report, isBehind: isBehind))
    }

    /// Whether the member hears a quorum that neither answers its pings in time nor confirms its batches.
    private func getsNoAnswers(_ report: CoreReport) -> Bool {
        min(report.roundTrip, report.now - unconfirmedSince) > limitMicroseconds
    }

    private func cause(_ report: CoreReport) -> String? {
        if report.isFetchingSnapshot {
            return getsNoAnswers(report)
                ? "it fetches a snapshot, and the others do not answer in time: check the links' speed, and the firewalls and routes from this host to them"
                : "it fetches a snapshot"
        }
        if report.members.count(where: \.hasOtherState) > terms.faults {
            return
                "no quorum has this member's state, so no snapshot becomes stable: make the service deterministic, and start all members with that program"
        }
        if report.members.count(where: \.hasOtherFounding) > terms.faults {
            return
                "other members were founded with another state: if a quorum of them runs, empty this directory and start with joins: true; "
                + "else give all one backup, a new clusterID and empty directories"
        }
        // A member that gets no answers can fetch nothing. So this cause comes before those that follow from it.
        if getsNoAnswers(report) { return Self.unheard }
        if report.decidedSlot > report.executed.slot {
            return "it waits for a snapshot to become stable and stored: check the members' disks"
        }
        return nil
    }

    private static func guess(_ report: CoreReport, isBehind: Bool) -> String {
        if isBehind { return "it is behind the others, and cannot catch up" }
        return report.members.firstIndex { $0.hasOtherClock && $0.isHeard }.map {
            "no quorum votes, and the clock of member \($0) is more than a second from this member's: correct the wrong one"
        } ?? "no quorum votes: check who is heard, and the members' clocks and disks"
    }
}
