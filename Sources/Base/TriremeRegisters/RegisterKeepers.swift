// Which hosts keep the registers (PROTOCOL §23). The directory decides it, and every request carries it. Pure.

/// A *sweep* writes each register again, at both the present and the next keepers. So it moves the registers, and leaves tombstones behind.
package struct RegisterKeepers: Sendable, Equatable {
    /// Random. After the loss of all its copies, a directory counts its versions from the start again, with another lineage.
    let lineage: UInt64
    /// The version of the directory that has decided this.
    package private(set) var epoch: UInt64 = 0
    /// Empty while one host gathers the registers: before their first use, and in a recovery.
    package private(set) var present: [Keeper] = []
    /// Empty unless a sweep or a gathering runs.
    package private(set) var next: [Keeper] = []
    /// That of the last finished sweep. Votes of earlier epochs are void, or a deleted value could return ◆.
    private(set) var oldestEpoch: UInt64 = 0
    /// No register that a sweep has dropped had a higher token ◆.
    package private(set) var absentToken: UInt64 = 0

    package init(lineage: UInt64 = 0) { self.lineage = lineage }

    package var isGathering: Bool { present.isEmpty }
    package var isFirstGathering: Bool { oldestEpoch == 0 }
    /// While a sweep runs, each round needs a majority of both groups ◆.
    package var quorum: KeeperQuorum { KeeperQuorum(majoritiesOf: next.isEmpty ? [present] : [present, next]) }

    /// It may replace a sweep that has not finished.
    package mutating func beginSweep(to keepers: [Keeper], epoch: UInt64) {
        precondition(epoch >= self.epoch && !keepers.isEmpty, "a sweep needs keepers, and no earlier epoch")
        (next, self.epoch) = (keepers, epoch)
    }
    /// No call is answered until that host has finished.
    package mutating func beginGathering(at host: Keeper, epoch: UInt64) {
        present = []
        beginSweep(to: [host], epoch: epoch)
    }
    /// Call it only while the epoch of that sweep or gathering is still in force ◆.
    package mutating func finish(highestToken: UInt64, epoch: UInt64) {
        precondition(epoch > self.epoch && !next.isEmpty, "only a running sweep can finish")
        (present, next, oldestEpoch, self.epoch) = (next, [], self.epoch, epoch)
        absentToken = max(absentToken, highestToken)
    }
}
