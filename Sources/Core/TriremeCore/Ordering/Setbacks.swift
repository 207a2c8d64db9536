// What has lately stopped the order, so that it is not tried again at once (PROTOCOL §4, faulty links). Pure: time is a value, in nanoseconds.

/// What a member that is heard has failed to do.
public enum MemberFault: UInt64, Sendable {
    case none = 0
    case unsentBatches = 1
    case failedTerm = 2
    /// Only short datagrams pass. The transport finds this, not the core.
    case narrowPath = 3
    case fullLog = 4
}

/// Nothing here bears on safety.
struct Setbacks {
    /// A time in which something is avoided. It doubles, up to 64 times, while the setback repeats.
    private struct Pause {
        private(set) var until: UInt64 = 0
        private var length: UInt64 = 0

        mutating func begin(least: UInt64, now: UInt64) {
            if now >= until { length = now < until + length ? min(2 * length, 64 * least) : least }
            until = now + length
        }
    }

    private let leastPause: UInt64
    private var terms: InlineArray<16, Pause> = InlineArray(repeating: Pause())
    private var otherRounds: Pause = Pause()
    /// The last ballot that has failed, and the last one whose phase 1 this incarnation has seen.
    private(set) var failed: Ballot?
    var prepared: Ballot?
    /// The last own ballot that names nobody, because of a setback or for lack of members.
    var unannounced: Ballot?

    init(_ timing: Timing) { leastPause = 10 * timing.stuckNanoseconds }

    /// A ballot has decided nothing, although its owner is heard.
    ///
    /// - Parameter isOwnersFault: false where another member may be the cause.
    mutating func noteFailure(of ballot: Ballot, isOwnersFault: Bool, now: UInt64) {
        guard exchange(&failed, with: ballot) != ballot else { return }
        otherRounds.begin(least: leastPause, now: now)
        if isOwnersFault { terms[ballot.owner.index].begin(least: leastPause, now: now) }
    }

    /// Whether rounds stay classic. Fast and rotating rounds depend on the links of particular members.
    func keepsClassic(now: UInt64) -> Bool { now < otherRounds.until }
    func hasFailedTerm(_ member: ReplicaID, now: UInt64) -> Bool { now < terms[member.index].until }
}
