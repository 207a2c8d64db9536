// How much of a snapshot is asked for at a time (PROTOCOL §8). Pure.

/// Doubles with each pull that arrives whole, and halves with each that does not. The donor spreads the pieces over time.
package struct PullWindow {
    /// Fewer than any receiver has buffers for.
    private static let leastPieces: Int = 8
    private static let mostBytes: Double = 64 * 1_048_576
    private var pieces: Int = leastPieces

    package init() {}

    var isWide: Bool { pieces > Self.leastPieces }
    package mutating func noteWhole() { pieces *= 2 }
    package mutating func noteLoss() { pieces /= 2 }

    /// It stays within what the link carries in a round trip. A donor sends at a share of that rate, so the wait between two pulls costs little.
    package mutating func nextBytes(pieceBytes: Int, linkBytesPerSecond: UInt64, roundTripNanoseconds: UInt64) -> Int {
        let useful = Int(min(Self.mostBytes, Double(linkBytesPerSecond) * Double(roundTripNanoseconds) / 1e9))
        pieces = max(Self.leastPieces, min(pieces, useful / pieceBytes))
        return pieces * pieceBytes
    }
}
