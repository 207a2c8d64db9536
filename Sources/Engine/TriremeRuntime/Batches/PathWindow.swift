// Widens the window of own batches by those that are only travelling (PROTOCOL §3.5). Pure: time is a value, in nanoseconds.

/// At 10 Gbit/s, a round trip of 1 ms holds 20 batches. They wait in no queue, so they come on top of the window.
struct PathWindow {
    /// The rate is averaged over at least so long.
    private static var periodNanoseconds: UInt64 { 5_000_000 }

    /// A quarter of the window may travel before it widens. Within one building, more would only add latency.
    private let coveredBatches: Int
    private let most: Int
    private var last: (at: UInt64, executed: UInt64) = (0, 0)
    private var dueAt: UInt64
    private(set) var batches: Int = 0

    init(window: Int, most: Int) { (coveredBatches, self.most, dueAt) = (window / 4, most, most > 0 ? 0 : .max) }

    func isDue(now: UInt64) -> Bool { now >= dueAt }

    /// - Parameter roundTrip: the time from a batch to its decision, as far as distance explains it.
    mutating func review(executed: UInt64, roundTrip: UInt64, now: UInt64) {
        let travelling = Double(executed - last.executed) * Double(roundTrip) / Double(now - last.at + 1)
        batches = max(Int(min(travelling, Double(most + coveredBatches))) - coveredBatches, batches * 3 / 4)
        (last, dueAt) = ((now, executed), now + max(Self.periodNanoseconds, roundTrip))
    }
}
