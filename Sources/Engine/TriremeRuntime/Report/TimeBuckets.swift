// How often something took how long, in buckets that a collector adds up over replicas and over time.
import CTrireme

/// One thread counts, and any other reads.
public final class TimeBuckets: @unchecked Sendable {
    /// The longest time of each bucket but the last, which has no end.
    public static let bounds: [UInt64] = [
        50_000, 100_000, 250_000, 500_000, 1_000_000, 2_500_000, 5_000_000, 10_000_000, 25_000_000, 50_000_000,
        100_000_000,
        250_000_000, 500_000_000, 1_000_000_000, 2_500_000_000, 5_000_000_000, 10_000_000_000,
    ]

    /// What was counted up to a moment.
    public struct Counts: Sendable, Equatable {
        /// One for each bound, and the rest.
        public var buckets: [UInt64]
        public var sumNanoseconds: UInt64

        public init(
            buckets: [UInt64] = Array(repeating: 0, count: TimeBuckets.bounds.count + 1), sumNanoseconds: UInt64 = 0
        ) {
            self.buckets = buckets
            self.sumNanoseconds = sumNanoseconds
        }
        public var count: UInt64 { buckets.reduce(0, &+) }

        public static func - (a: Counts, b: Counts) -> Counts {
            Counts(
                buckets: zip(a.buckets, b.buckets).map { $0 &- $1 },
                sumNanoseconds: a.sumNanoseconds &- b.sumNanoseconds)
        }

        /// The time that `fraction` did not exceed, as far as the buckets tell: a straight line between their bounds. `nil` where there were none.
        public func nanoseconds(at fraction: Double) -> Double? {
            let count = count
            guard count > 0 else { return nil }
            var left = fraction * Double(count)
            for (place, bucket) in buckets.enumerated() {
                guard Double(bucket) < left || bucket == 0 else {
                    let lower = place == 0 ? 0 : Double(TimeBuckets.bounds[place - 1])
                    let upper = place < TimeBuckets.bounds.count ? Double(TimeBuckets.bounds[place]) : lower
                    return lower + (upper - lower) * left / Double(bucket)
                }
                left -= Double(bucket)
            }
            return Double(TimeBuckets.bounds.last!)
        }
    }

    private let words: UnsafeMutablePointer<UInt64>
    private static let wordCount = bounds.count + 2

    public init() {
        words = .allocate(capacity: Self.wordCount)
        words.initialize(repeating: 0, count: Self.wordCount)
    }
    deinit { words.deallocate() }

    public func count(nanoseconds: UInt64, times: UInt64 = 1) {
        var place = 0
        while place < Self.bounds.count, nanoseconds > Self.bounds[place] { place += 1 }
        trm_store_relaxed_u64(words + place, words[place] &+ times)
        let sum = words + Self.wordCount - 1
        trm_store_relaxed_u64(sum, sum.pointee &+ nanoseconds &* times)
    }

    public var counts: Counts {
        Counts(
            buckets: (0..<Self.wordCount - 1).map { trm_load_relaxed_u64(words + $0) },
            sumNanoseconds: trm_load_relaxed_u64(words + Self.wordCount - 1))
    }
}
