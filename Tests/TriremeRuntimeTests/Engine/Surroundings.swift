// What an engine hands to its parts, without the engine: a core, a log, buffers and a network. This is replica 0 of three.
import CTrireme
import ScriptedStorage
import TriremeCore
import TriremeRuntime
import TriremeStorage

final class Surroundings {
    /// The lane that all batches are in.
    static let lane = ReplicaID(1)
    static let generation = EngineAloneTests.generation

    let settings: EngineSettings
    let pool: BufferPool
    let ring: Ring
    let script = Scripted()
    var network: ScriptedNetwork
    var core: ReplicaCore
    var log: Log<ScriptedDevice>
    var batches: BatchCache
    var tally = Tally()
    var now: UInt64 = 1_000_000_000
    let disk: ScriptedDisk
    private var effects = Effects()

    /// - Parameter covered: batches that a snapshot of slot 5 covers; 0: there is no snapshot.
    init(covered: UInt64 = 0) throws {
        let base = EngineAloneTests()
        let disk = try base.formatted()
        var settings = try base.settings()
        let log = try Log<ScriptedDevice>.open(
            ScriptedDevice(disk), identity: EngineAloneTests.identity, geometry: EngineAloneTests.geometry, members: 3
        ) { _ in }
        settings.generation = log.generation
        self.disk = disk
        self.settings = settings
        self.log = log
        pool = base.pool(settings)
        ring = Ring(settings)
        network = ScriptedNetwork(script: script)
        batches = BatchCache(settings, store: BatchStore(capacity: 256), pool: pool)
        core = ReplicaCore(settings.core, isForgetful: false, seed: 1)
        if covered > 0 {
            var cut = Cut(epoch: 1)
            cut[Self.lane.index] = Self.batch(covered).position
            core.recover(snapshotSlot: 5, cut: cut)
        }
        core.finishRecovery(generation: settings.generation)
    }

    /// A batch of the lane. Its only command is its sequence.
    static func batch(_ sequence: UInt64) -> BatchDescriptor {
        var (checksum, digest): (UInt32, UInt64) = (0, 0)
        for command in 1...sequence {
            checksum = withUnsafeBytes(of: command) { trm_crc32c(0, $0.baseAddress!, 8) }
            digest = BatchDescriptor.chain(digest, checksum: checksum, payloadBytes: 8)
        }
        return BatchDescriptor(
            lane: lane, generation: generation, sequence: sequence, payloadBytes: 8, payloadChecksum: checksum,
            count: 1, stride: 8, digest: digest)
    }
    /// A new buffer with that batch's payload.
    func buffer(for sequence: UInt64) -> UInt32 {
        let buffer = pool.take(.receive)!
        pool.hold(buffer, .execution)
        pool.payload(buffer).storeBytes(of: sequence, as: UInt64.self)
        return buffer
    }
    /// The lane's next batches arrive, and become durable.
    func receive(_ sequences: ClosedRange<UInt64>) {
        core.note(.executionAwaits(Self.lane, Self.generation, through: sequences.upperBound))
        for sequence in sequences {
            let (batch, buffer) = (Self.batch(sequence), buffer(for: sequence))
            _ = log.append(batch, frame: pool.frame(buffer), buffer: buffer)
            core.step(.appended(batch), into: &effects)
            let stored = StoredBatch(batch: batch, offset: log.lastOffset, buffer: buffer, sealedAt: 0)
            batches.store.insert(stored, lanes: core.lanes)
        }
        completeWrites()
    }
    func stored(_ sequence: UInt64) -> UnsafeMutablePointer<StoredBatch> {
        batches.store.cell(Self.lane, Self.generation, sequence)!
    }

    /// Returns the slot of a snapshot that became durable by this.
    @discardableResult func completeWrites() -> UInt64? {
        var snapshotSlot: UInt64?
        log.pump()
        disk.completeAll()
        while let event = log.next() {
            if case .durable(let index) = event { core.step(.durable(index), into: &effects) }
            if case .snapshotDurable(let slot) = event { snapshotSlot = slot }
        }
        return snapshotSlot
    }

    /// The sequences that other members were asked for since the last call.
    func takeRequests() -> [ClosedRange<UInt64>] {
        defer { script.sentControl.removeAll() }
        return script.sentControl.filter { $0.kind == .repair }
            .compactMap { $0.body.withUnsafeBytes { BatchRequest.decode($0) } }
            .map { $0.first...$0.last }
    }
    func takeNotices() -> [String] {
        var notices: [String] = []
        while let notice = tally.notices.take() { notices.append(notice.text) }
        return notices
    }
}
