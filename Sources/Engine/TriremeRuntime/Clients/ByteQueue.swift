// Replies that wait on the reactor's side. The reactor's thread.

/// Bytes that are added at the end and taken from the front.
///
/// What is left moves only once at least as much was taken, so that a byte costs two copies at most, however little is taken at a
/// time. An empty queue keeps some memory, and gives back what only a rare one needs.
struct ByteQueue {
    private static let keptBytes = 1 << 20
    private var bytes: [UInt8] = []
    private var head = 0

    var count: Int { bytes.count - head }

    mutating func append(_ new: UnsafeRawBufferPointer) { bytes.append(contentsOf: new) }

    func withBytes<R>(_ body: (UnsafeRawBufferPointer) -> R) -> R {
        bytes.withUnsafeBytes { body(UnsafeRawBufferPointer(rebasing: $0[head...])) }
    }

    mutating func removeFirst(_ count: Int) {
        head += count
        guard head * 2 >= bytes.count else { return }
        if head == bytes.count, bytes.capacity > Self.keptBytes {
            bytes = []
        } else {
            bytes.removeFirst(head)
        }
        head = 0
    }
}
