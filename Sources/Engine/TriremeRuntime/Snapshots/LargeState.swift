// What a large state changes about a replica's snapshots: they are rarer, and the members take turns (PROTOCOL §8). Pure.
import TriremeCore

package struct LargeState {
    /// A smaller snapshot is over before another member could have waited for it.
    package static let turnBytes: UInt64 = 16 << 20
    /// Long enough for a status to tell that a member has begun.
    private static let gapNanoseconds: UInt64 = 100_000_000

    private let settings: EngineSettings
    /// Since when a snapshot is due, and the others could do without this replica.
    private var freeSince: UInt64?

    package init(_ settings: EngineSettings) { self.settings = settings }

    /// How many times their first size the indexes of slots and batches may have. A snapshot is due when one is half full, and each batch
    /// takes a page of the log. So at least the state's bytes are logged between two snapshots.
    package func indexGrowth(stateBytes: UInt64) -> Int {
        var growth = 1
        while growth < Limits.indexGrowthMaximum,
            UInt64(growth * settings.batchIndexCapacity / 2 * Limits.pageBytes) < stateBytes
        {
            growth *= 2
        }
        return growth
    }

    /// Whether a snapshot that is due, and may still wait, begins now. Members that become due together go by their ids.
    ///
    /// - Parameters:
    ///   - heard: the other acceptors that run.
    ///   - writing: those that write a large snapshot.
    package mutating func isOwnTurn(
        now: UInt64, quorums: Quorums, heard: MemberSet, writing: MemberSet, roundTrip: UInt64
    ) -> Bool {
        guard quorums.seats.contains(settings.core.me), quorums.isClassic(heard) else { return true }
        guard quorums.isClassic(heard.subtracting(writing)) else {
            freeSince = nil
            return false
        }
        let since = freeSince ?? now
        freeSince = since
        let rank = heard.subtracting(writing).members.count { $0 < settings.core.me.index }
        return now - since >= UInt64(rank) * max(Self.gapNanoseconds, 2 * roundTrip)
    }
    package mutating func endWait() { freeSince = nil }
}
