// Counters that a process publishes for others to read while it runs: one small file, mapped by both sides.
//
//     +0   "TRMC"            +16  u64 process id          +64 + 64·i  name, 48 bytes, padded with zeros
//     +4   u32 version       +24  u64 start, ns since 1970            8 bytes reserved
//     +8   u32 entries       +32  u64 monotonic time of the write     u64 value
//                            +40  u64 1: the writer marks the file
//                            +48  u32 bytes, u32 offset of the notes, which are lines of text
//
// Little-endian. A reader sees each value whole, but not all of one moment.
import CTrireme
import Glibc
import TriremeCore
import TriremeRuntime
import TriremeStorage

/// Shape of the file, the same for all.
public enum CountersLayout {
    public static let magic: UInt32 = 0x434D_5254  // "TRMC"
    public static let version: UInt32 = 1
    public static let headerBytes = 64
    public static let entryBytes = 64
    public static let nameBytes = 48
    static let valueOffset = 56
    /// The first releases read only files of at least this size.
    private static let leastFileBytes = 16_384
    static func fileBytes(entries: Int) -> Int {
        max(leastFileBytes, roundedToPages(headerBytes + entries * entryBytes))
    }
    /// Of a replica's page with any number of members, so that a reader may map it before the writer has filled it.
    public static let fileBytes = fileBytes(
        entries: CounterRow.all.count + ReplicaReport.names(members: Limits.members).count + noteEntries)
    /// The notes may take the room of so many entries.
    static let noteEntries: Int = 32
}

/// Why a counters page cannot be made or read, in one sentence.
public struct CountersPageError: Error, Sendable, CustomStringConvertible {
    public let description: String
}

/// The writing side, for one thread.
///
/// Values are kept in memory of its own, and the kernel copies them into the page of the file. A store into a mapped file could end the
/// process with SIGBUS: where the disk is full and the file system copies on write, or where somebody cuts the file off.
public final class CountersPage {
    private let memory: UnsafeMutableRawPointer
    private let memoryFile: Int32
    private let page: UnsafeMutableRawPointer
    /// Shows readers that the writer lives; negative where the file system has no such locks.
    private var mark: Int32 = -1
    /// How many counters, from the first on, the next publication shows.
    @exclusivity(unchecked) public var count: Int
    @exclusivity(unchecked) private var shownCount: Int
    private let fileBytes: Int
    private var usedBytes: Int { CountersLayout.headerBytes + count * CountersLayout.entryBytes }

    /// Makes the file, or takes over the one of a process that has ended.
    ///
    /// - Parameter shown: how many of the names readers see at first; `nil`: all.
    public init(path: String, names: [String], shown: Int? = nil, notes: [String] = []) throws(CountersPageError) {
        let text = Array(
            notes.joined(separator: "\n").utf8.prefix(CountersLayout.noteEntries * CountersLayout.entryBytes))
        let fileBytes = max(
            CountersLayout.fileBytes, CountersLayout.fileBytes(entries: names.count + CountersLayout.noteEntries))
        self.fileBytes = fileBytes
        precondition(names.allSatisfy { $0.utf8.count < CountersLayout.nameBytes }, "a counter's name is too long")
        var error: Int32 = 0
        guard let page = trm_shared_page_map(path, fileBytes, true, &error) else {
            let mend =
                error == -ENOSPC
                ? "the disk is full. The replica runs without it, and `trireme status` shows nothing of it until it is started again"
                : "the directory must be there and writable"
            throw CountersPageError(
                description: "the counters page \(path) cannot be made (\(String(cString: strerror(-error)))): \(mend)")
        }
        var file: Int32 = 0
        guard let memory = trm_memory_file(fileBytes, &file) else {
            trm_shared_page_unmap(page, fileBytes)
            throw CountersPageError(
                description: "there is no memory for the counters page \(path) (\(String(cString: strerror(-file))))")
        }
        self.page = page
        self.memory = memory
        memoryFile = file
        count = shown ?? names.count
        shownCount = count
        for (index, name) in names.enumerated() {
            let entry = memory + Self.offset(index)
            for (place, byte) in name.utf8.enumerated() {
                entry.storeBytes(of: byte, toByteOffset: place, as: UInt8.self)
            }
        }
        (memory + Self.offset(names.count)).copyMemory(from: text, byteCount: text.count)
        // No entries until all of them stand: a reader of this moment finds an empty page.
        fill(0, CountersLayout.headerBytes)
        fill(CountersLayout.headerBytes, fileBytes - CountersLayout.headerBytes)
        // Not before the former writer's values are gone: they would pass for this one's.
        mark = trm_file_mark(path)
        let words = memory.assumingMemoryBound(to: UInt64.self)
        words[0] = (UInt64(CountersLayout.version) << 32 | UInt64(CountersLayout.magic)).littleEndian
        words[1] = UInt64(count).littleEndian
        words[2] = UInt64(getpid()).littleEndian
        words[3] = trm_realtime_nanoseconds().littleEndian
        words[5] = UInt64(mark >= 0 ? 1 : 0).littleEndian
        words[6] = UInt64(Self.offset(names.count) << 32 | text.count).littleEndian
        fill(0, CountersLayout.headerBytes)
    }
    deinit {
        trm_shared_page_unmap(memory, fileBytes)
        trm_shared_page_unmap(page, fileBytes)
        close(memoryFile)
        if mark >= 0 { close(mark) }
    }

    private static func offset(_ index: Int) -> Int {
        CountersLayout.headerBytes + index * CountersLayout.entryBytes
    }
    private func fill(_ offset: Int, _ bytes: Int) { _ = trm_shared_page_fill(memoryFile, page, offset, bytes) }

    /// Sets the counter at the place that its name had in the list. The last one of the list publishes all: one system call. Where the
    /// disk has no room for it, readers see what was there before.
    public func set(_ index: Int, _ value: UInt64) {
        precondition(index >= 0 && index < count)
        memory.storeBytes(
            of: value.littleEndian, toByteOffset: Self.offset(index) + CountersLayout.valueOffset, as: UInt64.self)
        guard index == count - 1 else { return }
        if shownCount != count {
            // A reader must not find the new counters before their values.
            fill(0, usedBytes)
            memory.storeBytes(of: UInt64(count).littleEndian, toByteOffset: 8, as: UInt64.self)
            shownCount = count
        }
        memory.storeBytes(of: trm_monotonic_nanoseconds().littleEndian, toByteOffset: 32, as: UInt64.self)
        fill(0, usedBytes)
    }
}

/// The reading side, in any process.
public final class CountersReader {
    private let base: UnsafeMutableRawPointer
    private let bytes: Int
    private let path: String

    public init(path: String) throws(CountersPageError) {
        var error: Int32 = 0
        // Another release may have more counters, or fewer.
        var status = stat()
        let bytes = max(stat(path, &status) == 0 ? Int(status.st_size) : 0, CountersLayout.fileBytes(entries: 0))
        guard let page = trm_shared_page_map(path, bytes, false, &error) else {
            throw CountersPageError(
                description: "there is no counters page at \(path) (\(String(cString: strerror(-error)))); a replica "
                    + "makes it in its data directory when it starts")
        }
        let word = UInt64(littleEndian: trm_load_acquire_u64(page.assumingMemoryBound(to: UInt64.self)))
        guard UInt32(truncatingIfNeeded: word) == CountersLayout.magic, word >> 32 == UInt64(CountersLayout.version)
        else {
            trm_shared_page_unmap(page, bytes)
            throw CountersPageError(
                description: word == 0
                    ? "\(path) is empty: the replica is starting, or its disk was full"
                    : "\(path) is not a counters page of version \(CountersLayout.version): read it with the trireme "
                        + "that wrote it")
        }
        base = page
        self.bytes = bytes
        self.path = path
    }
    deinit { trm_shared_page_unmap(base, bytes) }

    private func word(_ byteOffset: Int) -> UInt64 {
        UInt64(littleEndian: trm_load_acquire_u64((base + byteOffset).assumingMemoryBound(to: UInt64.self)))
    }

    public var processID: Int32 { Int32(truncatingIfNeeded: word(16)) }
    /// Nanoseconds since 1970.
    public var startNanoseconds: UInt64 { word(24) }
    /// Whether the writer is there. Where it has not marked the file, a process that reused its number is mistaken for it.
    public var isLive: Bool { word(40) == 1 ? trm_file_is_marked(path) : kill(processID, 0) == 0 || errno == EPERM }

    /// Whether the writer lives and has not written for ``Readiness/hungNanoseconds``. It may take a third of a second to say so.
    public func isHung() -> Bool {
        let (writtenAt, now) = (word(32), trm_monotonic_nanoseconds())
        guard writtenAt > 0, max(now, writtenAt) - min(now, writtenAt) > Readiness.hungNanoseconds, isLive else {
            return false
        }
        // A container may have a monotonic clock of its own. A replica at rest writes four times a second.
        for _ in 0..<35 where word(32) == writtenAt { usleep(10_000) }
        return word(32) == writtenAt
    }

    /// Where the replica's threads run, and then any warnings about its machine. The text follows the last entry. Earlier releases have none.
    public var notes: [String] {
        let (offset, count) = (Int(word(48) >> 32), Int(word(48) & 0xFFFF_FFFF))
        guard offset + count <= bytes else { return [] }
        return UnsafeRawBufferPointer(start: base + offset, count: count).split(separator: 10).map {
            String(decoding: $0, as: UTF8.self)
        }
    }
    /// Names and values, in the writer's order.
    public var entries: [(name: String, value: UInt64)] {
        let count = min(
            Int(truncatingIfNeeded: word(8) & 0xFFFF_FFFF),
            (bytes - CountersLayout.headerBytes) / CountersLayout.entryBytes)
        return (0..<count).map { index in
            let offset = CountersLayout.headerBytes + index * CountersLayout.entryBytes
            let bytes = UnsafeRawBufferPointer(start: base + offset, count: CountersLayout.nameBytes)
            let name = String(decoding: bytes.prefix { $0 != 0 }, as: UTF8.self)
            return (name, word(offset + CountersLayout.valueOffset))
        }
    }

    public subscript(name: String) -> UInt64? { entries.first { $0.name == name }?.value }
}
