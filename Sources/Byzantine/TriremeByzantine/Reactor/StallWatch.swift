// Says why a member that hears the others still executes nothing. Pure.
import TriremeByzantineCore

struct StallWatch {
    let limitMicroseconds: UInt64
    private let faults: Int
    private var executedSlot: UInt64 = 0
    private var since: UInt64?

    /// - Parameter timeout: the configured one. The present one doubles again and again during a stall.
    init(faults: Int, timeout: UInt64) { (self.faults, limitMicroseconds) = (faults, max(2_000_000, 2 * timeout)) }

    /// `nil` while the member gets on, or has nothing to do.
    mutating func reason(_ report: CoreReport) -> String? {
        let isBehind = report.members.count { $0.decidedSlot > report.executed.slot } > faults
        let hasWork = report.hasUndecidedBatches || isBehind || report.decidedSlot > report.executed.slot
        if exchange(&executedSlot, with: report.executed.slot) != report.executed.slot || !hasWork { since = nil }
        guard hasWork else { return nil }
        since = since ?? report.now
        guard report.now - (since ?? 0) > limitMicroseconds else { return nil }
        if report.members.count(where: \.isRecovering) > faults {
            return
                "too many members have lost their disks: write a backup with allowStale at each survivor, and found a new cluster from the newest by ByzantineBackup.isNewer"
        }
        if report.isFetchingSnapshot { return "it fetches a snapshot" }
        if report.members.count(where: \.hasOtherState) > faults {
            return
                "no quorum has this member's state, so no snapshot becomes stable: make the service deterministic, and start all members with that program"
        }
        if report.members.count(where: \.hasOtherFounding) > faults {
            return
                "other members were founded with another state: if a quorum of them runs, empty this directory and start with joins: true; "
                + "else give all one backup, a new clusterID and empty directories"
        }
        if report.decidedSlot > report.executed.slot {
            return "it waits for a snapshot to become stable and stored: check the members' disks"
        }
        if !isBehind, let member = report.members.firstIndex(where: { $0.hasOtherClock && $0.isHeard }) {
            return
                "no quorum votes, and the clock of member \(member) is more than a second from this member's: correct the wrong one"
        }
        return isBehind
            ? "it is behind the others, and cannot catch up"
            : "no quorum votes: check who is heard, and the members' clocks and disks"
    }
}
