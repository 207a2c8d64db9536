// One group's log on a replica's disk: the reactor appends, pumps, and takes events. Owned by the reactor's thread.
// After the start it allocates nothing; an error is final (ARCHITECTURE, storage rules 1 to 6).
import TriremeCore

public enum LogEvent: Sendable {
    /// The bytes of this batch's buffer are written; the log needs it no longer. It may not be durable yet.
    case written(buffer: UInt32)
    /// Every append up to this index is durable.
    case durable(LogIndex)
    /// A read is over. ``Log/verify(_:offset:)`` tells whether it is the record that was meant.
    case read(for: DiskReader, LogReadResult)
    /// The snapshot of this slot is durable and named by all four copies of the superblock.
    case snapshotDurable(slot: UInt64)
    /// The disk has no room for the snapshot that was being written, which is given up. Nothing else is harmed.
    case snapshotRefused(StorageError)
    /// The segments before this stream offset are free for reuse.
    case released(before: UInt64)
    /// All four copies of the superblock say that this replica is forgetful.
    case forgetfulDurable
    /// All four copies of the superblock say that this replica has forgotten nothing any more that binds it.
    case wholeDurable
    /// A read of a snapshot's block is over. ``Log/content(ofBlock:of:in:)`` tells whether it is the one that was meant.
    case snapshotRead(for: DiskReader, ok: Bool)
    /// An error, told once. The log does nothing any more: the replica ends.
    case failed(StorageError)
}

/// What became of the read of a record.
public enum LogReadResult: Sendable {
    case whole
    /// The disk has lost some of its sectors: the record is damaged, and nothing else is.
    case lost
    case failed

    init(_ result: Int, bytes: Int) { self = result == bytes ? .whole : isMediumError(result) ? .lost : .failed }
}

public struct Log<Device: StorageDevice & ~Copyable>: ~Copyable {
    private let pinned = Pinned()
    /// The disk. The reactor hands io_uring's completions to it.
    public var device: Device
    /// What the start found.
    public let recovery: RecoverySummary
    var stream: LogStream
    var superblock: SuperblockWriter
    var snapshot: SnapshotFileWriter
    /// The snapshot that the superblock names, if its file could be read; and the one before, while its file is untouched.
    public internal(set) var currentSnapshot: SnapshotFile?
    public internal(set) var formerSnapshot: SnapshotFile?
    /// The release that waits for its carry-forward, and the one that waits for the superblock.
    var wantedRelease: (before: UInt64, after: LogIndex)?
    var lastRelease: UInt64 = 0
    private var readsInFlight = 0
    private var toldFailure = false
    private var superblockDone = false
    /// A snapshot was named, and that is still to be told: another one of the same slot may have taken a lost one's place.
    var untoldSnapshot: UInt64?
    var untoldRefusal: StorageError?
    private var toldStart: UInt64
    private var toldForgetful: Bool
    private var toldGeneration: Generation

    init(
        device: consuming Device, superblock: Superblock, options: LogOptions, members: Int, resume: StreamEnd,
        recovery: RecoverySummary, memory: UnsafeMutableRawBufferPointer?, snapshot: SnapshotFile? = nil
    ) {
        let isKept = device.isDurable
        let limit =
            isKept
            ? superblock.geometry.segmentStart(superblock.logStart) + superblock.geometry.totalBytes
            : UInt64(Int64.max)
        self.device = device
        self.recovery = recovery
        stream = LogStream(
            identity: superblock.identity, geometry: superblock.geometry, options: options,
            writer: superblock.generation, members: members, isKept: isKept, resume: resume, limit: limit,
            memory: LogMemory(options, given: memory))
        toldStart = superblock.logStart
        toldForgetful = superblock.isForgetful
        toldGeneration = superblock.generation
        self.superblock = SuperblockWriter(superblock)
        self.snapshot = SnapshotFileWriter(blockBytes: options.snapshotBlockBytes)
        currentSnapshot = snapshot
    }

    // MARK: what stands

    public var identity: LogIdentity { stream.identity }
    public var geometry: LogGeometry { stream.geometry }
    /// This incarnation, durable before the log was handed out (PROTOCOL §2 ◆).
    public var generation: Generation { stream.writer }
    /// Appends so far, and how many of them are durable.
    public var appendedIndex: LogIndex { stream.appended }
    public var durableIndex: LogIndex { stream.durableIndex }
    /// Stream offset of the last appended record: where ``read(recordAt:bytes:into:for:)`` finds the last batch.
    public var lastOffset: UInt64 { stream.lastOffset }
    /// Where the next record begins if it fits into the segment.
    public var endOffset: UInt64 { stream.tail }
    public var durableOffset: UInt64 { stream.durableOffset }
    /// Stream offset from which on records are kept, by what the superblock says.
    public var oldestNeeded: UInt64 { superblock.current.logStart }
    public func segmentStart(of offset: UInt64) -> UInt64 { stream.geometry.segmentStart(offset) }
    public var snapshotDescription: SnapshotDescription? { superblock.current.snapshot }
    /// Whether there is a ``currentSnapshot``. A comparison with `nil` would copy it twice.
    public var hasSnapshot: Bool { if case .some = currentSnapshot { true } else { false } }
    public var isForgetful: Bool { superblock.current.isForgetful }
    public var history: ClusterHistory { superblock.current.history }
    public var sightings: Sightings { superblock.current.sightings }
    /// When the others last readmitted this replica, in seconds since 1970; 0: never.
    public var readmittedAt: UInt32 { superblock.current.readmittedAt }
    public var divergedSlot: UInt64 { superblock.current.divergedSlot }
    package var doubt: StoredDoubt { superblock.current.doubt }
    public var isCopy: Bool { superblock.current.isCopy }
    /// See ``Superblock/isAlone``.
    public var isAlone: Bool { superblock.current.isAlone }
    public var hasHadOthers: Bool { superblock.current.hasHadOthers }
    public var snapshotBlockBytes: Int { stream.options.snapshotBlockBytes }
    public var failure: StorageError? { stream.failure }
    /// Bytes of records that may be appended before the log is full, the reserve not counted.
    public var freeBytes: UInt64 { stream.freeBytes }
    /// Bytes that the whole log holds without its reserve.
    public var usableBytes: UInt64 { stream.usableBytes }
    /// Whether batches of that many bytes in all, headers included, may be appended. A reserve is kept
    /// for items and for what is carried forward.
    public func canAppend(_ bytes: Int) -> Bool { stream.canAppend(bytes) }
    /// Whether a batch of that many bytes may be appended by whose execution alone room can become free.
    public func canAppendAwaited(_ bytes: Int) -> Bool { stream.canAppendAwaited(bytes) }
    /// Whether votes, promises and notes may be appended. Most of the reserve stays for what is carried forward.
    public var canAppendItems: Bool { stream.canAppendItems }
    /// Whether a batch of that many bytes, or a page of items, may be carried forward now.
    public func canCarry(_ bytes: Int) -> Bool { stream.canCarry(bytes) }
    public var writeCounters: LogWriteCounters { stream.writeCounters }
    /// Records that are queued or under way.
    public var recordsQueued: UInt64 { stream.recordsQueued }
    /// Records that wait behind a write that is under way.
    public var recordsWaiting: UInt64 { stream.recordsWaiting }
    /// Whether the next write has to wait for one that is under way.
    public var isBusy: Bool { stream.isBusy }
    /// When a write may begin although none has ended; `.max` where that is not in the future.
    public var opensAt: UInt64 { !stream.isIdle && stream.opensAt > stream.now ? stream.opensAt : .max }
    /// See ``WriteDepth/travelNanoseconds``.
    public var travelNanoseconds: UInt64 { stream.depth.travelNanoseconds }
    public mutating func advanceClock(to now: UInt64) { stream.now = max(stream.now, now) }
    /// Whether nothing is queued or under way.
    public var isIdle: Bool { stream.isIdle }
    public var writesSuperblock: Bool { superblock.isWriting }
    /// The log's own pages: ``memoryBytes(_:)`` of them, for io_uring's registered region.
    public static func memoryBytes(_ options: LogOptions) -> Int { LogMemory.bytes(options) }

    // MARK: appending

    /// Appends a batch. `frame` is page-aligned: room for the header, which the log fills, then the payload; the log
    /// clears the tail of its last page. All of it stays untouched until ``LogEvent/written(buffer:)``.
    public mutating func append(
        _ batch: BatchDescriptor, frame: UnsafeMutableRawPointer, buffer: UInt32
    ) -> LogIndex {
        stream.append(batch, frame: frame, buffer: buffer)
    }
    /// Appends an item: into the record at the end of the queue if that holds items, has room and is not under way.
    public mutating func append(_ item: LogItem) -> LogIndex { stream.append(item) }
    /// Appends a batch to a log in memory, which needs neither its buffer nor an event: ``durableIndex`` rises at once. Returns false where
    /// the caller has to append it.
    public mutating func count(_ batch: BatchDescriptor) -> Bool {
        stream.count(bytes: roundedToPages(Limits.headerBytes + Int(batch.payloadBytes)))
    }
    /// The same for an item.
    public mutating func countItem() -> Bool { stream.count(bytes: 0) }
    /// The next record that is no batch carries this mark. An idle log then wants vouching.
    public mutating func note(_ mark: StateMark) { stream.stateMark = mark }
    /// Appends an empty record with that mark, for a busy log that has only batches. Returns whether it could.
    package mutating func appendMark() -> Bool { stream.appendMark() }
    /// Whether the log fell idle and its last record is not yet vouched for.
    public var wantsVouching: Bool { stream.wantsVouching }
    /// Appends an empty record that vouches for all before it (PROTOCOL §1), if one is wanted. No index.
    public mutating func vouch() { _ = stream.vouch() }

    /// Begins as many writes as may be under way.
    public mutating func pump() {
        guard device.isDurable else {
            stream.passAll()
            return pumpSnapshot()
        }
        while let write = stream.beginWrite() {
            let geometry = stream.geometry
            device.write(
                .segment(geometry.file(write.offset)), at: geometry.place(write.offset),
                UnsafeBufferPointer(start: stream.pieces, count: write.pieces),
                token: LogToken(.stream, UInt32(truncatingIfNeeded: write.number)).rawValue)
        }
        pumpSnapshot()
    }

    // MARK: events

    /// The next event, if any. Never waits. After the last one, ``pump()`` begins what has become possible.
    public mutating func next() -> LogEvent? {
        while true {
            if let error = stream.failure {
                if toldFailure { return nil }
                toldFailure = true
                return .failed(error)
            }
            if let refusal = untoldRefusal {
                untoldRefusal = nil
                return .snapshotRefused(refusal)
            }
            if let buffer = stream.nextWritten() { return .written(buffer: buffer) }
            let durable = stream.advanceDurable()
            if wantedRelease != nil { superblockIfReleased() }
            if let durable { return .durable(durable) }
            if superblockDone, let event = nextSuperblockEvent() { return event }
            guard let completion = device.next() else { return nil }
            let token = LogToken(rawValue: completion.token)
            switch token.kind {
            case .stream: stream.endWrite(token.number, result: completion.result)
            case .superblock: superblockWritten(completion.result)
            case .snapshot: snapshotWritten(completion.result, token)
            case .snapshotRead:
                snapshot.readsUnderWay -= 1
                return .snapshotRead(
                    for: DiskReader(word: token.number), ok: completion.result == Int(token.pages) * Limits.pageBytes)
            case .read:
                readsInFlight -= 1
                return .read(
                    for: DiskReader(word: token.number),
                    LogReadResult(completion.result, bytes: Int(token.pages) * Limits.pageBytes))
            }
        }
    }

    // MARK: reading records

    public var canRead: Bool { readsInFlight < stream.options.readsInFlight }
    /// Starts to read the records of `bytes` (whole pages of one segment) at a stream offset into page-aligned memory.
    public mutating func read(
        recordAt offset: UInt64, bytes: Int, into frame: UnsafeMutableRawPointer, for reader: DiskReader
    ) {
        precondition(bytes % Limits.pageBytes == 0 && bytes > 0 && bytes <= stream.geometry.room(offset))
        precondition(canRead, "too many reads in flight")
        readsInFlight += 1
        device.read(
            .segment(stream.geometry.file(offset)), at: stream.geometry.place(offset),
            into: UnsafeMutableRawBufferPointer(start: frame, count: bytes),
            token: LogToken(.read, reader.word, pages: bytes / Limits.pageBytes).rawValue)
    }
    /// The batch that was read into `frame`, if it is this log's record of that very offset and its payload is whole.
    public func verify(_ frame: UnsafeRawPointer, offset: UInt64) -> BatchDescriptor? {
        guard let header = RecordHeader(frame), header.kind == .batch,
            header.belongs(at: offset, of: stream.identity, geometry: stream.geometry), header.payloadHolds(frame)
        else { return nil }
        return header.content
    }

    // MARK: superblock

    mutating func beginSuperblock() {
        guard stream.failure == nil,
            let offset = superblock.begin(durableMark: stream.durableOffset, memory: stream.memory.superblock)
        else { return }
        writeSuperblockPair(at: offset)
    }
    private mutating func writeSuperblockPair(at offset: UInt64) {
        let pair = UnsafeRawBufferPointer(start: stream.memory.superblock, count: SuperblockWriter.pairBytes)
        write(.superblock, at: offset, pair, LogToken(.superblock, 0))
    }
    mutating func write(_ file: StorageFile, at offset: UInt64, _ piece: UnsafeRawBufferPointer, _ token: LogToken) {
        stream.pieces.initialize(to: piece)
        device.write(file, at: offset, UnsafeBufferPointer(start: stream.pieces, count: 1), token: token.rawValue)
    }
    private mutating func superblockWritten(_ result: Int) {
        guard stream.failure == nil else { return }
        guard result == SuperblockWriter.pairBytes else {
            return stream.fail(
                StorageError(.io, "superblock: a write of 8192 bytes ended with \(result); it is not retried"))
        }
        if let offset = superblock.pairWritten() { return writeSuperblockPair(at: offset) }
        superblockDone = true
        snapshotNamed()
        if device.isDurable {
            stream.limit = stream.geometry.segmentStart(superblock.current.logStart) + stream.geometry.totalBytes
        }
        beginSuperblock()
    }
    private mutating func nextSuperblockEvent() -> LogEvent? {
        let current = superblock.current
        if let slot = untoldSnapshot {
            untoldSnapshot = nil
            return .snapshotDurable(slot: slot)
        }
        if current.isForgetful, !toldForgetful || toldGeneration < current.generation {
            toldForgetful = true
            toldGeneration = current.generation
            return .forgetfulDurable
        }
        if !current.isForgetful, toldForgetful {
            toldForgetful = false
            return .wholeDurable
        }
        if current.logStart != toldStart {
            toldStart = current.logStart
            return .released(before: current.logStart)
        }
        superblockDone = false
        return nil
    }
    /// Makes it durable that a promise, a vote or a vow may be lost (PROTOCOL §9 ◆): ``LogEvent/forgetfulDurable``.
    /// The next start is above `generation`: one that others know of already.
    public mutating func becomeForgetful(above generation: Generation = .zero) {
        superblock.want {
            $0.isForgetful = true
            $0.generation = max($0.generation, generation)
        }
        beginSuperblock()
    }
    /// Makes the next stage of a new directory's history durable: ``history`` then has it. A log in memory has it at once.
    ///
    /// - Parameter joined: the generation of a replica that joins. It is non-voting from then on (PROTOCOL §9 ◆).
    public mutating func store(_ history: ClusterHistory, joiningAs joined: Generation?) {
        precondition(!self.history.isSettled, "a settled history never changes")
        stream.writer = joined ?? stream.writer
        let (isDurable, generation) = (device.isDurable, stream.writer)
        superblock.want {
            ($0.history, $0.generation) = (history, generation)
            if joined != nil, isDurable { $0.isForgetful = true }
        }
        if isDurable { beginSuperblock() } else { superblock.skipWrite() }
    }
    /// The others have readmitted this replica, and the log holds what it takes part in: ``LogEvent/wholeDurable``.
    public mutating func becomeWhole(at seconds: UInt32) {
        superblock.want {
            $0.isForgetful = false
            $0.readmittedAt = seconds
        }
        beginSuperblock()
    }
    /// Makes it durable that the cluster has other members. ``isAlone`` then becomes false.
    ///
    /// - Parameter acceptsLoss: the operator has accepted what the log lost while it was alone. Nobody else has depended on that.
    public mutating func noteOthers(acceptsLoss: Bool = false) {
        guard !superblock.isBusy else { return }
        superblock.want { ($0.hasHadOthers, $0.isForgetful) = (true, $0.isForgetful && !acceptsLoss) }
        beginSuperblock()
    }

    /// See ``Superblock/isCopy``. A snapshot that is finished later is named together with this, or after it.
    public mutating func note(isCopy: Bool) {
        guard device.isDurable else { return }
        superblock.want { $0.isCopy = isCopy }
        if !isCopy { beginSuperblock() }
    }

    /// The next start shall know how far this replica has seen the others (PROTOCOL §9, copies).
    public mutating func note(_ sightings: Sightings) {
        superblock.want { $0.sightings = sightings }
        beginSuperblock()
    }

    /// The next start shall know that this replica's state differed from a majority's after this slot; 0: it does no more.
    public mutating func note(divergedSlot slot: UInt64) {
        superblock.want { $0.divergedSlot = slot }
        beginSuperblock()
    }
    package mutating func note(_ doubt: StoredDoubt) {
        superblock.want { $0.doubt = doubt }
        beginSuperblock()
    }
}

/// What a device's completion belongs to: 48 bits, the upper 16 are the device's own.
struct LogToken {
    enum Kind: UInt64 {
        case stream = 1
        case superblock = 2
        case snapshot = 3
        case read = 4
        case snapshotRead = 5
    }
    let rawValue: UInt64
    init(_ kind: Kind, _ number: UInt32, pages: Int = 0) {
        rawValue = kind.rawValue << 44 | UInt64(pages) << 32 | UInt64(number)
    }
    init(rawValue: UInt64) { self.rawValue = rawValue }
    var kind: Kind {
        guard let kind = Kind(rawValue: rawValue >> 44 & 15) else { preconditionFailure("a completion of nothing") }
        return kind
    }
    var pages: UInt64 { rawValue >> 32 & 0xFFF }
    var number: UInt32 { UInt32(truncatingIfNeeded: rawValue) }
}
