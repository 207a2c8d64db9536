// What a simulated read asks and what it is answered, and how both are encoded for the way through the gateway.
import TriremeStateMachine

struct ReadQuery {
    /// Its number in the ``ReadBook``.
    var id: Int
    /// The answer changes whenever the time reaches a multiple of this; 0: never.
    var leaseMicroseconds: UInt64

    /// When an answer that was found at `timestamp` changes.
    func expiry(after timestamp: UInt64) -> UInt64 {
        leaseMicroseconds == 0 ? .max : (timestamp / leaseMicroseconds + 1) * leaseMicroseconds
    }
}

extension ReadQuery {
    private static let leastBytes = 16

    init?(_ bytes: UnsafeRawBufferPointer) {
        guard bytes.count >= Self.leastBytes else { return nil }
        id = bytes.loadUnaligned(as: Int.self)
        leaseMicroseconds = bytes.loadUnaligned(fromByteOffset: 8, as: UInt64.self)
    }
    /// Lengths vary, so that padding is tested.
    func withBytes<Result>(_ body: (UnsafeRawBufferPointer) -> Result) -> Result {
        withUnsafeBytes(of: (id, leaseMicroseconds, UInt64.max)) {
            body(UnsafeRawBufferPointer(rebasing: $0[..<(Self.leastBytes + id % 8)]))
        }
    }
}

/// The state that a read has seen.
package struct ReadAnswer: BitwiseCopyable {
    package var id: Int
    /// How many batches and commands it had executed, and the hash chained over them.
    package var batches = 0
    package var commands = 0
    package var chain: UInt64 = 0
    package var timestamp: UInt64 = 0
    package var expiresAt = UInt64.max
    /// A snapshot had replaced a part of it.
    package var isPartial = false
    package init(id: Int) { self.id = id }
}

extension ReadAnswer {
    private static let bytes = MemoryLayout<Self>.size

    init?(_ bytes: UnsafeRawBufferPointer) {
        guard bytes.count == Self.bytes else { return nil }
        self = bytes.loadUnaligned(as: Self.self)
    }
    func write(to replies: inout ReplyWriter) {
        replies.expires(at: expiresAt)
        replies.write(withUnsafeBytes(of: self) { Array($0) })
    }
}
