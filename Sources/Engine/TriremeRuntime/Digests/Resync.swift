// This replica takes another member's state in the place of its own (PROTOCOL §5, comparing states).
import TriremeCore

public struct Resync {
    /// How the resyncs of this incarnation have ended.
    public struct Counts: Equatable, Sendable {
        public var done: UInt64 = 0
        public var givenUp: UInt64 = 0
        public init() {}
    }
    /// Execution waits meanwhile, so it is given up when no donor has been at hand for so long.
    private static let timeoutNanoseconds: UInt64 = 5_000_000_000
    /// The same when nothing of a snapshot comes. A donor has to write one first, at 8 MB/s or more.
    private static let stallNanoseconds: UInt64 = 300_000_000_000
    private static let nanosecondsPerByte: UInt64 = 125

    /// Members whose snapshots will do; `nil` while none is wanted.
    private(set) var donors: MemberSet?
    private var hadDonorAt: UInt64 = 0
    private var progress: (bytes: UInt64, at: UInt64) = (0, 0)
    private var longestStall: UInt64 = 0
    private(set) var counts = Counts()

    /// - Parameter stateBytes: of this replica's last snapshot.
    mutating func begin(donors: MemberSet, stateBytes: UInt64, now: UInt64, core: inout ReplicaCore) {
        self.donors = donors
        (hadDonorAt, progress) = (now, (0, now))
        longestStall = Self.stallNanoseconds + stateBytes * Self.nanosecondsPerByte
        core.note(.rejectsState(true))
    }

    /// The replica has just replaced its state by itself, so the operator's resync has nothing left to do.
    mutating func countAsDone() { counts.done += 1 }

    /// Returns a line for the log when it ends.
    ///
    /// - Parameter fetched: bytes of a snapshot that are here; `nil` while a whole one is being installed.
    mutating func turn(
        now: UInt64, fetched: UInt64?, comparison: borrowing StateComparison, core: inout ReplicaCore
    ) -> Sentence? {
        guard let donors, let fetched else { return nil }
        guard core.snapshot.isRejected else {
            self.donors = nil
            counts.done += 1
            return "state: resync has replaced this replica's state by another member's of slot \(core.snapshot.slot)"
        }
        for member in core.membership.all
        where donors.contains(member) && !comparison.isOutvoted(member.index) {
            hadDonorAt = max(hadDonorAt, core.heardAt(member))
        }
        if fetched != progress.bytes { progress = (fetched, now) }
        guard now - hadDonorAt > Self.timeoutNanoseconds || now - progress.at > longestStall else { return nil }
        self.donors = nil
        counts.givenUp += 1
        core.note(.rejectsState(false))
        return "state: \(Self.failure)"
    }

    public static let failure =
        "resync was given up, and this replica keeps its state: no member that is not outvoted was heard for 5 s, or none gave a snapshot; "
        + "look at the members' logs and disks, and ask again"
}
