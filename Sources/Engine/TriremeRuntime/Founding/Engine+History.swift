// Carries out what a ``HistorySearch`` decides: the log stores it, and the engine's parts get a joiner's generation.
import TriremeCore
import TriremeStorage
import TriremeTransport

extension Engine where Device: ~Copyable, Wire: ~Copyable {
    /// Each turn of a replica without a history. Returns whether it has one now.
    mutating func findHistory(wallClock: UInt64) -> Bool {
        guard let search else { return true }
        if let record = search.unstored, log.history == record.history, let last = search.noteStored() {
            settle(last)
            return true
        }
        let isStoring: Bool = search.unstored != nil
        search.turn(others: core.membership.others, now: now, wallClock: wallClock, network: &network, tally: &tally)
        // ◆ An earlier release has restored this cluster without skipping slots. This snapshot would pass for its future.
        if search.unstored?.history == .unnamed, let name = log.currentSnapshot?.name, name.contentSlot != name.slot {
            failure = EngineFailure(
                "the cluster has run since a release before 0.10.0 restored it, so this restored directory is of no use: empty it, and start this replica with \(.join)"
            )
            return false
        }
        if !isStoring, log.device.isDurable { storeHistory() }
        return false
    }

    /// A replica in memory has no superblock. Its owner stores this record in the data directory, and then calls ``storeHistory()``.
    public var unstoredHistory: HistoryRecord? {
        search?.unstored.flatMap { log.device.isDurable || log.history == $0.history ? nil : $0 }
    }
    public mutating func storeHistory() {
        if let record = search?.unstored { log.store(record.history, joiningAs: record.joiningAs) }
    }

    private mutating func settle(_ record: HistoryRecord) {
        search = nil
        network.history = record.history.id
        application.use(history: record.history)
        guard let generation = record.joiningAs else { return }
        if !core.recalling.mayHaveLostVows {
            note(
                "join: the cluster exists already, so this replica fetches its state. Its votes do not count yet; \(Advice.forgottenMember)"
            )
        }
        settings.generation = generation
        core.note(.joins(as: generation))
        // These parts keep the generation. None has done any work, since the core has been silent.
        own = OwnLane(settings, isDurable: log.device.isDurable)
        repair = BatchRepair(settings)
        catchUp = CatchUp(settings, blockBytes: log.snapshotBlockBytes, application: application)
        snapshots.join(as: generation)
        states.join(as: generation)
    }
}
