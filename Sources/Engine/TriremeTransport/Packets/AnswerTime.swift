// How long an answer usually takes, and when it is overdue. Pure: times are in nanoseconds.

/// A smoothed time with its mean deviation, as TCP keeps them for its round trip.
public struct AnswerTime: Sendable {
    /// Timers and wake-ups are not more exact than this.
    private static var leastTimeout: UInt64 { 100_000 }

    /// 0 until there is a sample.
    public private(set) var smoothed: UInt64 = 0
    private var deviation: UInt64 = 0

    public init() {}

    public mutating func note(_ sample: UInt64) {
        guard smoothed > 0 else {
            (smoothed, deviation) = (max(sample, 1), sample / 2)
            return
        }
        deviation = (3 * deviation + max(sample, smoothed) - min(sample, smoothed)) / 4
        smoothed = max(1, (7 * smoothed + sample) / 8)
    }
    /// Counts a sample as at most the timeout. One paused thread then does not delay the next probes, while a lasting change still shows.
    public mutating func noteCapped(_ sample: UInt64) { note(min(sample, timeout ?? .max)) }

    /// `nil` until there is a sample.
    public var timeout: UInt64? {
        smoothed == 0 ? nil : max(Self.leastTimeout, smoothed + max(4 * deviation, smoothed / 4))
    }
}
