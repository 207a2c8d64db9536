// The stream as the reactor writes it: records queued in order, their places, what is under way, what is durable.
// It does no I/O and knows no device; ``Log`` carries its writes out.
import CTrireme
import TriremeCore

struct LogStream: ~Copyable {
    private let pinned = Pinned()
    let identity: LogIdentity
    let geometry: LogGeometry
    let options: LogOptions
    var writer: Generation
    let members: Int
    /// Whether the device keeps the log. In memory it does not, so records get a place and no content.
    private let isKept: Bool

    // MARK: places in the stream

    /// Where the next record begins.
    private(set) var tail: UInt64
    /// Header checksum of the last record whose write has begun.
    private var predecessor: UInt32
    /// Every byte before it is durable.
    private(set) var durableOffset: UInt64
    /// First offset that must not be written: the segments before ``logStart`` plus the whole log.
    var limit: UInt64
    private let reserveBytes: UInt64
    /// Offset of the last appended record.
    private(set) var lastOffset: UInt64
    /// Highest low-water mark that a begun record carries, and the end of the last record worth vouching for.
    private var markWritten: UInt64
    private var contentEnd: UInt64
    /// Every record of the log's own carries it from now on. A start's first one needs no record of its own.
    var stateMark: StateMark? { didSet { isStateMarkNew = oldValue != nil } }
    private var isStateMarkNew: Bool = false

    // MARK: counts

    private(set) var appended: LogIndex = 0
    private(set) var durableIndex: LogIndex = 0
    private(set) var failure: StorageError?
    private(set) var writeCounters = LogWriteCounters()
    /// Records that are queued or under way.
    var recordsQueued: UInt64 { queued - head }
    /// Records that wait behind a write that is under way.
    var recordsWaiting: UInt64 { nextWrite > firstWrite ? queued - submitted : 0 }

    // MARK: the queue, by running numbers: head ≤ submitted ≤ queued

    private let records: UnsafeMutablePointer<QueuedRecord>
    private let mask: UInt64
    private var head: UInt64 = 0
    private var submitted: UInt64 = 0
    private var queued: UInt64 = 0
    /// Payload bytes and items of the items record at the end of the queue.
    private var itemBytes = 0
    private var itemCount = 0
    var memory: LogMemory

    // MARK: writes, in the order in which they began

    private let writes: UnsafeMutablePointer<StreamWrite>
    private var firstWrite: UInt64 = 0
    private var nextWrite: UInt64 = 0
    private(set) var depth: WriteDepth = WriteDepth()
    var now: UInt64 = 0
    let pieces: UnsafeMutablePointer<UnsafeRawBufferPointer>
    /// Records of completed writes that are still to be told: queue numbers.
    private var told: UInt64 = 0
    private var tellEnd: UInt64 = 0

    init(
        identity: LogIdentity, geometry: LogGeometry, options: LogOptions, writer: Generation, members: Int,
        isKept: Bool, resume: StreamEnd, limit: UInt64, memory: consuming LogMemory
    ) {
        precondition(options.queuedRecords.nonzeroBitCount == 1 && options.writesInFlight >= 1)
        self.identity = identity
        self.geometry = geometry
        self.options = options
        self.writer = writer
        self.members = members
        self.isKept = isKept
        tail = resume.offset
        predecessor = resume.predecessor
        durableOffset = resume.offset
        lastOffset = resume.offset
        markWritten = resume.durableMark
        contentEnd = resume.contentEnd
        self.limit = limit
        reserveBytes = UInt64(options.reserveBytes ?? 2 * geometry.segmentBytes)
        mask = UInt64(options.queuedRecords - 1)
        records = .allocate(capacity: options.queuedRecords)
        writes = .allocate(capacity: options.writeSlots)
        writes.initialize(repeating: StreamWrite(), count: options.writeSlots)
        pieces = .allocate(capacity: LogOptions.piecesPerWrite)
        self.memory = memory
    }
    deinit {
        records.deallocate()
        writes.deallocate()
        pieces.deallocate()
    }

    var isIdle: Bool { submitted == queued && firstWrite == nextWrite }
    /// Bytes that may be appended before ``canAppend(_:)`` says no.
    var freeBytes: UInt64 {
        let end = tail + reserveBytes
        return limit > end ? limit - end : 0
    }
    var usableBytes: UInt64 { geometry.totalBytes - min(geometry.totalBytes, reserveBytes) }
    /// Whether batches of that many bytes, headers included, may be appended without using the reserves.
    func canAppend(_ bytes: Int) -> Bool {
        guard failure == nil else { return false }
        let count = bytes / Limits.pageBytes + 1
        let fillers = bytes / geometry.segmentBytes + 1
        let needed = UInt64(roundedToPages(bytes) + fillers * Limits.batchBytesMaximum)
        return freeBytes >= needed && memory.freeCount >= options.reservedItemPages + fillers
            && freeRecords >= count + fillers + options.reservedItemPages
    }
    /// Whether a batch that everything else waits for may be appended: it leaves five eighths of the reserve.
    func canAppendAwaited(_ bytes: Int) -> Bool {
        failure == nil && tail + UInt64(bytes) + reserveBytes / 8 * 5 <= limit
            && memory.freeCount >= options.reservedItemPages && freeRecords >= options.reservedItemPages
    }
    /// Places in the queue: they run out while the disk stands still.
    private var freeRecords: Int { Int(mask) + 1 - Int(queued - head) }
    /// Whether items other than those that are carried forward may be appended: they leave three quarters of the reserve.
    var canAppendItems: Bool { failure == nil && tail + reserveBytes / 4 * 3 <= limit && hasItemPages }
    /// Whether a record of that many bytes may be carried forward: anything that fits.
    func canCarry(_ bytes: Int) -> Bool {
        failure == nil && tail + UInt64(bytes + Limits.batchBytesMaximum) <= limit && hasItemPages
    }
    /// Whether one step's items find pages and places in the queue: not while the disk stands still.
    private var hasItemPages: Bool {
        memory.freeCount >= options.reservedItemPages / 2 && freeRecords >= options.reservedItemPages / 2
    }

    mutating func fail(_ error: StorageError) {
        if failure == nil { failure = error }
    }

    // MARK: appending

    mutating func append(_ batch: BatchDescriptor, frame: UnsafeMutableRawPointer, buffer: UInt32) -> LogIndex {
        let used = Limits.headerBytes + Int(batch.payloadBytes)
        let bytes = roundedToPages(used)
        precondition(Int(bitPattern: frame) % Limits.pageBytes == 0, "a batch's frame is not page-aligned")
        precondition(bytes <= Limits.batchBytesMaximum, "a batch over its bound")
        // A filler before the batch is durable without it: the index rises only when that is queued.
        let place = place(bytes)
        appended += 1
        guard let offset = place else { return appended }
        if isKept {
            RecordHeader(
                kind: .batch, identity: identity, content: batch, writer: writer, offset: offset, geometry: geometry
            ).write(to: frame)
            if used < bytes { (frame + used).initializeMemory(as: UInt8.self, repeating: 0, count: bytes - used) }
        }
        push(frame, .batch, bytes, buffer, offset)
        contentEnd = tail
        return appended
    }

    mutating func append(_ item: LogItem) -> LogIndex {
        let bytes = item.encodedBytes(members: members)
        let fits = hasOpenItems && itemBytes + bytes <= LogItem.capacityBytes
        let hasRoom = fits || pushPage(.items)
        appended += 1
        guard hasRoom else { return appended }
        if !fits {
            itemBytes = 0
            itemCount = 0
        }
        let last = Int((queued - 1) & mask)
        if isKept { _ = item.encode(to: records[last].frame + Limits.headerBytes + itemBytes, members: members) }
        itemBytes += bytes
        itemCount += 1
        records[last].lastIndex = appended
        contentEnd = tail
        return appended
    }

    /// Without a disk an append only counts, and is durable at once. Returns false where it has to go through the queue all the same.
    ///
    /// - Parameter bytes: whole pages of a batch; 0 for an item.
    @inline(__always) mutating func count(bytes: Int) -> Bool {
        guard !isKept, head == queued, failure == nil, bytes <= geometry.room(tail) else { return false }
        appended += 1
        (lastOffset, tail) = (tail, tail + UInt64(bytes))
        (durableIndex, durableOffset) = (appended, tail)
        writeCounters.writes &+= 1
        writeCounters.bytes &+= UInt64(bytes)
        writeCounters.batches &+= bytes > 0 ? 1 : 0
        return true
    }

    private var hasOpenItems: Bool { queued > submitted && records[Int((queued - 1) & mask)].kind == .items }

    /// Whether an idle log needs an empty record: for a new ``stateMark``, or for a low-water mark that covers its last content.
    var wantsVouching: Bool { isKept && isIdle && failure == nil && (markWritten < contentEnd || isStateMarkNew) }
    mutating func vouch() -> Bool { wantsVouching && pushPage(.empty) }
    mutating func appendMark() -> Bool { isKept && failure == nil && pushPage(.empty) }

    /// Appends a record of one page of the log's own.
    private mutating func pushPage(_ kind: RecordKind) -> Bool {
        guard let offset = place(Limits.pageBytes) else { return false }
        return pushPage(kind, at: offset)
    }
    private mutating func pushPage(_ kind: RecordKind, at offset: UInt64) -> Bool {
        guard let page = memory.take() else {
            fail(
                StorageError(.full, "log: all \(options.itemPages) item pages wait for the disk (LogOptions.itemPages)")
            )
            return false
        }
        let frame = memory.page(page)
        if isKept {
            var header = RecordHeader(
                kind: kind, identity: identity, writer: writer, offset: offset, geometry: geometry)
            stateMark?.write(to: &header)
            isStateMarkNew = false
            header.write(to: frame)
        }
        push(frame, kind, Limits.pageBytes, page, offset)
        return true
    }

    /// The offset for the next record of that many bytes: where the stream stands, or the next segment after a filler.
    private mutating func place(_ bytes: Int) -> UInt64? {
        guard failure == nil else { return nil }
        let room = geometry.room(tail)
        let offset = bytes <= room ? tail : tail + UInt64(room)
        guard offset + UInt64(bytes) <= limit, queued - head < mask else {
            fail(
                StorageError(
                    .full,
                    "log: full; \(geometry.segments) segments of \(geometry.segmentBytes) bytes hold offsets "
                        + "\(limit - min(limit, geometry.totalBytes)) to \(limit) and \(queued - head) records wait "
                        + "(configuration: \(.segments), \(.segmentMebibytes))"))
            return nil
        }
        if offset != tail {
            guard pushPage(.filler, at: tail) else { return nil }
            tail = offset
        }
        return offset
    }
    /// A filler takes the rest of a segment that ends at `offset`. Returns whether every later append lies behind that.
    mutating func leaveSegment(before offset: UInt64) -> Bool {
        if tail < offset {
            // What goes on there needs as much room as ever.
            guard tail + UInt64(geometry.room(tail)) == offset, offset + reserveBytes < limit, hasItemPages,
                pushPage(.filler, at: tail)
            else { return false }
            tail = offset
        }
        return !hasOpenItems || lastOffset >= offset
    }
    private mutating func push(
        _ frame: UnsafeMutableRawPointer, _ kind: RecordKind, _ bytes: Int, _ buffer: UInt32, _ offset: UInt64
    ) {
        if hasOpenItems { closeItems(records[Int((queued - 1) & mask)].frame) }
        (records + Int(queued & mask)).initialize(
            to: QueuedRecord(
                frame: frame, kind: kind, bytes: Int32(bytes), buffer: buffer, offset: offset, lastIndex: appended))
        queued += 1
        lastOffset = offset
        tail = offset + UInt64(bytes)
    }

    // MARK: writing

    /// Without a disk there is nothing to write: what is queued counts as written and durable at once.
    mutating func passAll() {
        guard submitted < queued, failure == nil else { return }
        writeCounters.writes &+= 1
        for number in submitted..<queued {
            let record = records[Int(number & mask)]
            writeCounters.bytes &+= UInt64(record.bytes)
            writeCounters.batches &+= record.kind == .batch ? 1 : 0
        }
        submitted = queued
        tellEnd = queued
        durableOffset = tail
    }

    /// When the depth lets another write begin beside those in flight.
    var opensAt: UInt64 { depth.opensAt(inFlight: Int(nextWrite - firstWrite)) }

    /// Whether the next write has to wait for one that is under way.
    var isBusy: Bool {
        guard firstWrite < nextWrite, now < opensAt else { return false }
        guard nextWrite - firstWrite < UInt64(options.writesInFlight) else { return true }
        let begun = writes[Int((nextWrite - 1) % UInt64(options.writeSlots))].endOffset
        return begun - durableOffset > options.overlapBytes && tail - begun < options.bytesPerWrite
    }

    /// The next write, its pieces in ``pieces``; nil where nothing is queued or enough is under way.
    mutating func beginWrite() -> StreamWrite? {
        guard submitted < queued, !isBusy, failure == nil else { return nil }
        let offset = records[Int(submitted & mask)].offset
        var write = StreamWrite(number: nextWrite, first: submitted, end: submitted, offset: offset)
        var batches = 0
        while write.end < queued, write.pieces < LogOptions.piecesPerWrite {
            let i = Int(write.end & mask)
            let record = records[i]
            let bytes = Int(record.bytes)
            // Never across a segment: the record after a filler, or at a segment's start, begins another write.
            guard record.offset == write.endOffset, write.bytes == 0 || geometry.place(record.offset) != 0,
                write.bytes == 0 || write.bytes + bytes <= options.bytesPerWrite
            else { break }
            if record.kind == .batch {
                guard batches < options.batchesPerWrite else { break }
                batches += 1
            }
            if record.kind == .items, write.end + 1 == queued { closeItems(record.frame) }
            predecessor = RecordHeader.seal(record.frame, predecessor: predecessor, durableMark: durableOffset)
            markWritten = durableOffset
            let piece = UnsafeRawBufferPointer(start: record.frame, count: bytes)
            if write.pieces > 0, let before = pieces[write.pieces - 1].baseAddress,
                before + pieces[write.pieces - 1].count == piece.baseAddress
            {
                pieces[write.pieces - 1] = UnsafeRawBufferPointer(
                    start: before, count: pieces[write.pieces - 1].count + bytes)
            } else {
                (pieces + write.pieces).initialize(to: piece)
                write.pieces += 1
            }
            write.end += 1
            write.bytes += bytes
        }
        submitted = write.end
        write.begunAt = now
        depth.noteBegun(inFlight: Int(nextWrite - firstWrite), now: now)
        writeCounters.inFlightPeak = max(writeCounters.inFlightPeak, nextWrite - firstWrite + 1)
        writeCounters.writes &+= 1
        writeCounters.bytes &+= UInt64(write.bytes)
        writeCounters.batches &+= UInt64(batches)
        writes[Int(nextWrite % UInt64(options.writeSlots))] = write
        nextWrite += 1
        return write
    }
    /// An items record at the queue's end stays open until another follows it or its write begins.
    private func closeItems(_ frame: UnsafeMutableRawPointer) {
        guard isKept else { return }
        let payload = frame + Limits.headerBytes
        (payload + itemBytes).initializeMemory(as: UInt8.self, repeating: 0, count: LogItem.capacityBytes - itemBytes)
        RecordHeader.setContent(
            frame, payloadBytes: itemBytes, payloadChecksum: trm_crc32c(0, payload, itemBytes), count: itemCount,
            stride: members)
    }

    /// A write is over. Its records are told by ``nextWritten()``; the durable prefix grows if nothing before it is
    /// missing (PROTOCOL §4 ◆): ``advanceDurable()``.
    mutating func endWrite(_ number: UInt32, result: Int) {
        let i = Int(UInt64(number) % UInt64(options.writeSlots))
        let write = writes[i]
        precondition(UInt32(truncatingIfNeeded: write.number) == number && !write.isDone, "a completion of no write")
        guard result == write.bytes else {
            let what = result < 0 ? "failed (\(reason(Int32(result))))" : "wrote \(result) of \(write.bytes) bytes"
            fail(
                StorageError(
                    .io,
                    "log: a write at stream offset \(write.offset) (segment file \(geometry.file(write.offset))) \(what); "
                        + "it is not retried, and the replica ends; check the disk (dmesg, smartctl), then start the replica again"
                ))
            return
        }
        writes[i].isDone = true
        if options.findsDepth { depth.noteEnded(begunAt: write.begunAt, isSmall: write.bytes <= 16 << 10, now: now) }
        told = write.first
        tellEnd = write.end
    }
    /// The next batch whose bytes are written, so that its buffer may be used again.
    mutating func nextWritten() -> UInt32? {
        while told < tellEnd {
            let record = records[Int(told & mask)]
            told += 1
            if record.kind == .batch { return record.buffer }
            memory.giveBack(record.buffer)
        }
        return nil
    }
    /// Grows the durable prefix over completed writes. Returns the highest durable append if it rose.
    mutating func advanceDurable() -> LogIndex? {
        let before = durableIndex
        if !isKept, head < submitted {
            durableIndex = records[Int((submitted - 1) & mask)].lastIndex
            head = submitted
        }
        while firstWrite < nextWrite {
            let write = writes[Int(firstWrite % UInt64(options.writeSlots))]
            guard write.isDone else { break }
            durableOffset = write.endOffset
            durableIndex = records[Int((write.end - 1) & mask)].lastIndex
            head = write.end
            firstWrite += 1
        }
        return durableIndex > before ? durableIndex : nil
    }
}
