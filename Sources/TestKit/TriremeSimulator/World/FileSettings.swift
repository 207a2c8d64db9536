// What a cluster's file may change from one start to the next, at one replica or at all.
import TriremeCore

/// The settings of one life of one replica.
package struct FileSettings: Equatable, Sendable {
    package var batchBytes: Int
    package var windowBatches: Int
    package var retainedBatches: Int
    package var ordering: Ordering
    package var announced: Int
    package var catchUpPercent: Int
    static let largestBatchBytes = 32_768
}

extension Scenario {
    /// What a replica's file says at its n-th start. Half of the starts find it changed.
    func fileSettings(_ replica: ReplicaID, incarnation: Int) -> FileSettings {
        var settings = FileSettings(
            batchBytes: batchBytes, windowBatches: windowBatches, retainedBatches: retainedBatches,
            ordering: orderings.isEmpty ? .classic : orderings[replica.index],
            announced: announced.isEmpty ? 0 : announced[replica.index], catchUpPercent: 10)
        guard circumstance == .changingSettings else { return settings }
        var random = CoreRandom(
            seed: seed &* 0x9E37_79B9 &+ UInt64(replica.index) << 32 &+ UInt64(incarnation / 2))
        settings.batchBytes = random.pick([4_096, 8_192, 16_384, FileSettings.largestBatchBytes])
        settings.windowBatches = random.pick([1, 2, 4, 4])
        if !isVolatile { settings.retainedBatches = random.pick([0, 6, 24]) }
        settings.ordering = random.pick([settings.ordering, .classic, .fast, .adaptive])
        if quorums.mayAnnounce { settings.announced = random.pick([0, settings.announced, quorums.classic]) }
        settings.catchUpPercent = random.pick([1, 10, 100])
        return settings
    }
    /// The largest batch that any life may send.
    var largestBatchBytes: Int {
        circumstance == .changingSettings ? max(batchBytes, FileSettings.largestBatchBytes) : batchBytes
    }
}
