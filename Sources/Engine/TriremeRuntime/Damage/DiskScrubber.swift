// Looks for rot while the replica runs (PROTOCOL §9): it slowly reads the durable snapshot and the log again, so that what the disk has
// lost is mended before a start depends on it.
import TriremeCore
import TriremeStorage

struct DiskScrubber: ~Copyable {
    /// Something that the disk has lost.
    enum Finding {
        case batch(BatchDescriptor, offset: UInt64)
        /// The segment of the log that ends there: a start would take it for a loss.
        case segment(end: UInt64)
        case snapshot(SnapshotFile)
    }

    /// The snapshot that is being read, until it is over or has been replaced, and its next block. Its header comes before the first.
    private var file: SnapshotFile?
    private var block: UInt64?
    /// Where the log is being read, and how far it went when this round began.
    private var walk: LogScrub?
    private var end: UInt64 = 0
    private var isReading = false
    private let pinned = Pinned()
    /// What is being read, or was read last: stream offset, bytes, since when.
    private(set) var offset: UInt64 = 0
    private var bytes = 0
    private var readAt: UInt64 = 0
    /// Records that were read and not looked at yet; not whole where the disk gave nothing.
    private var unseen: (bytes: Int, isWhole: Bool)?
    /// When to read again; nil until the first turn, since a start has just read everything.
    private var dueAt: UInt64?
    /// The log's durable end when a read was due and the disk was busy.
    private var busyAt: UInt64?
    /// In how long everything is read once.
    private let roundNanoseconds: UInt64
    /// Room for a block of a snapshot, or for some batches.
    private let memory: UnsafeMutableRawBufferPointer

    init(roundNanoseconds: UInt64, blockBytes: Int) {
        self.roundNanoseconds = roundNanoseconds
        memory = .allocate(byteCount: max(blockBytes, 4 * Limits.batchBytesMaximum), alignment: Limits.pageBytes)
    }
    /// Memory that the disk may still write into is never freed.
    deinit { if !isReading { memory.deallocate() } }

    /// The disk is busy with it for a hundredth of the time at most.
    private static var restFactor: UInt64 { 99 }

    // MARK: The turn

    /// When it wants the next turn. While it waits for the disk, the disk wakes the engine.
    func nextDue<Device: StorageDevice & ~Copyable>(_ log: borrowing Log<Device>) -> UInt64 {
        isReading || busyAt != nil || !log.canRead ? .max : dueAt ?? .max
    }

    /// At most one read is under way, and none is begun beside a disk that stands still.
    ///
    /// - Parameter hasSnapshot: whether the snapshot that the superblock names is still good for anything.
    mutating func turn<Device: StorageDevice & ~Copyable>(now: UInt64, hasSnapshot: Bool, log: inout Log<Device>) {
        guard let due = dueAt else {
            if log.device.isDurable { dueAt = now + pause(log) }
            return
        }
        guard now >= due, !isReading, log.canRead else { return }
        guard log.isIdle || log.durableOffset > busyAt ?? .max else {
            busyAt = busyAt ?? log.durableOffset
            return
        }
        busyAt = nil
        readAt = now
        isReading = readNext(&log)
        // Nothing is left: another round begins.
        if !isReading {
            file = hasSnapshot ? log.currentSnapshot : nil
            block = nil
            walk = log.scrub()
            end = log.durableOffset
            dueAt = now + pause(log)
        }
    }
    /// So that a round takes as long as it should.
    private func pause<Device: StorageDevice & ~Copyable>(_ log: borrowing Log<Device>) -> UInt64 {
        let bytes = (log.snapshotDescription?.lengthBytes ?? 0) + log.durableOffset - log.oldestNeeded
        return roundNanoseconds / (bytes / UInt64(memory.count) + 4)
    }

    private mutating func readNext<Device: StorageDevice & ~Copyable>(_ log: inout Log<Device>) -> Bool {
        // A snapshot that took its place was written a moment ago.
        if let file, file == log.currentSnapshot, block ?? 0 < file.blocks {
            if let block {
                bytes = file.bytes(block)
                log.readSnapshotBlock(block, of: file, into: memory.baseAddress!, for: .scrubber)
            } else {
                bytes = Limits.pageBytes
                log.readSnapshotHeader(of: file, into: memory.baseAddress!, for: .scrubber)
            }
            return true
        }
        file = nil
        guard var walk, walk.offset < end else { return false }
        if walk.offset < log.oldestNeeded { walk = log.scrub() }
        self.walk = walk
        offset = walk.offset
        bytes = log.read(walk, into: memory, for: .scrubber)
        return bytes > 0
    }

    // MARK: What was read

    private mutating func endRead<Device: StorageDevice & ~Copyable>(
        _ now: UInt64, _ log: borrowing Log<Device>, _ counters: inout EngineCounters
    ) {
        isReading = false
        dueAt = now + max(pause(log), (now - readAt) * Self.restFactor)
        counters.scrubbedBytes += UInt64(bytes)
    }
    /// The replica ends, and so has a read.
    mutating func forgetRead() { isReading = false }
    /// The next read follows at once.
    mutating func hurry(now: UInt64) { dueAt = now }
    /// A read of the log failed, and that may have other reasons than lost data: the same place is read again at once.
    mutating func readAgain<Device: StorageDevice & ~Copyable>(
        now: UInt64, log: borrowing Log<Device>, counters: inout EngineCounters
    ) {
        endRead(now, log, &counters)
        dueAt = now
    }

    /// The header or a block of the snapshot was read.
    mutating func snapshotRead<Device: StorageDevice & ~Copyable>(
        ok: Bool, now: UInt64, log: borrowing Log<Device>, counters: inout EngineCounters
    ) -> Finding? {
        endRead(now, log, &counters)
        guard let file, file == log.currentSnapshot else { return nil }
        let memory = UnsafeRawPointer(memory.baseAddress!)
        let isWhole =
            if let block { log.content(ofBlock: block, of: file, in: memory) != nil } else {
                log.isHeader(of: file, memory)
            }
        block = block.map { $0 + 1 } ?? 0
        guard !ok || !isWhole else { return nil }
        self.file = nil
        return .snapshot(file)
    }

    /// Records of the log were read: ``nextFinding()`` tells what is wrong with them.
    ///
    /// - Parameter isWhole: false where the disk gave nothing. Then it has lost them.
    mutating func logRead<Device: StorageDevice & ~Copyable>(
        isWhole: Bool, now: UInt64, log: borrowing Log<Device>, counters: inout EngineCounters
    ) {
        endRead(now, log, &counters)
        // Segments that were reused meanwhile hold something else.
        if offset >= log.oldestNeeded { unseen = (bytes, isWhole) }
    }
    /// The next damaged record of those that were read, if there is one.
    mutating func nextFinding() -> Finding? {
        guard let read = unseen, var walk else { return nil }
        defer { self.walk = walk }
        let piece = UnsafeRawBufferPointer(rebasing: memory[..<read.bytes])
        while true {
            switch read.isWhole ? walk.next(in: piece, from: offset) : walk.skipSegment() {
            case .whole: continue
            case .damagedBatch(let batch, let offset): return .batch(batch, offset: offset)
            case .damagedSegment:
                unseen = nil
                return .segment(end: walk.offset)
            case .unread:
                unseen = nil
                return nil
            }
        }
    }
}
