// How many requests a client may have in flight, judged by the size of its recent replies. Pure.

/// A command that is ordered cannot wait for room for its reply. So the commands after it wait instead.
public struct ReplyWindow {
    private let counts: ClosedRange<Int>
    private let expectedBytes: Int
    /// About the largest recent reply.
    public private(set) var replyBytes: Int = 1
    /// So many replies like the recent ones fit.
    public private(set) var limit: Int
    /// For requests whose sender does not notice that they wait. It starts small, and doubles with each round trip that uses half of it.
    public private(set) var proven: Int

    /// - Parameter expectedBytes: of all replies in flight.
    public init(first: Int, counts: ClosedRange<Int>, expectedBytes: Int) {
        (self.counts, self.expectedBytes) = (counts, expectedBytes)
        (limit, proven) = (counts.upperBound, first)
    }

    /// - Parameter inFlight: requests before these outcomes came.
    public mutating func note(outcomes: Int, ofBytes bytes: Int, inFlight: Int) {
        replyBytes = max(bytes, replyBytes - replyBytes / 16)
        limit = max(counts.lowerBound, min(counts.upperBound, expectedBytes / replyBytes))
        proven = min(limit, max(proven, min(proven + outcomes, 2 * inFlight)))
    }
}
