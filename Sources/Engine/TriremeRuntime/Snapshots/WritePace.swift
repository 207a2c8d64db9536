// How fast the log may grow while a snapshot is written (PROTOCOL §8). The log gives nothing back until the snapshot is durable, so what is free
// of it is spread over the time that the snapshot still takes. Pure: time is a value, in nanoseconds.
import TriremeCore

public struct WritePace: Sendable {
    /// What may be appended at once after a pause: some full batches, or what the pace allows in the longest turns. With the batches alone,
    /// a fast disk was held to four batches a turn, however much of the log was free.
    private static let fullBudget = ShareBudget(burstBytes: 256 << 10, burstNanoseconds: 4_000_000)

    /// How long a block of the snapshot takes, at the disk or in the state machine; 0: not known yet.
    private var blockNanoseconds: UInt64 = 0
    /// How long a snapshot waits for the state's files before its first block.
    private var filesNanoseconds: UInt64 = 0
    /// How long the snapshot has been behind its schedule since its last block, and when that was last looked at.
    private var late: (nanoseconds: UInt64, at: UInt64) = (0, 0)
    /// A batch counts as at least so many bytes, so that the places in the indexes last as long as the log.
    private var placeBytes: UInt64 = 0
    private var bytesPerSecond: UInt64 = .max
    /// This replica's share of it.
    private var ownBytesPerSecond: UInt64 = .max
    /// What all replicas together may append here, and what this one may, however much the others do.
    private var all = fullBudget
    private var own = fullBudget
    /// Of others' batches: what they may be told to be done with.
    private var released = fullBudget
    private var turnAt: UInt64 = 0
    /// The log's bytes up to here are paid for.
    private var end: UInt64 = 0
    /// When a batch last had to wait.
    private var boundAt: UInt64?
    /// The fastest that the log has grown of late while nothing waited, in bytes a second, and since when that is being measured.
    private var growth: UInt64 = 0
    private var growthSince: (at: UInt64, end: UInt64)?

    public init() {}

    public mutating func beginSnapshot(now: UInt64) { late = (0, now) }

    /// Each turn while the state machine gives the snapshot. A snapshot on schedule waits by choice, so only a late one shows its real speed.
    public mutating func noteSnapshot(isLate: Bool, now: UInt64) {
        late = (late.nanoseconds + (isLate ? now - late.at : 0), now)
    }

    /// The state's files are saved. One quick snapshot says little about the next, which may have much more to flush.
    mutating func tookFiles(nanoseconds: UInt64) {
        (filesNanoseconds, late.nanoseconds) = (max(nanoseconds, filesNanoseconds - filesNanoseconds / 4), 0)
    }

    /// A block of the snapshot is durable; it kept the disk for so long.
    public mutating func tookBlock(nanoseconds: UInt64) {
        let took = max(nanoseconds, exchange(&late.nanoseconds, with: 0))
        // A small state has few blocks, so one stall must not count for long.
        let former = blockNanoseconds == 0 ? took : min(blockNanoseconds, 8 * took)
        blockNanoseconds = former - former / 8 + min(took, 8 * former) / 8
    }

    /// No snapshot is being written: the log may grow as it likes.
    public mutating func rest(now: UInt64, end: UInt64, members: Int) {
        (self.end, boundAt, placeBytes) = (end, nil, 0)
        measureGrowth(now: now, end: end)
        refill(bytesPerSecond: .max, members: members, now: now)
    }

    /// Once a turn while a snapshot is written.
    ///
    /// - Parameters:
    ///   - free: bytes that may be appended before the log is full.
    ///   - places: batches that may be appended before an index is full.
    ///   - blocksLeft: of the snapshot, as far as that is known.
    ///   - end: where the log ends.
    ///   - members: how many share the pace.
    public mutating func turn(
        now: UInt64, free: UInt64, places: UInt64 = .max, blocksLeft: UInt64, end: UInt64, members: Int
    ) {
        // A block that is overdue will probably take as long again.
        let milliseconds = (blocksLeft * blockNanoseconds + max(late.nanoseconds, filesNanoseconds)) / 1_000_000
        let free = min(free, min(places, UInt64(UInt32.max)) * UInt64(Limits.batchBytesMaximum))
        placeBytes = free / max(1, places)
        // A quarter stays for a disk that gets slower meanwhile.
        refill(bytesPerSecond: milliseconds == 0 ? .max : free * 750 / milliseconds, members: members, now: now)
        all.spend(end - min(end, self.end))
        self.end = max(self.end, end)
        if !isBinding(now: now) { measureGrowth(now: now, end: end) }
    }
    private mutating func refill(bytesPerSecond: UInt64, members: Int, now: UInt64) {
        self.bytesPerSecond = bytesPerSecond
        ownBytesPerSecond = bytesPerSecond / UInt64(members)
        turnAt = now
        all.refill(bytesPerSecond: bytesPerSecond, now: now)
        own.refill(bytesPerSecond: ownBytesPerSecond, now: now)
        released.refill(bytesPerSecond: bytesPerSecond, now: now)
    }

    /// Whether a batch of this replica's clients may be appended now. Each replica has its share, however much the others append.
    public var isOpen: Bool { all.isOpen || own.isOpen }
    /// When it may, if not now.
    public var opensAt: UInt64 {
        turnAt
            + min(
                all.wait(for: 0, bytesPerSecond: bytesPerSecond),
                own.wait(for: 0, bytesPerSecond: ownBytesPerSecond))
    }
    /// This replica has appended a batch of its own clients.
    public mutating func took(ownBytes: Int) {
        own.spend(max(UInt64(ownBytes), placeBytes))
        guard bytesPerSecond < .max else { return }
        // It pays at once. Otherwise one turn would seal all that waits, and at a slow pace nothing would follow for seconds.
        all.spend(max(UInt64(ownBytes), placeBytes))
        end += UInt64(ownBytes)
    }

    /// Whether another replica may be told that one of its batches is done with here. It then sends the next one, so that no replica is
    /// faster for long than the slowest disk allows.
    public mutating func mayRelease(bytes: Int) -> Bool {
        guard released.isOpen else { return false }
        released.spend(max(UInt64(bytes), placeBytes))
        return true
    }

    public mutating func hadToWait(now: UInt64) { boundAt = now }
    /// Whether batches have had to wait within the last second: the snapshot is then written without pauses.
    // The second only smooths a warning.
    public func isBinding(now: UInt64) -> Bool { boundAt.map { now - min(now, $0) < 1_000_000_000 } ?? false }

    // MARK: What would be enough

    private mutating func measureGrowth(now: UInt64, end: UInt64) {
        guard let since = growthSince else {
            growthSince = (now, end)
            return
        }
        let elapsed = now - min(now, since.at)
        // A window for averaging, and not a timeout.
        guard elapsed >= 1_000_000_000 else { return }
        let rate = (end - min(end, since.end)) / max(1, elapsed / 1_000_000) * 1_000
        growth = max(rate, growth - growth / 4)
        growthSince = (now, end)
    }

    /// What this load appends while a snapshot of so many blocks is written.
    public func bytesDuring(blocks: UInt64) -> UInt64 {
        let ofBlocks: Double = Double(growth) * Double(blocks) * Double(blockNanoseconds)
        return UInt64(min((ofBlocks + Double(growth) * Double(filesNanoseconds)) / 1e9, 1e18))
    }
    /// How long this load needs to fill what is free.
    public func nanosecondsUntilFull(free: UInt64) -> UInt64 {
        growth == 0 ? .max : UInt64(min(Double(free) / Double(growth) * 1e9, 1e18))
    }
    /// How large a log would let this load through. It keeps what was appended during three snapshots: the one that is being written, the
    /// last, and the one before for replicas that were away.
    public func bytesWanted(blocks: UInt64) -> UInt64 { 3 * bytesDuring(blocks: blocks) }
}
