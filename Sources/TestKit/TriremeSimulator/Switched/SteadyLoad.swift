// The clients and the state machine of a replica whose network is measured. By default they take no time. They check only the order of batches.
import TriremeCore
import TriremeRuntime

final class SteadyLoad: NoState, Gateway {
    /// The batches that the clients still submit, and the payload of each.
    var batchesLeft: Int = 0
    var payloadBytes: Int = Limits.batchBytesMaximum - Limits.headerBytes
    /// The payload of the own batches that were executed.
    var answeredBytes: Int = 0
    var isFollowed: Bool = false
    override var hasSubscribers: Bool { isFollowed }
    /// The replica's clock.
    var now: UInt64 = 0
    /// When the oldest command came that is not sealed yet, and the time between two. They come whether or not earlier ones are answered.
    var arrivals: (next: UInt64, gap: UInt64) = (.max, 1)
    /// When each sealed command of those came, and how long each answered one took.
    private var sealed: [UInt64] = []
    var latencies: [UInt64] = []
    var snapshotBytesPerSecond: Double = .infinity
    private var nextPieceAt: UInt64 = 0
    var commandsPerSecond: Double = .infinity
    private var nextBatchAt: UInt64 = 0
    private var digest: UInt64 = 0
    override var stateDigest: UInt64 { digest }
    private let snapshotBytes: Int
    private var snapshot: (digest: UInt64, offset: Int) = (0, 0)
    private var isFirstPiece: Bool = false

    init(snapshotBytes: Int) { self.snapshotBytes = max(8, snapshotBytes) }

    func poll(now: UInt64, mustSeal: Bool, pool: BufferPool) -> Submission? {
        let most = pool.fullPayloadBytes(commandBytes: payloadBytes) / payloadBytes
        let count = batchesLeft > 0 ? 1 : pendingSince.map { min(Int((now - $0) / arrivals.gap) + 1, most) } ?? 0
        guard count > 0, batchesLeft > 0 || mustSeal || count == most, let buffer = pool.take(.own) else { return nil }
        if batchesLeft > 0 {
            batchesLeft -= 1
        } else {
            for _ in 0..<count {
                sealed.append(arrivals.next)
                arrivals.next += arrivals.gap
            }
        }
        pool.hold(buffer, .filling)
        pool.payload(buffer).initializeMemory(
            as: UInt8.self, repeating: UInt8(truncatingIfNeeded: batchesLeft &+ answeredBytes / payloadBytes),
            count: count * payloadBytes)
        return Submission(buffer: buffer, payloadBytes: count * payloadBytes, count: count, stride: payloadBytes)
    }

    var pendingSince: UInt64? { arrivals.next <= now ? arrivals.next : nil }
    var hasWork: Bool { batchesLeft > 0 }
    func turnEnded() {}
    func nextDue(now: UInt64) -> UInt64 { arrivals.next > now ? arrivals.next : .max }

    /// How long the oldest unanswered command has waited.
    var waitedNanoseconds: UInt64 { now - (sealed.first ?? pendingSince ?? now) }

    override func execute(
        _ batch: BatchDescriptor, payload: UnsafeRawPointer, slot: UInt64, timestamp: UInt64, isOwn: Bool
    ) -> Bool {
        digest = mixed(digest, batch.digest)
        nextBatchAt = now + UInt64(Double(batch.count) * 1e9 / commandsPerSecond)
        guard isOwn else { return true }
        answeredBytes += Int(batch.payloadBytes)
        latencies += sealed.prefix(Int(batch.count)).map { now - $0 }
        sealed.removeFirst(min(sealed.count, Int(batch.count)))
        return true
    }
    override var hasRoom: Bool { now >= nextBatchAt }
    override var nextTurnAt: UInt64 { hasRoom ? .max : nextBatchAt }

    override func beginSnapshot() { snapshot = (stateDigest, 0) }
    override func continueSnapshot(into memory: UnsafeMutableRawBufferPointer) -> (bytes: Int, isFinished: Bool) {
        guard !awaitsSnapshot else { return (0, false) }
        let count = min(memory.count, snapshotBytes - snapshot.offset)
        nextPieceAt = now + UInt64(Double(count) * 1e9 / snapshotBytesPerSecond)
        UnsafeMutableRawBufferPointer(rebasing: memory[..<count]).initializeMemory(as: UInt8.self, repeating: 0)
        if snapshot.offset == 0 { memory.storeBytes(of: snapshot.digest, as: UInt64.self) }
        snapshot.offset += count
        return (count, snapshot.offset == snapshotBytes)
    }
    override var awaitsSnapshot: Bool { now < nextPieceAt }
    override func beginRestore(slot: UInt64) { isFirstPiece = true }
    override func restore(_ piece: UnsafeRawBufferPointer, isLast: Bool) {
        if exchange(&isFirstPiece, with: false) { digest = piece.loadUnaligned(as: UInt64.self) }
    }
}
