// Gives the memory of unused buffers back to the kernel while a shard rests. The reactor's thread.
import CTrireme
import TriremeCore

/// Goes through the pool once after each busy period, a few buffers in each turn.
public struct BufferTrim {
    /// A shard that rests only for moments keeps its memory.
    private static let afterNanoseconds: UInt64 = 2_000_000_000
    /// Less traffic than this has touched too few pages to be worth the system calls.
    private static let leastBytes: UInt64 = 256 << 10
    /// A command that arrives meanwhile waits for so many system calls at most.
    private static let buffersPerTurn: Int = 16

    private var restsSince: UInt64?
    private var trimmedAtBytes: UInt64 = 0
    /// The buffers that this pass has not looked at.
    private var left: Range<Int> = 0..<0

    public init() {}

    /// - Parameters:
    ///   - trafficBytes: all that has passed through the buffers.
    ///   - isAwaitingData: whether the network has a receive buffer. It verifies what arrives there later, so a datagram is lost at worst.
    /// - Returns: how many system calls it made.
    public mutating func turn(
        isResting: Bool, trafficBytes: UInt64, pool: BufferPool, now: UInt64, isAwaitingData: (UInt32) -> Bool
    ) -> UInt64 {
        restsSince = isResting ? restsSince ?? now : nil
        guard let restsSince, now >= restsSince + Self.afterNanoseconds else { return 0 }
        if trafficBytes >= trimmedAtBytes + Self.leastBytes { (trimmedAtBytes, left) = (trafficBytes, 0..<pool.count) }
        var calls: UInt64 = 0
        for buffer in left.prefix(Self.buffersPerTurn).lazy.map(UInt32.init) {
            // A batch that came early waits in its buffer, and the pool knows no holder of it.
            let isUnused = pool.kind(buffer) != .receive || isAwaitingData(buffer)
            guard isUnused, pool.holds(buffer).isEmpty, !pool.isSending(buffer) else { continue }
            // The first page stays, so a small batch after the pause meets no page fault.
            trm_memory_release(pool.frame(buffer) + Limits.pageBytes, pool.strideBytes - 2 * Limits.pageBytes)
            calls += 1
        }
        left = left.dropFirst(Self.buffersPerTurn)
        return calls
    }
}
