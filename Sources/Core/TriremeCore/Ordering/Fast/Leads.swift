// How far ahead an origin sets the due times of its batches, so that all acceptors hold them by then (PROTOCOL §7).

/// Measures the others' batches, and takes their reports of its own. Times are microseconds of the ``AgreedClock``.
package struct Leads {
    /// The longest transits of one lane: in the present run of batches, and in the three before it.
    private struct Runs {
        var longest: UInt32 = 0
        var count: UInt32 = 0
        var ended: (UInt32, UInt32, UInt32) = (0, 0, 0)

        mutating func end() {
            guard count > 0 else { return }
            ended = ended.0 == 0 ? (longest, longest, longest) : (longest, ended.0, ended.1)
            (longest, count) = (0, 0)
        }
        /// One pause of a machine must not delay all later batches.
        var median: UInt32 { max(min(ended.0, ended.1), min(max(ended.0, ended.1), ended.2)) }
    }
    /// With 32, `make bench-sites` has half as many collisions at 20,000 commands/s, and a median that is 0.5 ms higher.
    private static var runLength: UInt32 { 8 }

    private var runs: InlineArray<16, Runs> = InlineArray(repeating: Runs())
    private var hasNews: Bool = false
    /// What each member has reported of the own lane.
    private var reported: InlineArray<16, UInt32> = InlineArray(repeating: 0)
    package private(set) var lead: UInt64 = 0
    /// Due times are multiples of it, so that batches share slots.
    package private(set) var tick: UInt64 = 1
    private var lastDue: UInt64 = 0

    package init() {}

    // MARK: As an acceptor

    package mutating func noteArrival(_ batch: BatchDescriptor, now: UInt64) {
        guard let transit = batch.due.transit(arrivingAt: now) else { return }
        let lane = batch.lane.index
        runs[lane].longest = max(runs[lane].longest, UInt32(transit) + 1)
        runs[lane].count += 1
        if runs[lane].count == Self.runLength { runs[lane].end() }
        hasNews = true
    }
    /// `nil` if no batch has come since the last one.
    package mutating func takeReport() -> Transits? {
        guard exchange(&hasNews, with: false) else { return nil }
        var report = Transits()
        for lane in 0..<Limits.members {
            runs[lane].end()
            report.microseconds[lane] = runs[lane].median
        }
        return report
    }

    // MARK: As an origin

    package mutating func take(_ report: Transits, from member: ReplicaID, ownLane: ReplicaID) {
        reported[member.index] = report.microseconds[ownLane.index]
    }

    /// - Parameters:
    ///   - acceptors: those that a due time waits for.
    ///   - hasSpareVote: otherwise each late batch is a collision, which is worth a longer lead.
    package mutating func review(acceptors: MemberSet, hasSpareVote: Bool, _ timeouts: borrowing Timeouts) {
        lead = 0
        for member in acceptors {
            let report = UInt64(reported[member.index])
            lead = max(lead, report > 0 ? report : timeouts.roundTrip(to: member) / 2_000)
        }
        lead = min(lead, BatchDue.tolerance / 2)
        // Under load the transit tells more than the shortest round trip does.
        let decision = max(timeouts.quorumRoundTrip / 1_000, lead) + 2 * timeouts.disk / 1_000
        let least = min(max(decision / 16, 1), BatchDue.tolerance / 4)
        tick = 1 << (64 - (least - 1).leadingZeroBitCount)
        if !hasSpareVote { lead += tick / 2 }
    }

    /// For a batch that is sealed now.
    package func due(now: UInt64) -> BatchDue {
        let time = (now &+ lead &+ tick - 1) & ~(tick - 1)
        return BatchDue(time: lastDue > now &+ BatchDue.tolerance ? time : max(time, lastDue), sealedAt: now)
    }
    package mutating func noteSealed(_ due: BatchDue, now: UInt64) { lastDue = due.time(near: now) ?? 0 }
}
