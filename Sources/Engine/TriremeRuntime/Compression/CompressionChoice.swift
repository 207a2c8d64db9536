// Which batches `compression: automatic` tries to compress. Pure: time is a value, in nanoseconds.

/// Begins when a disk or a link has been the bottleneck for a while, and goes on as long as commands flow no slower than they did before. So it
/// ends where the CPUs become the bottleneck at a lower rate, and where the load falls.
package struct CompressionChoice {
    /// Windows for averaging, and not timeouts. The second is longer, since ending by mistake costs more than beginning by mistake.
    private static let plainNanoseconds: UInt64 = 200_000_000
    private static let compressingNanoseconds: UInt64 = 500_000_000
    /// After so long it measures again without compression, since the load or the bottleneck may have changed. That costs one plain window.
    private static let reviewNanoseconds: UInt64 = 8_000_000_000
    /// The pause after compression has not paid. It doubles each time, so that trials end up taking 3 % of the time.
    private static let pauseNanoseconds: ClosedRange<UInt64> = 1_000_000_000...16_000_000_000
    /// Most batches that are passed over after one that has not shrunk.
    private static let mostSkips: Int = 64

    package private(set) var isCompressing: Bool = false
    /// The present window: its start, its bytes before compression, and those of them that met a bottleneck.
    private var since: UInt64?
    private var bytes: UInt64 = 0
    private var heldBytes: UInt64 = 0
    /// Bytes a millisecond in the last window before compression began.
    private var plainRate: UInt64 = 0
    private var beganAt: UInt64 = 0
    private var pausedUntil: UInt64 = 0
    private var pause: UInt64 = Self.pauseNanoseconds.lowerBound
    private var skips: Int = 0
    private var skipsLeft: Int = 0

    package init() {}

    /// Whether to try this batch. If so, ``noteTry(hasShrunk:)`` follows.
    package mutating func tries(bytes count: Int, isBottleneck: Bool, now: UInt64) -> Bool {
        let elapsed = now - (since ?? now)
        let window = isCompressing ? Self.compressingNanoseconds : Self.plainNanoseconds
        if elapsed >= window {
            // A window that ends with a long pause says nothing about the rate.
            if elapsed > 4 * window {
                isCompressing = false
            } else {
                judge(rate: bytes / (elapsed / 1_000_000), isHeld: heldBytes > bytes / 2, now: now)
            }
            (since, bytes, heldBytes) = (nil, 0, 0)
        }
        since = since ?? now
        bytes += UInt64(count)
        if isBottleneck { heldBytes += UInt64(count) }
        guard isCompressing else { return false }
        guard skipsLeft > 0 else { return true }
        skipsLeft -= 1
        return false
    }

    package mutating func noteTry(hasShrunk: Bool) {
        skips = hasShrunk ? 0 : min(Self.mostSkips, 2 * skips + 1)
        skipsLeft = skips
    }

    private mutating func judge(rate: UInt64, isHeld: Bool, now: UInt64) {
        guard isCompressing else {
            (isCompressing, plainRate, beganAt) = (isHeld && now >= pausedUntil, rate, now)
            return
        }
        if rate < plainRate - plainRate / 16 {
            (isCompressing, pausedUntil) = (false, now + pause)
            pause = min(2 * pause, Self.pauseNanoseconds.upperBound)
        } else {
            isCompressing = now - beganAt < Self.reviewNanoseconds
            // A gain within the noise is no reason to try again sooner.
            if rate > plainRate + plainRate / 4 { pause = Self.pauseNanoseconds.lowerBound }
        }
    }
}
