// Memory for batches and snapshots that a state machine's tests make: elsewhere it belongs to the replica.

/// Bytes that do not move.
final class OwnedBytes {
    let bytes: UnsafeMutableRawBufferPointer

    init(count: Int) {
        bytes = .allocate(byteCount: max(count, 4), alignment: 8)
        bytes.initializeMemory(as: UInt8.self, repeating: 0)
    }
    convenience init(_ array: [UInt8]) {
        self.init(count: array.count)
        bytes.copyBytes(from: array)
    }
    deinit { bytes.deallocate() }
}
