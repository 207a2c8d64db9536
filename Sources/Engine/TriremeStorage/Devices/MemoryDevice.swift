// `durability: memory`: no disk. What is written to the log is gone; the engine keeps the last records in its buffers. A snapshot that another
// replica needs is kept for as long as that takes.
import Glibc
import TriremeCore

public struct MemoryDevice: StorageDevice, ~Copyable {
    /// More than a log has under way at once: its writes, a snapshot's chunks, a superblock, its reads.
    private static let capacity = 256
    private let completions: UnsafeMutablePointer<StorageCompletion>
    private var first = 0
    private var count = 0
    /// The two snapshot files.
    public private(set) var snapshots = [MemoryFile(), MemoryFile()]

    public init() { completions = .allocate(capacity: Self.capacity) }
    deinit { completions.deallocate() }
    public var isDurable: Bool { false }

    private mutating func complete(_ token: UInt64, _ result: Int) {
        precondition(count < Self.capacity, "more operations in flight than a log has")
        (completions + (first + count) % Self.capacity).initialize(to: StorageCompletion(token: token, result: result))
        count += 1
    }
    public mutating func write(
        _ file: StorageFile, at offset: UInt64, _ pieces: UnsafeBufferPointer<UnsafeRawBufferPointer>, token: UInt64
    ) {
        var bytes = 0
        for piece in pieces {
            if case .snapshot(let number) = file { snapshots[number].write(piece, at: Int(offset) + bytes) }
            bytes += piece.count
        }
        complete(token, bytes)
    }
    public mutating func discard(_ file: StorageFile) {
        guard case .snapshot(let number) = file else { return }
        snapshots[number] = MemoryFile()
    }
    /// Of the log nothing can be read back.
    public mutating func read(
        _ file: StorageFile, at offset: UInt64, into: UnsafeMutableRawBufferPointer, token: UInt64
    ) {
        guard case .snapshot(let number) = file, snapshots[number].read(at: Int(offset), into: into) else {
            return complete(token, -Int(ENODATA))
        }
        complete(token, into.count)
    }
    public mutating func next() -> StorageCompletion? {
        guard count > 0 else { return nil }
        defer {
            first = (first + 1) % Self.capacity
            count -= 1
        }
        return completions[first]
    }
    public mutating func readNow(
        _ file: StorageFile, at offset: UInt64, into: UnsafeMutableRawBufferPointer
    ) throws(StorageError) -> Int { 0 }
    public mutating func writeNow(
        _ file: StorageFile, at offset: UInt64, _ bytes: UnsafeRawBufferPointer
    ) throws(StorageError) {}
    public mutating func flushNow() throws(StorageError) {}
}
