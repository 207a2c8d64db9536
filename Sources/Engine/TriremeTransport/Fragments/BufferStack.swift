// Buffers that were provided and that the kernel does not have: for assemblies and for batches that come by unicast.
import TriremeCore

/// A buffer as the engine gave it.
public struct ProvidedBuffer: Sendable {
    public var number: UInt32
    /// Where the frame header shall land.
    public nonisolated(unsafe) var address: UnsafeMutableRawPointer

    public init(number: UInt32, address: UnsafeMutableRawPointer) {
        self.number = number
        self.address = address
    }
}

/// A stack of fixed capacity; the most recently used buffer is the one in cache.
public struct BufferStack: ~Copyable {
    private let storage: UnsafeMutablePointer<ProvidedBuffer>
    private let capacity: Int
    public private(set) var count = 0

    public init(capacity: Int) {
        self.capacity = capacity
        storage = .allocate(capacity: max(capacity, 1))
    }
    deinit { storage.deallocate() }

    public mutating func push(_ buffer: ProvidedBuffer) {
        precondition(count < capacity, "a buffer was provided twice")
        (storage + count).initialize(to: buffer)
        count += 1
    }
    public mutating func pop() -> ProvidedBuffer? {
        guard count > 0 else { return nil }
        count -= 1
        return storage[count]
    }
}
