// What a thread that executes tells of itself, for the reactor to read at any time.
import CTrireme

/// Sums since the start, a maximum, and the backlog and the earliest timer of this moment.
struct WorkerAccount {
    var snapshotBacklogBytes: UInt64 = 0
    var busyNanoseconds: UInt64 = 0
    var commands: UInt64 = 0
    var batches: UInt64 = 0
    var longestSnapshotPause: UInt64 = 0
    var timersFired: UInt64 = 0
    var nextTimer = UInt64.max

    init() {}

    mutating func add(_ other: WorkerAccount) {
        snapshotBacklogBytes += other.snapshotBacklogBytes
        busyNanoseconds += other.busyNanoseconds
        commands += other.commands
        batches += other.batches
        longestSnapshotPause = max(longestSnapshotPause, other.longestSnapshotPause)
        timersFired += other.timersFired
        nextTimer = min(nextTimer, other.nextTimer)
    }

    // Seven words with one writer: each is whole, and they may be of different batches.
    init(reading words: UnsafePointer<UInt64>) {
        snapshotBacklogBytes = trm_load_relaxed_u64(words + 1)
        busyNanoseconds = trm_load_relaxed_u64(words + 2)
        commands = trm_load_relaxed_u64(words + 3)
        longestSnapshotPause = trm_load_relaxed_u64(words + 4)
        timersFired = trm_load_relaxed_u64(words + 5)
        nextTimer = trm_load_relaxed_u64(words + 6)
        batches = trm_load_relaxed_u64(words)
    }
    func write(to words: UnsafeMutablePointer<UInt64>) {
        trm_store_relaxed_u64(words + 1, snapshotBacklogBytes)
        trm_store_relaxed_u64(words + 2, busyNanoseconds)
        trm_store_relaxed_u64(words + 3, commands)
        trm_store_relaxed_u64(words + 4, longestSnapshotPause)
        trm_store_relaxed_u64(words + 5, timersFired)
        trm_store_relaxed_u64(words + 6, nextTimer)
        trm_store_relaxed_u64(words, batches)
    }
}
