// Memory for encrypted batches, which the kernel reads until their sends complete. The reactor's thread.

/// The buffer that was freed last is used first, so few pages are ever touched and those stay in the cache.
struct EncryptedCopies: ~Copyable {
    private let memory: UnsafeMutableRawPointer
    private var free: [UnsafeMutableRawPointer]

    init(count: Int) {
        let memory = UnsafeMutableRawPointer.allocate(byteCount: count * EncryptedFrame.bytesMaximum, alignment: 64)
        self.memory = memory
        free = (0..<count).map { memory + $0 * EncryptedFrame.bytesMaximum }
    }
    deinit { memory.deallocate() }

    mutating func take() -> UnsafeMutableRawPointer? { free.popLast() }
    mutating func release(_ frame: EncryptedFrame) { free.append(frame.bytes.baseAddress!) }
}
