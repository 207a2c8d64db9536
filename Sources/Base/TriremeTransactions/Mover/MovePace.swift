// How fast a move copies.

/// How fast a move copies. It goes faster where it must, to keep up with the writes to its ranges.
public struct MovePace: Sendable, Equatable {
    /// `nil` where the move chooses.
    let bytesPerSecond: Double?

    /// At full speed while neither shard has clients. Otherwise it keeps them busy for a third of the time, in small steps.
    public static var automatic: MovePace { MovePace(bytesPerSecond: nil) }
    /// At full speed, whatever that costs the clients.
    public static var full: MovePace { MovePace(bytesPerSecond: .infinity) }
    /// At most so fast. Numbers below 1 count as 1.
    public static func mebibytesPerSecond(_ count: Int) -> MovePace {
        MovePace(bytesPerSecond: Double(max(1, count)) * Double(1 << 20))
    }
}

extension MovePace {
    /// As `--pace` takes it.
    package init?(word: some StringProtocol) {
        switch (String(word), Int(word)) {
        case ("auto", _): self = .automatic
        case ("full", _): self = .full
        case (_, let count?) where count > 0: self = .mebibytesPerSecond(count)
        default: return nil
        }
    }
}
