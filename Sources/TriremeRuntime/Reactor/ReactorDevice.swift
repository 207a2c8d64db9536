// The two kinds of storage that a reactor runs.
import TriremeStorage

/// A device whose completions come from the reactor's ring.
public protocol ReactorDevice: StorageDevice, ~Copyable {
    mutating func complete(token: UInt64, result: Int32)
    /// Waits until nothing is in flight, for so long at most. Returns whether nothing is.
    @discardableResult mutating func drain(nanoseconds: UInt64) -> Bool
    /// For benchmarks: each operation takes `factor` times as long. 0 and 1 change nothing.
    mutating func slowDown(by factor: UInt64)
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
    public mutating func slowDown(by factor: UInt64) {}
    public func image(of file: SnapshotFile, _ options: ReactorOptions) -> MemorySnapshot? {
        MemorySnapshot(file, on: self, identity: options.identity, partitions: options.partitions)
    }
}
