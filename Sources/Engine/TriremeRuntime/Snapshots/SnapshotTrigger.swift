// The reasons for which a replica takes a snapshot (PROTOCOL §8): requests, damage, and the growth of its log. The reactor's thread.
import TriremeCore
import TriremeStorage

package struct SnapshotTrigger {
    /// What the engine's other parts say about the next snapshot.
    package struct Demand {
        /// Soon nothing could be appended any more.
        var logRunsShort: Bool
        /// An executed batch is lost from the log.
        var coversDamage: Bool
        /// A member needs the former snapshot or the log after it, which the next one gives up.
        var isServingFormer: Bool
        /// The writes are slowed so that the log lasts for such a member.
        var isLoadSlowed: Bool

        package init(logRunsShort: Bool, coversDamage: Bool, isServingFormer: Bool, isLoadSlowed: Bool = false) {
            self.logRunsShort = logRunsShort
            self.coversDamage = coversDamage
            self.isServingFormer = isServingFormer
            self.isLoadSlowed = isLoadSlowed
        }
    }

    /// A snapshot waits no longer than until an index is so full.
    static var latestEighths: UInt64 { 6 }

    /// The log grows by so much between two snapshots.
    private let snapshotBytes: UInt64
    /// The disk has lost something of the one that the superblock names.
    private(set) var isDamaged: Bool = false
    /// Something was lost that a new one makes dispensable.
    private(set) var isWantedByDamage: Bool = false
    /// The last slot in which a lost batch was passed over.
    private var skippedSlot: UInt64 = 0
    /// Somebody wants the state of this slot, or a later one, on the disk; and the number of that request.
    private(set) var asked: (slot: UInt64, request: UInt64) = (0, 0)
    /// A backup of all shards is about to ask for a snapshot, or has yet to copy it. Others wait as long as they may.
    var isPostponed: Bool = false

    init(_ settings: EngineSettings) { snapshotBytes = settings.snapshotBytes }

    /// Requests come one after the other, so that none waits for later ones.
    mutating func ask(request: UInt64, slot: UInt64, core: borrowing ReplicaCore) {
        if request != asked.request, !isAskedFor(core) { asked = (slot, request) }
    }
    func isAskedFor(_ core: borrowing ReplicaCore) -> Bool { asked.slot > core.snapshot.slot || isDamaged }
    mutating func giveUpRequests(through request: UInt64) { asked = (0, request) }

    mutating func wantForDamage() { isWantedByDamage = true }
    mutating func noteSkipped(slot: UInt64) { (isWantedByDamage, skippedSlot) = (true, slot) }
    /// Returns whether that is news.
    mutating func noteDamaged() -> Bool { !exchange(&isDamaged, with: true) }
    /// A snapshot below the skipped slot does not record the skip, so another one is still needed.
    mutating func forgetDamage(through slot: UInt64) { (isDamaged, isWantedByDamage) = (false, slot < skippedSlot) }

    /// The log has grown enough or runs short, or an index would forget what is still needed.
    ///
    /// - Parameters:
    ///   - takenAt: the log's end at the last snapshot.
    ///   - bytesDuringNext: what this load appends while the next one is written.
    ///   - waits: whether it counts only what cannot wait for another member's snapshot.
    func isDue<Device: StorageDevice & ~Copyable>(
        _ demand: Demand, core: borrowing ReplicaCore, store: borrowing BatchStore, log: borrowing Log<Device>,
        takenAt: UInt64, bytesDuringNext: UInt64, waits: Bool
    ) -> Bool {
        if demand.logRunsShort || demand.coversDamage || isDamaged || isWantedByDamage { return true }
        // While somebody fetches the former, the next one waits as long as it may.
        let isServing = demand.isServingFormer || isPostponed && asked.slot <= core.snapshot.slot
        let eighths: UInt64 = isServing || waits ? Self.latestEighths : 4
        if asked.slot > core.snapshot.slot, !isServing { return true }
        // This load would fill the log before the next one is durable, if that were not begun now.
        if log.freeBytes < bytesDuringNext / (isServing ? 2 : 1), !(isServing && demand.isLoadSlowed) { return true }
        return log.endOffset - takenAt >= snapshotBytes + (waits ? snapshotBytes / 2 : 0)
            && !isServing
            || core.learner.commitIndex - core.snapshot.slot >= core.learner.history.limit / 8 * eighths
            || store.mostGenerations(above: core.snapshot.cut) > Limits.generationsBeforeSnapshot
            || store.mostUncovered(by: core.snapshot.cut) >= store.capacity / 8 * eighths
    }
}
