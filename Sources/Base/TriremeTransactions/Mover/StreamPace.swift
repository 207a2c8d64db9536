// How large the pieces of a stream are, and how long the mover pauses between them. Pure.

/// Small pieces with pauses leave the shards' other commands alone. Pieces grow on a long way, and when writes get ahead of the copy.
package struct StreamPace {
    /// Such a piece is mostly one command.
    package static var bytesMinimum: Int { 30 << 10 }
    /// A piece may be half as large again, and has to fit into the smallest `maximumReplyBytes`.
    package static var bytesMaximum: Int { 512 << 10 }
    /// A piece has so much for each second of a round trip.
    private static var bytesPerSecond: Double { Double(16 << 20) }

    package private(set) var pieceBytes: Int = bytesMinimum
    /// The quickest round, which shows the way's length and not the load.
    private var shortest: Duration = .seconds(1)

    package init() {}

    /// Returns the pause before the next piece.
    package mutating func note(took time: Duration, isBehind: Bool) -> Duration {
        guard !isBehind else {
            pieceBytes = min(2 * pieceBytes, Self.bytesMaximum)
            return .zero
        }
        shortest = min(shortest, time)
        let usual = Int(Self.bytesPerSecond * (shortest / .seconds(1)))
        pieceBytes = min(max(usual, Self.bytesMinimum, pieceBytes * 3 / 4), Self.bytesMaximum)
        return Self.pause(after: time)
    }

    /// The same for a pace that somebody has chosen. A piece has the bytes of 10 ms.
    package mutating func note(bytes: Int, took time: Duration, bytesPerSecond rate: Double) -> Duration {
        pieceBytes = max(Self.bytesMinimum, Int(min(rate / 100, Double(Self.bytesMaximum))))
        return max(.zero, .seconds(Double(bytes) / rate) - time)
    }

    /// A move keeps a nearby shard busy for a third of the time at most.
    package static func pause(after step: Duration) -> Duration { min(step * 2, .milliseconds(5)) }
}
