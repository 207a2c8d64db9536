// How much of a disk one feed's files leave free, and how much of them gives way when it is full (PROTOCOL §17). Pure.

struct FeedRoom {
    /// Files beyond this size leave an eighth of their own free, for the snapshots of other shards on the same disk.
    private static var modestBytes: Int { 64 << 20 }

    /// What has given way. It is copied again once the disk has ample room.
    private(set) var yielded: (through: UInt128, bytes: Int) = (0, 0)
    /// Until a snapshot is durable: the room that is kept for it, and what its last refusal has freed.
    private var snapshot: (reserve: Int, step: Int) = (0, 0)
    /// New entries take the place of the oldest ones.
    private(set) var isEvicting: Bool = false
    /// The last eviction has not helped, since something else takes whatever is freed.
    private var isEvictionVain: Bool = false

    func reserve(besideFileBytes bytes: Int) -> Int {
        max(snapshot.reserve, bytes > Self.modestBytes ? min(bytes / 8, 4 << 30) : 0)
    }

    /// How much has to go for a block that the disk has refused; `nil` where that is no use.
    mutating func beginEviction(blockBytes: Int, fileBytes: Int, freeBytes: Int) -> Int? {
        guard !exchange(&isEvictionVain, with: true) else { return nil }
        isEvicting = true
        return 2 * blockBytes + max(0, reserve(besideFileBytes: fileBytes) - freeBytes)
    }
    mutating func noteStored() { isEvictionVain = false }

    /// Returns how much has to go. Each refusal doubles that, and new entries must not take it.
    mutating func noteRefusedSnapshot(leastBytes: Int, freeBytes: Int) -> Int {
        let step = min(max(leastBytes, 2 * snapshot.step), 1 << 50)
        (snapshot, isEvicting) = ((min(freeBytes, 1 << 50) + step, step), true)
        return step
    }
    mutating func noteDurableSnapshot() { (snapshot, isEvictionVain) = ((0, 0), false) }

    mutating func noteYielded(through position: UInt128, bytes: Int) {
        yielded = (max(yielded.through, position), yielded.bytes + bytes)
    }

    /// Forgets the lack of room if all that is missed would fit again, and returns whether it has.
    ///
    /// - Parameter wantedBytes: the most that the setting or a hold keeps.
    mutating func recover(fileBytes: Int, freeBytes: Int, wantedBytes: Int) -> Bool {
        let missed = min(yielded.bytes, wantedBytes)
        guard freeBytes - reserve(besideFileBytes: fileBytes + missed) >= missed + Self.modestBytes else {
            return false
        }
        self = Self()
        return true
    }
}
