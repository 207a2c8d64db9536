// Latencies in a replica's shared page: counted by the thread that executes, read by the process that reports.
//
// The buckets are HdrHistogram's for two significant digits, so what was counted becomes one of its histograms by copying
// counts. HdrHistogram itself does not record here: its counts are an array of one process, and these words belong to two.
import CTrireme
import Histogram
import TriremeConfiguration
import TriremeTerminal

/// Where a latency is counted: one bucket for each nanosecond up to 256, then 128 of equal width for each doubling, so a
/// bucket is at most 0.8 % wide.
package enum LatencyBuckets {
    private static let bits = 7
    private static let perDoubling = 1 << bits
    /// Latencies are cut at 2^40 ns, eighteen minutes.
    private static let exponents = 40
    package static let count = (exponents - bits + 1) * perDoubling
    package static let highestNanoseconds: UInt64 = 1 << exponents - 1

    @inline(__always)
    package static func index(nanoseconds: UInt64) -> Int {
        let value = min(nanoseconds, highestNanoseconds)
        guard value >= UInt64(perDoubling) else { return Int(truncatingIfNeeded: value) }
        let shift = 63 - value.leadingZeroBitCount - bits
        return shift &* perDoubling &+ Int(truncatingIfNeeded: value >> UInt64(shift))
    }

    /// The lowest value that is counted in the same bucket.
    @inline(__always)
    static func lowest(besides nanoseconds: UInt64) -> UInt64 {
        let value = min(nanoseconds, highestNanoseconds)
        let shift = max(0, 63 - (value | 1).leadingZeroBitCount - bits)
        return (value >> UInt64(shift)) << UInt64(shift)
    }

    /// The highest value that is counted in a bucket, in nanoseconds: what HdrHistogram reports for it.
    package static func nanoseconds(index: Int) -> UInt64 {
        guard index >= perDoubling else { return UInt64(index) }
        let shift = index / perDoubling - 1
        return (UInt64(index - shift * perDoubling) + 1) << UInt64(shift) - 1
    }
}

/// The writing side, over ``LatencyBuckets/count`` words of shared memory. One thread writes; 1 to 2 ns a call.
package struct LatencyRecorder {
    private let words: UnsafeMutablePointer<UInt64>

    package init(_ words: UnsafeMutablePointer<UInt64>) { self.words = words }

    @inline(__always)
    package func record(nanoseconds: UInt64, count: UInt64) {
        let word = words + LatencyBuckets.index(nanoseconds: nanoseconds)
        trm_store_relaxed_u64(word, word.pointee &+ count)
    }

    /// Records `count` latencies, of which each is shorter than the one before by `interval` nanoseconds: those of commands that were sent at even
    /// times and answered together. Several fall into each bucket, and are counted at once.
    package func record(from nanoseconds: UInt64, every interval: Double, count: Int) {
        // In parts of a nanosecond, so that whole numbers do.
        let parts: UInt64 = 1 << 16
        let step = max(1, UInt64(min(interval, Double(LatencyBuckets.highestNanoseconds)) * Double(parts)))
        var latency = min(nanoseconds, LatencyBuckets.highestNanoseconds) * parts
        var left = UInt64(count)
        while left > 0 {
            let lowest = LatencyBuckets.lowest(besides: latency / parts) * parts
            let here = min(left, (latency - lowest) / step + 1)
            record(nanoseconds: latency / parts, count: here)
            latency -= min(latency, here * step)
            left -= here
        }
    }
}

/// What was counted up to a moment; differences and sums of such.
package struct LatencyCounts: Sendable, Equatable {
    private var counts: [UInt64]

    package init() { counts = Array(repeating: 0, count: LatencyBuckets.count) }
    package init(reading words: UnsafePointer<UInt64>) {
        counts = (0..<LatencyBuckets.count).map { trm_load_relaxed_u64(words + $0) }
    }

    package static func + (a: LatencyCounts, b: LatencyCounts) -> LatencyCounts {
        var sum = a
        for index in 0..<sum.counts.count { sum.counts[index] &+= b.counts[index] }
        return sum
    }
    package static func - (a: LatencyCounts, b: LatencyCounts) -> LatencyCounts {
        var difference = a
        for index in 0..<difference.counts.count { difference.counts[index] &-= b.counts[index] }
        return difference
    }

    /// The buckets that are not empty, so that the histograms of several reports can be merged.
    package var json: JSON {
        let used = counts.indices.filter { counts[$0] > 0 }
        return .members([
            "nanoseconds": .array(used.map { .unsigned(LatencyBuckets.nanoseconds(index: $0)) }),
            "counts": .array(used.map { .unsigned(counts[$0]) }),
        ])
    }
    package init(_ json: JSON) {
        self.init()
        for case (.integer(let value), .integer(let count)) in zip(json["nanoseconds"].items, json["counts"].items) {
            counts[LatencyBuckets.index(nanoseconds: UInt64(clamping: value))] = min(UInt64(clamping: count), 1 << 44)
        }
    }

    package var total: UInt64 { counts.reduce(0, &+) }

    /// The same as a histogram of nanoseconds.
    package var histogram: Histogram<UInt64> {
        var histogram = Histogram<UInt64>(
            lowestDiscernibleValue: 1, highestTrackableValue: LatencyBuckets.highestNanoseconds,
            numberOfSignificantValueDigits: .two)
        for index in counts.indices where counts[index] > 0 {
            histogram.record(LatencyBuckets.nanoseconds(index: index), count: counts[index])
        }
        return histogram
    }

    package var percentiles: LatencyPercentiles { LatencyPercentiles(histogram) }
    /// The latency that `fraction` of all commands did not exceed, in microseconds; 0 when there were none.
    package func microseconds(at fraction: Double) -> Double { percentiles.microseconds(at: fraction) }
}

/// Percentiles of a finished measurement, by HdrHistogram.
package struct LatencyPercentiles: Sendable {
    package let histogram: Histogram<UInt64>

    package init(_ histogram: Histogram<UInt64>) { self.histogram = histogram }

    /// The latency that `fraction` of all commands did not exceed, in microseconds; 0 when there were none.
    package func microseconds(at fraction: Double) -> Double {
        guard histogram.totalCount > 0 else { return 0 }
        return Double(histogram.valueAtPercentile(fraction * 100)) / 1_000
    }
    package var maximumMicroseconds: Double { Double(histogram.max) / 1_000 }

    /// The usual ones, by the names that reports give them.
    package var json: JSON {
        .members([
            "p50": .number(microseconds(at: 0.5)), "p90": .number(microseconds(at: 0.9)),
            "p99": .number(microseconds(at: 0.99)), "p999": .number(microseconds(at: 0.999)),
            "p9999": .number(microseconds(at: 0.9999)), "max": .number(maximumMicroseconds),
        ])
    }

    /// The usual ones, for the final table.
    var line: String {
        let p = { (fraction: Double) in Format.duration(microseconds: microseconds(at: fraction)) }
        return "p50 \(p(0.5))  p90 \(p(0.9))  p99 \(p(0.99))  p99.9 \(p(0.999))  max "
            + Format.duration(microseconds: maximumMicroseconds)
    }

    /// The percentile distribution as HdrHistogram's tools print and plot it (`.hgrm`); values are microseconds.
    package var hgrm: String {
        var text = ""
        histogram.outputPercentileDistribution(to: &text, outputValueUnitScalingRatio: 1_000)
        return text
    }
}
