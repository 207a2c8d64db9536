// Looks for rot in the files of the durable snapshot: it slowly reads them again (PROTOCOL §9). The reactor's thread.
import TriremeStorage

struct FileScrubber {
    /// The disk is busy with it for a hundredth of the time at most.
    private static var restFactor: UInt64 { 99 }

    /// In how long everything is read once.
    private let roundNanoseconds: UInt64
    private let memory: BlockMemory
    /// The next block. It goes by the files' IDs, so that it keeps its place from one snapshot to the next.
    private var place: (id: UInt128, block: Int)
    private var read: (job: FileJob<Void>, at: UInt64)?
    private(set) var dueAt: UInt64 = 0

    /// A start has read no file. So each one begins at another place, and frequent restarts leave no file out.
    init(_ files: SnapshotFiles, roundNanoseconds: UInt64) {
        (self.roundNanoseconds, memory) = (roundNanoseconds, BlockMemory(bytes: files.blockBytes))
        place = (files.disk.drawID(), 0)
    }

    mutating func turn(now: UInt64, files: SnapshotFiles, isWorthReading: Bool, counters: inout EngineCounters) {
        guard now >= dueAt else { return }
        let pause = roundNanoseconds / ((files.durable?.blockCount ?? 0) + 4)
        if let (job, at) = read {
            guard job.outcome != nil else {
                dueAt = now + SnapshotFiles.pollNanoseconds
                return
            }
            (read, dueAt) = (nil, now + max(pause, (now - at) * Self.restFactor))
        } else if isWorthReading, let manifest = files.durable, let block = nextBlock(of: manifest) {
            read = (files.read(block, into: memory.start), now)
            dueAt = now + SnapshotFiles.pollNanoseconds
            counters.scrubbedBytes += UInt64(block.bytes)
        } else {
            // The first snapshot may come at any time.
            dueAt = now + min(pause, 1_000_000_000)
        }
    }

    private mutating func nextBlock(of manifest: FileManifest) -> FileManifest.Block? {
        let all = manifest.files.lazy.filter { $0.length > 0 }
        let rest = all.filter { [place] in $0.id > place.id || $0.id == place.id && place.block < $0.checksums.count }
        let next = rest.min { $0.id < $1.id }
        guard let file = next ?? all.min(by: { $0.id < $1.id }) else { return nil }
        let index = next?.id == place.id ? place.block : 0
        place = (file.id, index + 1)
        return manifest.block(index, of: file)
    }
}
