// Where the bytes of a large state go while it is encoded, so that they are never in memory at once.

/// Each function returns whether the encoder may go on.
struct Spill {
    typealias Sink = (UnsafeRawBufferPointer) -> Bool
    static var pieceBytes: Int { 32 << 10 }

    private let sink: Sink?
    private let limitBytes: Int
    private let owned: UnsafeRawBufferPointer
    private(set) var byteCount: Int = 0
    /// Whether a large table's entries may come as they are stored, and not in the table's order.
    var takesStoredOrder: Bool = true

    /// - Parameters:
    ///   - sink: `nil` to count the bytes.
    ///   - owned: memory whose tables the encoder may empty.
    init(to sink: Sink? = nil, limitBytes: Int = .max, owned: UnsafeRawBufferPointer = .init(start: nil, count: 0)) {
        (self.sink, self.limitBytes, self.owned) = (sink, limitBytes, owned)
    }

    var onlyCounts: Bool { sink == nil }
    func owns(_ value: UnsafeRawPointer) -> Bool {
        owned.baseAddress.map { (0..<owned.count).contains(value - $0) } ?? false
    }

    mutating func count(_ bytes: Int) -> Bool {
        byteCount += bytes
        return byteCount <= limitBytes
    }
    mutating func take(_ bytes: UnsafeRawBufferPointer) -> Bool { count(bytes.count) && sink?(bytes) != false }
    mutating func empty(_ buffer: inout WireBuffer) -> Bool {
        defer { buffer.count = 0 }
        return take(buffer.bytes)
    }
}
