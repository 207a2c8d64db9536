// Keeps the core's records in a log, and its stable snapshot beside that. The reactor's thread.
import CTrireme
import TriremeByzantineCore
import TriremeCore
import TriremeRuntime
import TriremeStorage

final class MemberDisk {
    enum Start: Sendable {
        /// The directory has served before.
        case again
        /// Opens a used directory. A new one joins the cluster's history, or else helps to found one.
        case founding
        /// A member that has lost its directory.
        case joining

        /// The history with which this start makes its directory; `nil` where it opens one.
        func newHistory(at path: String) -> ClusterHistory? {
            guard self != .again, (try? DirectoryStage(of: path)) != .founded else { return nil }
            return ClusterHistory(self == .joining ? .joining : .empty)
        }
    }
    /// What a start has read.
    struct Found {
        var contents: LogContents
        var snapshot: Snapshot?
        /// Why votes may be lost.
        var loss: String?
        var proof: ReplayProof = ReplayProof()
    }

    /// After so long without a write, the log marks its last record as durable. Damage to that then shows as such.
    private static let markNanoseconds: UInt64 = 100_000_000
    private static let snapshotRetryNanoseconds: UInt64 = 1_000_000_000

    @exclusivity(unchecked) var log: Log<RingDevice>
    @exclusivity(unchecked) private var frames: FramePool = FramePool(count: 64)
    @exclusivity(unchecked) private var buffer: WireBuffer = WireBuffer()
    private var waiting: ArraySlice<LogWork> = []
    private var open: (number: UInt32, bytes: Int)?
    private var sequence: UInt64 = 0
    private var steps: UInt64 = 0
    private var inFlight: [(index: LogIndex, steps: UInt64)] = []
    private var appendedAt: UInt64 = 0
    /// Whether a digest of the state waits for its record.
    private(set) var hasNewMark: Bool = false
    private var rewriteStart: UInt64 = 0
    private var rewriteEnd: UInt64 = 0
    private var writing: (slot: UInt64, parts: [[UInt8]], left: [ArraySlice<UInt8>]?, beginsAt: UInt64)?
    /// How much of the core's work is durable.
    private(set) var durableSteps: UInt64 = 0

    /// - Parameter new: makes the directory, with this history.
    init(
        at path: String, new: ClusterHistory?, _ setup: MemberSetup, ring: OpaquePointer, firstFile: UInt32,
        found: inout Found
    )
        throws(StorageError)
    {
        let (geometry, identity) = (setup.geometry, setup.logIdentity)
        if new != nil { try DataDirectory.create(at: path, geometry: geometry) }
        var device = RingDevice(try DataDirectory(at: path, geometry: geometry), io: setup.io)
        if let new {
            try Log.format(
                &device, identity: identity, geometry: geometry, epoch: 1, history: new,
                joiningAs: new.stage == .joining ? 1 : nil)
        }
        for (index, descriptor) in device.directory.ringFiles.enumerated()
        where trm_ring_update_file(ring, firstFile + UInt32(index), descriptor) != 0 {
            throw StorageError(.unsupported, "a file of \(path) was refused for I/O; raise ulimit -n")
        }
        device.attach(ring: ring, firstFile: firstFile)
        var options = LogOptions()
        options.reserveBytes = 4 * Limits.batchBytesMaximum
        log = try Log.open(
            device, identity: identity, geometry: geometry, members: setup.terms.members, options: options,
            isNew: new != nil
        ) {
            (event) throws(StorageError) in
            if case .damagedBatch = event { found.loss = "a record of the log is damaged" }
            if case .mark(let mark, let writer) = event { found.proof.take(mark, writer: writer) }
            guard case .batch(_, _, let payload) = event else { return }
            guard let records = MemberCoding.records(in: payload) else {
                throw StorageError(.version, "log: \(path) was written by a newer release: start that one")
            }
            for record in records {
                found.contents.add(record)
                // A recovery after the damage makes up for it.
                if case .state(let state) = record, state.isRecovering { found.loss = nil }
            }
        }
        if log.isForgetful { found.loss = "its data directory is new, or its log is damaged" }
        try readSnapshot(setup.signer, into: &found)
        found.proof.waive(through: found.snapshot?.slot ?? 0)
        found.proof.accept(through: UInt64(clamping: setup.configuration.acceptsReplayThroughSlot ?? 0))
        log.note(found.proof.lastMark)
    }

    private func readSnapshot(_ signer: Signer, into found: inout Found) throws(StorageError) {
        guard log.snapshotDescription != nil else { return }
        var bytes: [UInt8] = []
        do { try log.readSnapshotNow { block, _ in bytes += block } } catch {
            guard error.code == .damaged else { throw error }
            found.loss = "its snapshot is damaged"
            return
        }
        guard let (head, state) = MemberCoding.split(snapshot: bytes) else {
            throw StorageError(.version, "snapshot: it was written by a newer release: start that one")
        }
        found.snapshot = Snapshot(
            state, after: head.stable.checkpoint.block, signatures: head.stable.signatures, signer)
    }

    // MARK: Writing

    /// Whether so much was appended since the last rewrite that the next one is due.
    var wantsRewrite: Bool {
        waiting.isEmpty && log.endOffset - max(rewriteEnd, log.oldestNeeded) > log.geometry.totalBytes / 4
    }
    var isWritingSnapshot: Bool { writing != nil }

    func add(_ work: [LogWork]) { if waiting.isEmpty { waiting = work[...] } else { waiting += work } }

    func store(_ snapshot: Snapshot, _ terms: ClusterTerms) {
        precondition(writing == nil, "one snapshot is written at a time")
        writing = (snapshot.slot, [MemberCoding.head(of: snapshot, terms), snapshot.state], nil, 0)
    }

    func store(_ mark: StateMark) {
        log.note(mark)
        hasNewMark = true
    }

    /// - Parameter joins: marks the votes as lost, in the same write.
    func store(_ history: ClusterHistory, joins: Bool) { log.store(history, joiningAs: joins ? log.generation : nil) }

    /// Begins the writes that have room.
    func pump(now: UInt64) throws(StorageError) {
        while let work = waiting.first, append(work) {
            (waiting, steps, appendedAt) = (waiting.dropFirst(), steps + 1, now)
        }
        closeRecord()
        guard waiting.isEmpty || !log.isIdle || log.isReleasing else {
            throw StorageError(
                .full,
                "log: it is full, since its rewrite was interrupted too often: empty the data directory, and start with joins"
            )
        }
        if hasNewMark, log.canAppend(Limits.pageBytes) { hasNewMark = !log.appendMark() }
        if log.wantsVouching, now > appendedAt + Self.markNanoseconds, log.canCarry(Limits.pageBytes) { log.vouch() }
        pumpSnapshot(now: now)
        log.pump()
    }

    /// Returns false if it has to wait for room.
    private func append(_ work: LogWork) -> Bool {
        switch work {
        case .append(let record):
            guard !frames.isEmpty, log.canAppend(2 * Limits.batchBytesMaximum) else { return false }
            MemberCoding.records.withBytes(of: record, using: &buffer) { add(record: $0) }
        case .beginRewrite:
            closeRecord()
            rewriteStart = log.endOffset
        case .endRewrite:
            closeRecord()
            log.release(before: rewriteStart, after: log.appendedIndex)
            rewriteEnd = log.endOffset
        }
        return true
    }

    /// The records of one turn share a write.
    private func add(record: UnsafeRawBufferPointer) {
        if let open, open.bytes + 4 + record.count > FramePool.payloadBytes { closeRecord() }
        guard let (number, used) = open ?? frames.take().map({ ($0, 0) }), let bytes = record.baseAddress,
            used + 4 + record.count <= FramePool.payloadBytes
        else { preconditionFailure("a record finds no frame") }
        frames.payload(number).storeBytes(of: UInt32(record.count).littleEndian, toByteOffset: used, as: UInt32.self)
        (frames.payload(number) + used + 4).copyMemory(from: bytes, byteCount: record.count)
        open = (number, used + 4 + record.count)
    }

    private func closeRecord() {
        guard let (number, bytes) = open.take() else { return }
        sequence += 1
        let batch = frames.descriptor(
            number, bytes: bytes, lane: log.identity.replica, log.generation, sequence: sequence)
        inFlight.append((log.append(batch, frame: frames[number], buffer: number), steps))
    }

    private func pumpSnapshot(now: UInt64) {
        guard var job = writing, job.left?.isEmpty != true else { return }
        defer { writing = job }
        if job.left == nil {
            guard now >= job.beginsAt, !log.isWritingSnapshot else { return }
            log.beginSnapshot(
                name: SnapshotName(origin: log.identity.replica, generation: log.generation, slot: job.slot), cut: Cut()
            )
        }
        var left = job.left ?? job.parts.map { $0[...] }
        while let part = left.first, let room = log.snapshotRoom {
            let count = min(part.count, room.count)
            part.prefix(count).withUnsafeBytes { room.copyMemory(from: $0) }
            log.fillSnapshot(count)
            if count == part.count { left.removeFirst() } else { left[0] = part.dropFirst(count) }
        }
        job.left = left
        if left.isEmpty { log.finishSnapshot() }
    }

    // MARK: Completions

    /// Returns whether the snapshot has become durable.
    func takeEvents(now: UInt64, warn: (String) -> Void) throws(StorageError) -> Bool {
        var isStored = false
        while let event = log.next() {
            switch event {
            case .written(let number): frames.giveBack(number)
            case .durable(let index):
                while let first = inFlight.first, first.index <= index { durableSteps = inFlight.removeFirst().steps }
            case .snapshotDurable: (writing, isStored) = (nil, true)
            case .snapshotRefused(let refusal):
                warn(refusal.message)
                writing?.left = nil
                writing?.beginsAt = now + Self.snapshotRetryNanoseconds
            case .failed(let error): throw error
            default: break
            }
        }
        return isStored
    }

    /// The core's own record of the loss is durable, and takes the place of the log's mark.
    func noteLossRecorded() {
        if log.isForgetful { log.becomeWhole(at: UInt32(clamping: trm_realtime_nanoseconds() / 1_000_000_000)) }
    }

    /// A stalled disk holds up no end. What it may yet read is not freed then.
    func end() {
        guard !log.device.drain(nanoseconds: 2_000_000_000) else { return }
        _ = Unmanaged.passRetained(self)
    }
}
