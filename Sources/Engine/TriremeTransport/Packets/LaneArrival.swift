// What the latest packets of one lane show of the batches that are on their way. Pure: time is a value, in nanoseconds.

/// It only delays requests, so it need not tell generations apart.
public struct LaneArrival {
    /// The batch of the last packet, and when that came.
    public private(set) var sequence: UInt64 = 0
    public private(set) var at: UInt64 = 0
    /// One bit for each of the last 64 batches.
    private var incomplete: UInt64 = 0

    mutating func note(sequence: UInt64, isComplete: Bool, now: UInt64) {
        (self.sequence, at) = (sequence, now)
        incomplete = isComplete ? incomplete & ~(1 &<< sequence) : incomplete | 1 &<< sequence
    }

    /// Whether some packets of a batch have come, and others are missing.
    public func isIncomplete(_ batch: UInt64) -> Bool {
        max(batch, sequence) - min(batch, sequence) < 64 && incomplete &>> batch & 1 != 0
    }
}
