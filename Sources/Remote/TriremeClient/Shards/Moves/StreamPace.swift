// How large the pieces of a stream are, and how long the mover pauses between them. Pure.

/// Small pieces with pauses leave the shards' other commands alone. Pieces grow on a long way, and when writes get ahead of the copy.
package struct StreamPace {
    package static var bytesMinimum: Int { 64 << 10 }
    /// A piece may be half as large again, and has to fit into the smallest `maximumReplyBytes`.
    package static var bytesMaximum: Int { 512 << 10 }
    private static var bytesPerSecond: Double { Double(32 << 20) }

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
        return min(time, .milliseconds(2))
    }
}
