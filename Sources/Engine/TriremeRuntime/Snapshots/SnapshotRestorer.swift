// Feeds a fetched snapshot from its file into the state machine (PROTOCOL §8). The reactor's thread.
import TriremeCore
import TriremeStorage

/// The disk reads the next block while the state machine takes the present one.
struct SnapshotRestorer: ~Copyable {
    enum Step {
        case fed(bytes: Int)
        case finished(warning: Sentence?)
    }

    /// The state machine takes no more in one turn, so that this replica's heartbeats go on.
    private static var bytesPerTurn: Int { 128 << 10 }
    private static var places: UInt64 { 2 }

    private let check: RestoreCheck
    private let blockBytes: Int
    private let memory: UnsafeMutableRawPointer
    /// The blocks that are in memory and verified. The state machine has taken all earlier ones, and `fedBytes` of the first.
    private var loaded: Range<UInt64> = 0..<0
    private var fedBytes: Int = 0
    private var isReading: Bool = false
    /// Whether the state machine has all of it. Another thread may still compute its digest.
    private var isChecking: Bool = false
    /// Whether another thread works on the last piece.
    private var isWaiting: Bool = false

    init(_ settings: EngineSettings, blockBytes: Int) {
        (check, self.blockBytes) = (RestoreCheck(settings), blockBytes)
        memory = .allocate(byteCount: Int(Self.places) * blockBytes, alignment: Limits.pageBytes)
    }

    /// Memory that the disk may still write into is never freed.
    deinit { if !isReading { memory.deallocate() } }

    mutating func begin(_ file: SnapshotFile, in application: any Application) throws(EngineFailure) {
        precondition(!isReading, "a restore begins before the last one has ended")
        (loaded, fedBytes, isChecking) = (0..<0, 0, false)
        try Self.call(for: file) { try application.beginRestore(slot: file.name.contentSlot) }
    }

    func nextDue(now: UInt64) -> UInt64 {
        isChecking || isWaiting ? now + Rounds.everyNanoseconds : loaded.isEmpty && isReading ? .max : now
    }

    mutating func turn<Device: StorageDevice & ~Copyable>(
        _ file: SnapshotFile, into application: any Application, log: inout Log<Device>
    ) throws(EngineFailure) -> Step {
        try Self.call(for: file) { isWaiting = try application.isRestoringBeside(waits: false) }
        guard !isWaiting else { return .fed(bytes: 0) }
        guard !isChecking else { return try finish(file, application) }
        if !isReading, loaded.count < Self.places, loaded.upperBound < file.blocks {
            isReading = true
            log.readSnapshotBlock(loaded.upperBound, of: file, into: place(of: loaded.upperBound), for: .fetcher)
        }
        guard !loaded.isEmpty || file.blocks == 0 else { return .fed(bytes: 0) }
        let piece = takePiece(of: file)
        let isLast = loaded.lowerBound == file.blocks
        try Self.call(for: file) {
            try application.restore(piece, isLast: isLast)
            isWaiting = try application.isRestoringBeside(waits: false)
        }
        isChecking = isLast
        return isLast && !isWaiting ? try finish(file, application) : .fed(bytes: piece.count)
    }

    mutating func readEnded<Device: StorageDevice & ~Copyable>(
        _ file: SnapshotFile, ok: Bool, log: borrowing Log<Device>
    ) throws(EngineFailure) {
        assert(isReading)
        isReading = false
        guard ok, log.content(ofBlock: loaded.upperBound, of: file, in: place(of: loaded.upperBound)) != nil else {
            throw EngineFailure(
                "the snapshot of slot \(file.name.slot), which was just fetched, can no longer be read whole; the "
                    + "disk is losing data: check it (dmesg, smartctl) before you start this replica again")
        }
        loaded = loaded.lowerBound..<loaded.upperBound + 1
    }

    /// The replica ends, and so has a read.
    mutating func forgetRead() { isReading = false }

    private func place(of block: UInt64) -> UnsafeMutableRawPointer { memory + Int(block % Self.places) * blockBytes }

    private mutating func takePiece(of file: SnapshotFile) -> UnsafeRawBufferPointer {
        guard let block = loaded.first else { return UnsafeRawBufferPointer(start: nil, count: 0) }
        let piece = UnsafeRawBufferPointer(
            start: place(of: block) + SnapshotBlock.headerBytes + fedBytes,
            count: min(Self.bytesPerTurn, file.contentBytes(block) - fedBytes))
        fedBytes += piece.count
        if fedBytes == file.contentBytes(block) { (loaded, fedBytes) = (loaded.dropFirst(), 0) }
        return piece
    }

    private func finish(_ file: SnapshotFile, _ application: any Application) throws(EngineFailure) -> Step {
        guard let written = file.digest, check.hasState else { return .finished(warning: nil) }
        guard let restored = application.restoredDigest() else { return .fed(bytes: 0) }
        return .finished(warning: try check.check(restored: restored, written: written, slot: file.name.slot))
    }

    /// What the state machine throws ends the replica.
    private static func call(for file: SnapshotFile, _ body: () throws -> Void) throws(EngineFailure) {
        do {
            try body()
        } catch {
            throw EngineFailure("the state machine could not restore the snapshot of slot \(file.name.slot): \(error)")
        }
    }
}
