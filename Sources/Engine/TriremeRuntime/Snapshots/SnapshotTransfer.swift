// Snapshots and streams between members, in both directions (PROTOCOL §8). The engine often asks about all of them at once.
import TriremeStorage

struct SnapshotTransfer: ~Copyable {
    var fetcher: SnapshotFetcher
    var server: SnapshotServer
    var receiver: CatchUpReceiver
    var donor: CatchUpDonor

    init(settings: EngineSettings, blockBytes: Int, files: SnapshotFiles?) {
        fetcher = SnapshotFetcher(settings: settings, blockBytes: blockBytes, files: files)
        server = SnapshotServer(settings: settings, blockBytes: blockBytes, files: files)
        receiver = CatchUpReceiver(settings)
        donor = CatchUpDonor(settings)
    }

    /// Whether it needs every turn.
    var hasWork: Bool { fetcher.phase != .idle || server.isActive || receiver.isActive || donor.isStreaming }
    /// Whether no snapshot is being fetched, and no member has asked for one of late.
    func isAtRest(now: UInt64) -> Bool { !fetcher.isActive && server.isAtRest(now: now) }
    func nextDue<Device: StorageDevice & ~Copyable>(now: UInt64, log: borrowing Log<Device>) -> UInt64 {
        min(min(server.dueAt, fetcher.nextDue(now: now, log: log)), min(receiver.dueAt, donor.dueAt))
    }
}
