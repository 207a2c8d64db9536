// Looks after a state's files in the engine's rounds: it removes old ones, and has damaged ones replaced (PROTOCOL §9). The reactor's thread.
import TriremeCore
import TriremeStorage

/// It does nothing where the state is in memory.
struct FileDesk {
    /// How often files that a backup has pinned are looked at again.
    private static var sweepNanoseconds: UInt64 { 1_000_000_000 }

    /// The files of an unfinished fetch go once this replica has done without a snapshot for so long.
    private static var fetchedNanoseconds: UInt64 { 10_000_000_000 }

    private let files: SnapshotFiles?
    private var scrubber: FileScrubber?
    private var sweepAt: UInt64 = 0
    private var neededFetchAt: UInt64?

    init(_ files: SnapshotFiles?, _ settings: EngineSettings) {
        self.files = files
        scrubber = files.map { FileScrubber($0, roundNanoseconds: settings.scrubNanoseconds) }
    }

    var isUsed: Bool { files != nil }
    var isDamaged: Bool { files?.isDamaged == true }
    var hasFormer: Bool { files?.hasFormer == true }
    var bytes: UInt64 { files?.bytes ?? 0 }
    var dueAt: UInt64 { scrubber?.dueAt ?? .max }

    func noteDurable(_ snapshot: SnapshotFile?, isFetched: Bool) {
        if let snapshot { files?.noteDurable(snapshot.name, isFetched: isFetched) }
    }
    func close() { files?.close() }

    /// - Parameters:
    ///   - keepsFormer: a member fetches the snapshot before the present one.
    ///   - fetch: how far this replica is with another member's snapshot.
    /// - Returns: the member that is to order, since this one executes nothing for a while.
    mutating func turn<Device: StorageDevice & ~Copyable>(
        now: UInt64, keepsFormer: Bool, fetch: FetchPhase, hearsQuorum: Bool, log: borrowing Log<Device>,
        states: inout StateWatch, core: inout ReplicaCore, tally: inout Tally
    ) -> ReplicaID? {
        guard let files else { return nil }
        if log.formerSnapshot == nil || !keepsFormer { files.dropFormer() }
        if now >= sweepAt, files.hasFilesToRemove {
            sweepAt = now + Self.sweepNanoseconds
            files.removeFiles()
        }
        if files.donor == nil || fetch != .idle || core.isStranded || Lag.isFar(core) || !hearsQuorum {
            neededFetchAt = now
        }
        if now - (neededFetchAt ?? now) > Self.fetchedNanoseconds { files.endFetch() }
        neededFetchAt = neededFetchAt ?? now
        scrubber?.turn(
            now: now, files: files, isWorthReading: !files.isDamaged && !core.snapshot.isLost, counters: &tally.counters
        )
        if let loss = files.loss {
            tally.failure = EngineFailure(
                "\(loss); it is not retried: check the disk (dmesg, smartctl), and start this replica again")
        }
        let others = core.membership.others.subtracting(core.membership.stateless)
        // The snapshot that is being named may do without the damaged file.
        if fetch != .naming, let damage = files.takeDamage() {
            tally.counters.damagedSnapshots += 1
            guard !others.isEmpty else {
                tally.failure = EngineFailure(
                    "\(damage), and no other member has the state: \(.run) \(.restore) with a backup")
                return nil
            }
            tally.note(
                "snapshot: \(damage); this replica executes nothing until it has another member's snapshot. A disk that loses data should be "
                    + "replaced. \(Advice.beforeEmptying)")
        }
        // A replica that has started without its snapshot fetches one anyway.
        guard files.isDamaged, !core.snapshot.isLost, fetch != .naming, fetch != .restoring,
            states.resync.donors == nil,
            let donor = others.first(where: {
                core.heardAt($0) > 0 && now - min(now, core.heardAt($0)) < ReplicaReport.Member.silenceNanoseconds
            })
        else { return nil }
        _ = states.beginResync(among: others, stateBytes: files.bytes, now: now, core: &core)
        return donor
    }
}
