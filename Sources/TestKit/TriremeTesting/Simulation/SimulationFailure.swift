// What a failed simulation tells its test.

/// A run of `simulate` has failed. Its description names the seed, what happened last, and how to run it again.
public struct SimulationFailure: Error, CustomStringConvertible {
    static let seedVariable = "TRIREME_SEED"
    static let traceVariable = "TRIREME_TRACE"
    private static let shownLines = 12

    /// The same seed gives the same run.
    public let seed: UInt64
    /// What is wrong.
    public let reason: String
    /// The error that the test's own code has thrown, if it has.
    public let cause: (any Error)?
    /// The faults and the elections of the run, oldest first, each with its virtual time.
    public let history: [String]

    /// The seed, the reason, the end of the history, and how to run it again.
    public var description: String {
        var lines = ["seed \(seed): \(reason)"]
        if history.count > Self.shownLines { lines.append("    … \(history.count - Self.shownLines) earlier lines") }
        lines += history.suffix(Self.shownLines).map { "    " + $0 }
        lines.append(
            "To run it again, set \(Self.seedVariable)=\(seed) or pass `seed: \(seed)`. \(Self.traceVariable)=1 prints the history as it happens."
        )
        return lines.joined(separator: "\n")
    }
}
