// Tells a longer route from a queue (docs/internals/transport.md#the-window). Pure: times are in nanoseconds.

/// Both raise the one-way delay. But the cluster's own queue grows packet by packet, and the member keeps receiving meanwhile. A longer route
/// raises the delay in one *jump*, during which nothing arrives, and the delay then stays level. After a mere pause it falls again.
package struct RouteWatch {
    /// The window's target for queues covers a smaller change.
    private static var leastJump: Int64 { 3_000_000 }
    /// The samples that have to show the new delay.
    private static var leastSamples: Int { 3 }
    /// Receipts do not count control messages, so a few of those look like a short silence on a slow link.
    private static var leastMissedBytes: Double { 16_000 }

    private struct Jump {
        let height: Int64
        /// Of the first late packet.
        let delay: Int64
        let sentAt: UInt64
        /// What the member got from all senders during the jump, and since.
        let bytesDuring: Int
        var bytesSince: Int = 0
        var samples: Int = 0
    }

    /// It includes the offset between the two clocks.
    private var lastDelay: Int64?
    private var inflowBytes: Int = 0
    private var jump: Jump?

    package init() {}

    /// Whether a jump waits for its confirmation.
    var hasJump: Bool { jump != nil }

    package mutating func note(inflowBytes bytes: Int) { inflowBytes += bytes }

    /// Returns by how much the route has grown, if this packet confirms that.
    package mutating func note(sentAt: UInt64, arrivedAt: UInt64) -> Int64? {
        let delay = Int64(bitPattern: arrivedAt &- sentAt)
        let (rise, bytes) = (delay &- (exchange(&lastDelay, with: delay) ?? delay), exchange(&inflowBytes, with: 0))
        guard var seen = jump.take(), (delay &- seen.delay).magnitude < seen.height / 4 else {
            if rise >= Self.leastJump { jump = Jump(height: rise, delay: delay, sentAt: sentAt, bytesDuring: bytes) }
            return nil
        }
        seen.bytesSince += bytes
        seen.samples += 1
        let span = sentAt - min(sentAt, seen.sentAt)
        guard seen.samples >= Self.leastSamples, span >= seen.height / 2 else {
            jump = seen
            return nil
        }
        let usualBytes = Double(seen.bytesSince) / Double(span) * Double(seen.height)
        return Double(seen.bytesDuring) < min(0.7 * usualBytes, usualBytes - Self.leastMissedBytes) ? seen.height : nil
    }
}
