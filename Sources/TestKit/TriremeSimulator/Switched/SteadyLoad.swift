// The clients and the state machine of a replica whose network is measured. They take no time, and check only the order of batches.
import TriremeCore
import TriremeRuntime

final class SteadyLoad: Gateway, Application {
    /// The batches that the clients still submit, and the payload of each.
    var batchesLeft: Int = 0
    var payloadBytes: Int = Limits.batchBytesMaximum - Limits.headerBytes
    /// The payload of the own batches that were executed.
    private(set) var answeredBytes: Int = 0
    var hasSubscribers: Bool = false
    private(set) var stateDigest: UInt64 = 0
    private let snapshotBytes: Int
    private var snapshot: (digest: UInt64, offset: Int) = (0, 0)
    private var isFirstPiece: Bool = false

    init(snapshotBytes: Int) { self.snapshotBytes = max(8, snapshotBytes) }

    func poll(now: UInt64, mustSeal: Bool, pool: BufferPool) -> Submission? {
        guard batchesLeft > 0, let buffer = pool.take(.own) else { return nil }
        batchesLeft -= 1
        pool.hold(buffer, .filling)
        pool.payload(buffer).initializeMemory(
            as: UInt8.self, repeating: UInt8(truncatingIfNeeded: batchesLeft), count: payloadBytes)
        return Submission(buffer: buffer, payloadBytes: payloadBytes, count: 1, stride: payloadBytes)
    }
    var pendingSince: UInt64? { nil }
    var hasWork: Bool { batchesLeft > 0 }
    func turnEnded() {}
    func nextDue(now: UInt64) -> UInt64 { .max }

    func apply(_ batch: BatchDescriptor, payload: UnsafeRawPointer, slot: UInt64, timestamp: UInt64, isOwn: Bool) {
        stateDigest = mixed(stateDigest, batch.digest)
        if isOwn { answeredBytes += Int(batch.payloadBytes) }
    }
    func skipOwn(batches count: Int) {}

    func beginSnapshot() { snapshot = (stateDigest, 0) }
    func continueSnapshot(into memory: UnsafeMutableRawBufferPointer) -> (bytes: Int, isFinished: Bool) {
        let count = min(memory.count, snapshotBytes - snapshot.offset)
        UnsafeMutableRawBufferPointer(rebasing: memory[..<count]).initializeMemory(as: UInt8.self, repeating: 0)
        if snapshot.offset == 0 { memory.storeBytes(of: snapshot.digest, as: UInt64.self) }
        snapshot.offset += count
        return (count, snapshot.offset == snapshotBytes)
    }
    func endSnapshot() {}
    var snapshotBacklogBytes: Int { 0 }
    func beginRestore() { isFirstPiece = true }
    func restore(_ piece: UnsafeRawBufferPointer, isLast: Bool) {
        if exchange(&isFirstPiece, with: false) { stateDigest = piece.loadUnaligned(as: UInt64.self) }
    }
}
