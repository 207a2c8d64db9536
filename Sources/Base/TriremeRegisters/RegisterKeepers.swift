// Which hosts keep the registers (PROTOCOL §23). The directory decides it, and every request carries it. Pure.

/// A *sweep* writes each register again, at both the present and the next keepers. So it moves the registers, and leaves tombstones behind.
package struct RegisterKeepers: Sendable, Equatable {
    /// A gathering skips so many epochs, which a lost directory may have used.
    private static let skippedEpochs: UInt64 = 1 << 20

    /// Only release 0.7.0 reads it. Files and messages keep its place, and its value passes through unchanged.
    private var lineage: UInt64 = 0
    /// It rises with each change of this value.
    package private(set) var epoch: UInt64 = 0
    /// Empty while one host gathers the registers: before their first use, and in a recovery.
    package private(set) var present: [Keeper] = []
    /// Empty unless a sweep or a gathering runs.
    package private(set) var next: [Keeper] = []
    /// That of the last finished sweep. Votes of earlier epochs are void, or a deleted value could return ◆.
    private(set) var oldestEpoch: UInt64 = 0
    /// No register that a sweep has dropped had a higher token ◆.
    package private(set) var absentToken: UInt64 = 0

    package init() {}

    /// For a new directory whose hosts have the registers of a lost one. Nobody gathers them until the operator asks for it.
    package static var awaitingRecovery: Self {
        var keepers = Self()
        (keepers.epoch, keepers.oldestEpoch) = (1, 1)
        return keepers
    }

    package var isGathering: Bool { present.isEmpty }
    package var isFirstGathering: Bool { oldestEpoch == 0 }
    /// Whether the registers may be on this host alone. Until a recovery has gathered them, that is so of every host.
    package func needs(host: Int) -> Bool { isGathering && !isFirstGathering || quorum.hosts.contains(host) }
    /// While a sweep runs, each round needs a majority of both groups ◆.
    package var quorum: KeeperQuorum { KeeperQuorum(majoritiesOf: next.isEmpty ? [present] : [present, next]) }

    /// It may replace a sweep that has not finished.
    package mutating func beginSweep(to keepers: [Keeper]) {
        precondition(!keepers.isEmpty, "a sweep needs keepers")
        (next, epoch) = (keepers, epoch + 1)
    }
    /// No call is answered until that host has finished.
    ///
    /// - Parameter floor: the wall clock in microseconds, or a higher epoch that a host has.
    package mutating func beginGathering(at host: Keeper, above floor: UInt64) {
        // Two hosts that recover from the same directory get different epochs, whatever their clocks say.
        (present, next, epoch) = ([], [host], max(epoch, floor) + Self.skippedEpochs + UInt64(host.host) << 8)
    }
    /// Call it only while the epoch of that sweep or gathering is still in force ◆.
    package mutating func finish(highestToken: UInt64) {
        precondition(!next.isEmpty, "only a running sweep can finish")
        (present, next, oldestEpoch, epoch) = (next, [], epoch, epoch + 1)
        absentToken = max(absentToken, highestToken)
    }
    /// A recovery may go on from a directory that has missed sweeps. What those have voided stays void ◆.
    func keepingSweeps(of former: Self) -> Self {
        var kept = self
        kept.oldestEpoch = max(oldestEpoch, former.oldestEpoch)
        kept.absentToken = max(absentToken, former.absentToken)
        return kept
    }
}
