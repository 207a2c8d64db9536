// The two kinds of storage that a reactor runs.
import TriremeStorage

/// A device whose completions come from the reactor's ring.
public protocol ReactorDevice: StorageDevice, ~Copyable {
    mutating func complete(token: UInt64, result: Int32)
    /// Waits until nothing is in flight, for so long at most. Returns whether nothing is.
    @discardableResult mutating func drain(nanoseconds: UInt64) -> Bool
    /// The replica has ended in order, and nothing is in flight.
    ///
    /// - Parameter end: the time of the monotonic clock until which it may wait for a disk.
    mutating func noteEnd(until end: UInt64)
    /// For benchmarks: each operation takes `factor` times as long. 0 and 1 change nothing.
    mutating func slowDown(by factor: UInt64)
    /// When the next completion that was held back may be taken.
    var heldUntil: UInt64 { get }
    /// A snapshot for another thread to read; `nil` where it is on a disk.
    func image(of file: SnapshotFile, _ options: ReactorOptions) -> MemorySnapshot?
}
extension RingDevice: ReactorDevice {
    public func image(of file: SnapshotFile, _ options: ReactorOptions) -> MemorySnapshot? { nil }
}
extension MemoryDevice: ReactorDevice {
    /// It completes by itself; nothing comes from the ring.
    public mutating func complete(token: UInt64, result: Int32) {}
    public mutating func drain(nanoseconds: UInt64) -> Bool { true }
    public mutating func noteEnd(until end: UInt64) {}
    public mutating func slowDown(by factor: UInt64) {}
    public var heldUntil: UInt64 { .max }
    public func image(of file: SnapshotFile, _ options: ReactorOptions) -> MemorySnapshot? {
        MemorySnapshot(file, on: self, identity: options.identity, partitions: options.partitions)
    }
}
