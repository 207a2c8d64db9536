// How many of its own batches a member leaves undecided.

/// An origin's links share one uplink, and never quite fairly. At its full window the faster ones take it all, and the last member has to fetch
/// what is still queued for it. So the window shrinks while one link lags. It keeps half, since that link's member may lie.
struct SendWindow {
    /// A link with so long a queue is slow for reasons of its own.
    private static let hopelessCount: Int = 32

    private let full: Int
    private let faults: Int
    /// By member: the large messages that are on their way to it.
    private var queued: [Int]
    /// By so many batches the window shrinks. Each turn asks for the window several times, so `note` computes this.
    private var lag: Int = 0

    init(_ settings: MemberSettings, _ terms: ClusterTerms) {
        (full, faults, queued) = (settings.windowBatches, terms.faults, Array(repeating: 0, count: terms.members))
    }

    mutating func note(queued count: Int, for member: Int) {
        queued[member] = count < Self.hopelessCount ? count : 0
        let longest = queued.max() ?? 0
        // More than f links have at least this queue.
        let usual = queued.lazy.filter { [queued, faults] own in queued.count { $0 >= own } > faults }.max() ?? 0
        lag = max(longest - usual - 1, 0)
    }

    /// - Parameter isDistant: near members fetch from each other at little cost.
    func batches(isDistant: Bool) -> Int { isDistant ? max(full - lag, (full + 1) / 2) : full }
}
