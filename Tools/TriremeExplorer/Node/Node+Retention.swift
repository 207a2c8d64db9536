// A log that lets go of its oldest records, as the engine's `LogRetention` does (PROTOCOL §8). A segment may end after any record.
import TriremeCore

/// Places in a node's log. They are not part of a saved state, since only written paths release anything.
struct Retention {
    /// A start reads from here on. The checks still see the earlier records, which bind as before.
    var first: Int = 0
    /// The records before this one may go once the whole log is durable.
    var boundary: Int = 0
}

extension Node {
    /// Whether places in the log stay valid.
    var mayShortenLog: Bool { bounds.isLate && keepsOrder }

    /// Call it before the core hears of an installed snapshot. The last record stays, as in the engine.
    func markCoveredRecords() {
        let places: Range<Int> = (retention.first..<log.count).dropLast()
        retention.boundary = places.first { isUncoveredBatch($0) || uncoveredSlot($0) != nil } ?? places.upperBound
    }

    /// Appends again what is needed of the records before the first batch that the snapshot does not cover.
    func carryForward() {
        awaitDisk()
        let end: Int = (retention.first..<log.count).first(where: isUncoveredBatch) ?? log.count
        for slot: UInt64 in Set((retention.first..<end).compactMap(uncoveredSlot)).sorted() {
            step(.carry(slot: slot))
            carryOut()
        }
        step(.carryPromise)
        carryOut()
        core.note(.releasedSlots(below: snapshotSlot + 1))
        retention.boundary = end
    }

    func releaseRecords() {
        awaitDisk()
        retention.first = retention.boundary
    }

    /// The engine waits likewise. A path cannot count these records, since a mutant may append fewer.
    private func awaitDisk() {
        while durable < log.count { advance() }
    }

    private func isUncoveredBatch(_ place: Int) -> Bool {
        guard case .batch(let batch) = record(place) else { return false }
        let covered: Position = snapshotCut[batch.lane.index]
        return (covered.generation, covered.sequence) < (batch.generation, batch.sequence)
    }

    private func uncoveredSlot(_ place: Int) -> UInt64? {
        switch record(place) {
        case .item(.vote(let slot, _, _, _)), .item(.closed(let slot, _)), .item(.decidedEntry(let slot, _)):
            slot > snapshotSlot ? slot : nil
        default: nil
        }
    }
}
