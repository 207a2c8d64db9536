// The disk of a real replica: a data directory's files through the reactor's io_uring. Owned by the reactor's thread.
import CTrireme
import Glibc
import TriremeCore

/// Until ``attach(ring:firstFile:)`` only the waiting calls work: a log is opened first, then the reactor turns.
public struct RingDevice: StorageDevice, ~Copyable {
    /// Class of its tokens, in the top byte: the reactor hands every completion with it to ``complete(token:result:)``.
    public static let tokenClass: UInt64 = 0x02
    /// Operations that may be under way: the writes, chunks and reads that a log allows itself.
    static let capacity = 64
    /// A repetition may wait for the device, so one is usually enough.
    private static let repeatsMaximum: UInt8 = 100

    private struct Operation {
        var isActive = false
        /// The submission ring was full; it is tried again.
        var isDeferred = false
        var isWrite = false
        /// How often it has ended with EAGAIN.
        var repeats: UInt8 = 0
        var file: UInt32 = 0
        var offset: UInt64 = 0
        var count: UInt32 = 0
        var token: UInt64 = 0
        var memory: UnsafeMutableRawPointer?
        /// 0 unless the device is slowed down.
        var startedAt: UInt64 = 0
    }

    public let directory: DataDirectory
    /// By what a start reads: one of the TRM_IO_ values.
    private let io: UInt32
    private var ring: OpaquePointer?
    private var firstFile: UInt32 = 0
    private let operations: UnsafeMutablePointer<Operation>
    /// One array of pieces for each operation: the kernel reads it when it takes the submission.
    private let vectors: UnsafeMutablePointer<iovec>
    private let free: UnsafeMutablePointer<UInt8>
    private var freeCount = Self.capacity
    private var deferredCount = 0
    private let completions: UnsafeMutablePointer<StorageCompletion>
    private var firstCompletion = 0
    private var completionCount = 0
    private var slowdown: UInt64 = 0
    private var delay: UInt64 = 0
    /// When each completion may be taken.
    private var readyAt = InlineArray<64, UInt64>(repeating: 0)
    /// While the log starts.
    private var readAhead: ReadAheadRing?

    public init(_ directory: consuming DataDirectory, io: UInt32 = UInt32(TRM_IO_AUTOMATIC)) {
        self.directory = directory
        self.io = io
        operations = .allocate(capacity: Self.capacity)
        operations.initialize(repeating: Operation(), count: Self.capacity)
        vectors = .allocate(capacity: Self.capacity * LogOptions.piecesPerWrite)
        free = .allocate(capacity: Self.capacity)
        for i in 0..<Self.capacity { (free + i).initialize(to: UInt8(Self.capacity - 1 - i)) }
        completions = .allocate(capacity: Self.capacity)
    }
    deinit {
        operations.deallocate()
        vectors.deallocate()
        free.deallocate()
        completions.deallocate()
    }
    public var isDurable: Bool { true }
    public var layout: DeviceLayout? { directory.layout }

    /// The ring that this device shares, with ``DataDirectory/descriptors`` registered from index `firstFile` on.
    public mutating func attach(ring: OpaquePointer, firstFile: UInt32) {
        self.ring = ring
        self.firstFile = firstFile
    }

    /// For benchmarks: holds each completion back until its operation has taken `factor` times as long.
    public mutating func slowDown(by factor: UInt64) { slowdown = factor }

    /// For benchmarks: holds each completion back for so long, as a distant volume that works on many writes at once.
    public mutating func delay(byNanoseconds nanoseconds: UInt64) { delay = nanoseconds }
    public var heldUntil: UInt64 {
        completionCount > 0 && readyAt[firstCompletion] > 0 ? readyAt[firstCompletion] : .max
    }

    // MARK: asynchronous

    /// Moves an operation on a segment to its place on the raw device.
    private mutating func moveToDevice(_ slot: Int, _ file: StorageFile, bytes: Int) {
        guard case .segment = file, let layout = directory.layout else { return }
        let within = layout.count(bytes, of: file, at: operations[slot].offset)
        precondition(within == bytes || !operations[slot].isWrite, "a write past the end of a segment")
        if !operations[slot].isWrite { operations[slot].count = UInt32(within) }
        operations[slot].offset += layout.firstByte(of: file)
    }
    private mutating func begin(_ file: StorageFile, _ offset: UInt64, _ token: UInt64) -> Int {
        precondition(freeCount > 0, "more operations in flight than a log allows itself")
        precondition(token >> 48 == 0)
        freeCount -= 1
        let slot = Int(free[freeCount])
        operations[slot] = Operation(
            isActive: true, file: firstFile + UInt32(DataDirectory.index(of: file)), offset: offset, token: token)
        if slowdown > 1 { operations[slot].startedAt = trm_monotonic_nanoseconds() }
        return slot
    }
    public mutating func write(
        _ file: StorageFile, at offset: UInt64, _ pieces: UnsafeBufferPointer<UnsafeRawBufferPointer>, token: UInt64
    ) {
        precondition(pieces.count <= LogOptions.piecesPerWrite)
        let slot = begin(file, offset, token)
        let vector = vectors + slot * LogOptions.piecesPerWrite
        for (i, piece) in pieces.enumerated() {
            (vector + i).initialize(
                to: iovec(iov_base: UnsafeMutableRawPointer(mutating: piece.baseAddress), iov_len: piece.count))
        }
        operations[slot].isWrite = true
        operations[slot].count = UInt32(pieces.count)
        if directory.logDevice != nil { moveToDevice(slot, file, bytes: pieces.reduce(0) { $0 + $1.count }) }
        submit(slot)
    }
    public mutating func read(
        _ file: StorageFile, at offset: UInt64, into: UnsafeMutableRawBufferPointer, token: UInt64
    ) {
        let slot = begin(file, offset, token)
        operations[slot].memory = into.baseAddress
        operations[slot].count = UInt32(into.count)
        if directory.logDevice != nil { moveToDevice(slot, file, bytes: into.count) }
        submit(slot)
    }
    private mutating func submit(_ slot: Int) {
        let operation = operations[slot]
        guard let ring else { preconditionFailure("no ring attached") }
        let token = Self.tokenClass << 56 | UInt64(slot) << 48 | operation.token
        let result =
            operation.isWrite
            ? trm_ring_write(
                ring, operation.file, vectors + slot * LogOptions.piecesPerWrite, operation.count, operation.offset,
                false,
                token)
            : trm_ring_read(ring, operation.file, operation.memory!, operation.count, operation.offset, token)
        guard result != 0 else {
            if operation.repeats > 0 { trm_ring_let_wait(ring) }
            return
        }
        if result == -EBUSY {
            operations[slot].isDeferred = true
            deferredCount += 1
        } else {
            complete(token: token, result: result)
        }
    }
    private mutating func submitDeferred() {
        let before = deferredCount
        for slot in 0..<Self.capacity where operations[slot].isActive && operations[slot].isDeferred {
            operations[slot].isDeferred = false
            deferredCount -= 1
            submit(slot)
            if deferredCount == before { return }
        }
    }

    /// A completion of the ring whose token has ``tokenClass`` in its top byte.
    public mutating func complete(token: UInt64, result: Int32) {
        let slot = Int(token >> 48 & 0xFF)
        precondition(token >> 56 == Self.tokenClass && slot < Self.capacity && operations[slot].isActive)
        // A volume over several disks says so when one of their queues is full. Nothing has failed, and the same bytes go to the same place.
        if result == -EAGAIN, operations[slot].repeats < Self.repeatsMaximum {
            operations[slot].repeats += 1
            return submit(slot)
        }
        (completions + (firstCompletion + completionCount) % Self.capacity).initialize(
            to: StorageCompletion(token: operations[slot].token, result: Int(result)))
        let started = operations[slot].startedAt
        readyAt[(firstCompletion + completionCount) % Self.capacity] =
            started == 0
            ? (delay > 0 ? trm_monotonic_nanoseconds() + delay : 0)
            : started + slowdown * (trm_monotonic_nanoseconds() - started)
        completionCount += 1
        operations[slot].isActive = false
        free[freeCount] = UInt8(slot)
        freeCount += 1
    }
    /// The end: waits until the kernel has no operation of this device any more, for so long at most. What others still have in the ring
    /// is lost. Returns whether none is left.
    @discardableResult public mutating func drain(nanoseconds: UInt64) -> Bool {
        guard let ring else { return true }
        let end = trm_monotonic_nanoseconds() + nanoseconds
        var completion = trm_completion()
        while freeCount + deferredCount < Self.capacity {
            let now = trm_monotonic_nanoseconds()
            guard now < end else { return false }
            _ = trm_ring_submit_and_wait(ring, 1, Int64(end - now))
            while trm_ring_completions(ring, &completion, 1) == 1 {
                if completion.token >> 56 == Self.tokenClass {
                    complete(token: completion.token, result: completion.result)
                }
            }
        }
        return true
    }
    public mutating func next() -> StorageCompletion? {
        if deferredCount > 0 { submitDeferred() }
        guard completionCount > 0 else { return nil }
        if readyAt[firstCompletion] > 0, trm_monotonic_nanoseconds() < readyAt[firstCompletion] { return nil }
        defer {
            firstCompletion = (firstCompletion + 1) % Self.capacity
            completionCount -= 1
        }
        return completions[firstCompletion]
    }

    /// What stays free on the disk for others, so that its being full is never found out by a write that fails.
    private static let spareBytes: UInt64 = 16 << 20
    public func refusal(of file: StorageFile, bytes: UInt64) -> StorageError? {
        var free: UInt64 = 0
        let size = max(0, lseek(directory.descriptors[DataDirectory.index(of: file)], 0, SEEK_END))
        guard UInt64(size) < bytes, trm_free_bytes(directory.path, &free) == 0 else { return nil }
        let needed = bytes - UInt64(size) + Self.spareBytes
        guard free < needed else { return nil }
        return StorageError(
            .full,
            "data directory \(directory.path): the next snapshot needs \(needed >> 20) MiB more, \(free >> 20) MiB are free on its "
                + "disk; free some, or no command is taken any more once the log is full")
    }

    // MARK: waiting

    private func failed(_ what: String, _ file: StorageFile, _ offset: UInt64, _ result: Int) -> StorageError {
        let text = result < 0 ? "failed (\(reason(Int32(result))))" : "ended after \(result) bytes"
        return StorageError(
            .io,
            "\(DataDirectory.name(directory.path, file, layout)): \(what) at byte \(offset) \(text); it is not retried")
    }
    public mutating func readNow(
        _ file: StorageFile, at offset: UInt64, into: UnsafeMutableRawBufferPointer
    ) throws(StorageError) -> Int {
        precondition(Self.isAligned(UnsafeRawBufferPointer(into)), "memory that is not whole pages")
        let descriptor = directory.descriptors[DataDirectory.index(of: file)]
        let got = readPages(of: file, descriptor, layout, at: offset, into: into)
        guard got >= 0 else { throw failed("reading", file, offset, got) }
        return got
    }
    public mutating func writeNow(
        _ file: StorageFile, at offset: UInt64, _ bytes: UnsafeRawBufferPointer
    ) throws(StorageError) {
        precondition(Self.isAligned(bytes), "memory that is not whole pages")
        let descriptor = directory.descriptors[DataDirectory.index(of: file)]
        precondition(
            layout?.count(bytes.count, of: file, at: offset) ?? bytes.count == bytes.count,
            "a write past the end of a segment")
        // One call, never a second: what a short write left is for recovery to judge (ARCHITECTURE, storage rule 4).
        let written = Int(
            trm_file_write(descriptor, bytes.baseAddress!, bytes.count, offset + (layout?.firstByte(of: file) ?? 0)))
        guard written == bytes.count else { throw failed("writing \(bytes.count) bytes", file, offset, written) }
    }
    public mutating func beginReading(
        _ file: StorageFile, at offset: UInt64, into: UnsafeMutableRawBufferPointer
    ) -> StorageRead {
        precondition(Self.isAligned(UnsafeRawBufferPointer(into)), "memory that is not whole pages")
        if readAhead == nil { readAhead = ReadAheadRing(directory.descriptors, io: io) }
        let slot = readAhead?.begin(file, directory.layout, offset, into) ?? nil
        return StorageRead(file, offset, into, slot: slot)
    }
    public mutating func endReading(_ read: StorageRead) throws(StorageError) -> Int {
        guard let slot = read.slot else { return try readNow(read.file, at: read.offset, into: read.into) }
        // What could not be read at once is tried page by page.
        let got = max(0, readAhead!.end(slot))
        guard got < read.into.count, got % Limits.pageBytes == 0 else { return got }
        // A short one need not be the end of the file.
        let rest = UnsafeMutableRawBufferPointer(rebasing: read.into[got...])
        return got + (try readNow(read.file, at: read.offset + UInt64(got), into: rest))
    }
    public mutating func dropReading(_ read: StorageRead) {
        if let slot = read.slot { _ = readAhead!.end(slot) }
    }
    public mutating func endStart() { readAhead = nil }
    private static func isAligned(_ bytes: UnsafeRawBufferPointer) -> Bool {
        Int(bitPattern: bytes.baseAddress) % Limits.pageBytes == 0 && bytes.count % Limits.pageBytes == 0
    }
    /// All files at once, so that the disk empties its cache once and not for each of them.
    public mutating func flushNow() throws(StorageError) {
        if readAhead == nil { readAhead = ReadAheadRing(directory.descriptors, io: io) }
        guard let result = readAhead?.flush(directory.descriptors.count) ?? nil else { return try directory.sync() }
        guard result == 0 else { throw directory.failedSync(result) }
    }
    public mutating func noteStartNow() throws(StorageError) { try directory.renewStamp() }
    /// The replica has ended in order, and nothing is in flight. From now on a copy of a raw device from this run is refused.
    public mutating func noteEnd(until end: UInt64) {
        directory.logDevice?.renewStamp(until: end)
    }
    public mutating func flushSuperblockNow() throws(StorageError) {
        let result = trm_file_sync(directory.descriptors[DataDirectory.index(of: .superblock)])
        guard result == 0 else { throw directory.failedSync(result) }
    }
}
