// Says why a member that hears the others still executes nothing. Pure.
import TriremeByzantineCore

struct StallWatch {
    private static let limitMicroseconds: UInt64 = 2_000_000

    private let faults: Int
    private var executedSlot: UInt64 = 0
    private var since: UInt64?

    init(faults: Int) { self.faults = faults }

    /// `nil` while the member gets on, or has nothing to do.
    mutating func reason(_ report: CoreReport) -> String? {
        let isBehind = report.members.count { $0.decidedSlot > report.executed.slot } > faults
        let hasWork = report.hasUndecidedBatches || isBehind || report.decidedSlot > report.executed.slot
        if exchange(&executedSlot, with: report.executed.slot) != report.executed.slot || !hasWork { since = nil }
        guard hasWork else { return nil }
        since = since ?? report.now
        guard report.now - (since ?? 0) > max(Self.limitMicroseconds, 2 * report.timeout) else { return nil }
        if report.isFetchingSnapshot { return "it fetches a snapshot" }
        if report.members.count(where: \.hasOtherState) > faults {
            return
                "no quorum has this member's state, so no snapshot becomes stable: make the service deterministic, and start all members with that program"
        }
        if report.members.count(where: \.hasOtherFounding) > faults {
            return "other members were founded with another state: give all the same backup, in empty directories"
        }
        if report.decidedSlot > report.executed.slot {
            return "it waits for a snapshot to become stable and stored: check the members' disks"
        }
        return isBehind
            ? "it is behind the others, and cannot catch up"
            : "no quorum votes: check who is heard, and the members' clocks and disks"
    }
}
