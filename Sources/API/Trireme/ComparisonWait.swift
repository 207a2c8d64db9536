// A backup waits until the members have compared a state that is at least as new as its own.
import TriremeRuntime

/// A difference shows only at the next comparison. That may be far off, as with a slow digest or a dead voter, so the wait has an end.
struct ComparisonWait: Sendable {
    enum Outcome {
        /// Whether the states were equal is in the report.
        case compared
        case givenUp
    }
    static let warning: String =
        "the members have not compared this state within 2 s, so a difference may not have shown yet: keep your previous backup too"

    private let slot: UInt64
    private let end: ContinuousClock.Instant = .now + .seconds(2)

    /// Call it once the backup's snapshot is written.
    init(_ report: ReplicaReport) { slot = report.executedSlot }

    /// `nil` while the backup has to wait.
    func outcome(_ report: ReplicaReport) -> Outcome? {
        let own: ReplicaReport.Member = report.members[report.me]
        // A backup copies the newest snapshot, also one that was finished during this wait.
        let slot: UInt64 = max(slot, report.snapshotSlot)
        if report.ids.count == 1 || own.isOutvoted || report.isRefusing || own.stateWithoutEvents.lastEqualSlot >= slot
        {
            return .compared
        }
        return .now < end ? nil : .givenUp
    }
}
