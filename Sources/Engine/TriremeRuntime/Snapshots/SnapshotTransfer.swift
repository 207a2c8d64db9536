// Snapshots between members, in both directions (PROTOCOL §8). Both use the same files, so the engine often asks about both at once.
import TriremeStorage

struct SnapshotTransfer: ~Copyable {
    var fetcher: SnapshotFetcher
    var server: SnapshotServer

    init(settings: EngineSettings, blockBytes: Int) {
        fetcher = SnapshotFetcher(settings: settings, blockBytes: blockBytes)
        server = SnapshotServer(settings: settings, blockBytes: blockBytes)
    }

    /// Whether it needs every turn.
    var hasWork: Bool { fetcher.phase != .idle || server.isActive }
    /// Whether no snapshot is being fetched, and no member has asked for one of late.
    func isAtRest(now: UInt64) -> Bool { !fetcher.isActive && server.isAtRest(now: now) }
    func nextDue<Device: StorageDevice & ~Copyable>(now: UInt64, log: borrowing Log<Device>) -> UInt64 {
        min(server.dueAt, fetcher.nextDue(now: now, log: log))
    }
}
