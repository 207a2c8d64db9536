// Finds how many writes the log should keep in flight. Pure: time is a value, in nanoseconds.

/// A network volume takes a millisecond for any write, and works on many at once. There a record should not wait for the write before it. A disk
/// that does one write after the other gains nothing from that, and a fast one is better off with few large writes.
///
/// A serial disk ends two writes at least one *latency* apart, which is the time of a small write alone. So each write that ends sooner after
/// the one before it shows that the disk has worked on both, and raises the depth. Other writes that overlap lower it.
package struct WriteDepth {
    package static var maximum: Int { 8 }
    /// Writes begin no closer than this, since each costs CPU time.
    private static var gapNanoseconds: UInt64 { 400_000 }
    /// On a disk that seems serial, one of so many writes overlaps, to see whether it still is.
    private static var probeEvery: Int { 16 }
    /// The depth holds while one of so many overlapping writes ends early. The bytes of large writes often hide it.
    private static var creditPerWrite: Int { 8 }

    /// The time of a quick small write that is alone on the disk; 0 before the first.
    private var loneLatency: UInt64 = 0
    /// No more than that. A full log has no small writes, so the others have to show when the disk has become quicker.
    private var latency: UInt64 = 0
    private var credit: Int = 0
    private var (begunAt, endedAt): (UInt64, UInt64) = (0, 0)
    private var writesSinceOverlap: Int = 0

    package init() {}

    private var isSlow: Bool { latency >= 2 * Self.gapNanoseconds }
    private var depth: Int { 1 + (credit + Self.creditPerWrite - 1) / Self.creditPerWrite }
    /// How long a write only travels, and waits in no queue. The window of own batches grows by that time.
    package var travelNanoseconds: UInt64 { isSlow && credit > 0 ? latency : 0 }

    /// When another write may begin beside those in flight. Even gaps keep the longest wait short.
    package func opensAt(inFlight: Int) -> UInt64 {
        guard isSlow, inFlight < max(depth, writesSinceOverlap >= Self.probeEvery ? 2 : 1) else { return .max }
        return begunAt + max(Self.gapNanoseconds, latency / UInt64(Self.maximum))
    }

    package mutating func noteBegun(inFlight: Int, now: UInt64) {
        assert(depth <= Self.maximum, "a depth beyond the log's slots")
        (begunAt, writesSinceOverlap) = (now, inFlight > 0 ? 0 : writesSinceOverlap + 1)
    }

    package mutating func noteEnded(begunAt: UInt64, isSmall: Bool, now: UInt64) {
        let (took, overlapped) = (now - begunAt, begunAt < endedAt)
        // Under load a write also waits in queues, perhaps behind those of other processes. Only a log that has idled sees a rise.
        if isSmall, !overlapped, took < loneLatency || loneLatency == 0 || begunAt - endedAt > 2 * took {
            let step = loneLatency / 8
            loneLatency = loneLatency == 0 ? took : min(max(took, loneLatency - step), loneLatency + step, 2 * took)
        }
        latency = min(loneLatency, Self.follow(latency, took))
        loneLatency = min(loneLatency, 2 * latency)
        if overlapped {
            // A write that takes several latencies has waited for bandwidth, and more in flight would only wait longer.
            let isEarly = 4 * (now - endedAt) < 3 * latency && took < 3 * latency
            credit =
                isEarly
                ? min(credit + Self.creditPerWrite, (Self.maximum - 1) * Self.creditPerWrite) : max(0, credit - 1)
        }
        endedAt = now
    }

    /// Settles near the quickest tenth of the samples. One stall, or one lucky write, changes little.
    private static func follow(_ estimate: UInt64, _ sample: UInt64) -> UInt64 {
        estimate == 0 ? sample : min(max(sample, estimate - estimate / 8), estimate + estimate / 64 + 1)
    }
}
