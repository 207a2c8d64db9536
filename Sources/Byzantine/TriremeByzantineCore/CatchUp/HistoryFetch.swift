// Asks for a run of decided slots at a time, for a member that is further behind than statuses report.

/// Every member that is so far ahead tells the run's hashes, and one of them gives its blocks. So a run takes one round trip.
struct HistoryFetch {
    private struct Round {
        let donor: Int
        let first: UInt64
        let since: UInt64
        /// A round asks for blocks only if an honest member is far ahead. Otherwise it asks for hashes alone.
        let withBlocks: Bool
        /// The run's last slot, once the donor has told it.
        var lastSlot: UInt64 = .max
        var decidedBytes: Int = 0
        /// When the donor's last part came.
        var partAt: UInt64?
    }

    private let terms: ClusterTerms
    private var round: Round?
    /// When this member first asked for its next slot, or last got a part of a run.
    private var hope: (first: UInt64, since: UInt64)?
    /// The size of a request halves when a run is late, and doubles when one is quick. So a slow link is never asked for more than it carries.
    private var runBytes: Int
    private var donors: DonorRanking
    /// By member: how many more bytes it may send. What comes unasked is not even hashed.
    private var credits: [Int]

    init(_ terms: ClusterTerms) {
        (self.terms, runBytes) = (terms, terms.runBytes / 8)
        (donors, credits) = (DonorRanking(members: terms.members), Array(repeating: 0, count: terms.members))
    }

    func isPromising(_ timer: ViewTimer) -> Bool { hope.map { timer.now - $0.since < timer.timeout } ?? false }

    mutating func noteDecided(bytes: Int) { round?.decidedBytes += bytes }
    mutating func note(count: Int, from first: UInt64, of member: Int) {
        if member == round?.donor, first == round?.first, count > 0 { round?.lastSlot = first + UInt64(count - 1) }
    }
    /// Returns whether the member was asked for so much.
    ///
    /// - Parameter isVouched: an honest member has told the next slot's hash. Without that, no part of a run can help.
    mutating func take(bytes: Int, from member: Int, isVouched: Bool, now: UInt64) -> Bool {
        credits[member] = max(credits[member] - bytes, -1)
        if credits[member] >= 0, isVouched { hope?.since = now }
        if member == round?.donor { round?.partAt = now }
        return credits[member] >= 0
    }

    /// - Parameter sources: the members that have the slots; none while this member needs none.
    mutating func request(
        after slot: UInt64, from sources: [Int], _ reports: Reports, _ timer: ViewTimer,
        send: (Message, _ to: Int) -> Void
    ) {
        let withBlocks = sources.count > terms.faults
        if withBlocks, round?.withBlocks == false { round = nil }
        if let round {
            let (waited, isWhole) = (timer.now - round.since, slot >= round.lastSlot)
            // A small message may be lost. Hashes come first, so their lack does not mean a slow link.
            let lacksHashes =
                waited >= 2 * timer.retry && (round.lastSlot == .max || reports.block(at: slot + 1) == nil)
            let lacksPart = round.partAt.map { timer.now - $0 >= timer.silence } ?? (waited >= 2 * timer.silence)
            guard isWhole || lacksHashes || lacksPart || waited >= timer.timeout else { return }
            // What counts is the time for a byte, so a liar gains nothing by a short run.
            donors.noteAnswer(of: round.donor, after: waited * UInt64(terms.runBytes / (round.decidedBytes + 1) + 1))
            if !isWhole, !lacksHashes { runBytes = max(runBytes / 2, terms.runBytes / 32) }
            if isWhole, 2 * waited < timer.timeout { runBytes = min(2 * runBytes, terms.runBytes) }
            self.round = nil
        }
        donors.forget(now: timer.now, retry: timer.retry)
        guard let donor = donors.best(of: sources) else { return }
        if hope?.first != slot + 1 { hope = (slot + 1, timer.now) }
        (round, credits[donor]) = (
            Round(donor: donor, first: slot + 1, since: timer.now, withBlocks: withBlocks),
            2 * terms.runBytes + terms.blockBytes
        )
        for member in sources {
            send(
                .fetchHistory(
                    from: slot + 1, bytes: runBytes, withBlocks: member == donor && withBlocks),
                member)
        }
    }
}
