// How long a snapshot's transfer leaves the disk to the log after each block (PROTOCOL §8). Pure: time is a value, in nanoseconds.

/// A transfer takes half of an idle disk's time. The more the log writes, the less it takes, down to `catchUpPercent`.
package struct DiskShare {
    /// What a working disk needs for a block at most. A stall is not work.
    private static var blockNanosecondsMaximum: UInt64 { 100_000_000 }

    private let percent: UInt64
    private let sharers: Sharers?
    private let blockBytes: UInt64
    /// Where the log ended after the last block.
    private var logEnd: UInt64 = 0

    package init(_ settings: EngineSettings, blockBytes: Int) {
        (percent, sharers, self.blockBytes) = (
            UInt64(settings.catchUpPercent), settings.diskSharers, UInt64(blockBytes)
        )
    }

    /// A block has kept the disk busy for so long.
    ///
    /// - Parameter outlived: snapshots that were replaced before all of them had arrived. Each halves the pause.
    package mutating func pause(after nanoseconds: UInt64, logEnd end: UInt64, outlived: Int, now: UInt64) -> UInt64 {
        let took = min(nanoseconds, Self.blockNanosecondsMaximum)
        let logged = min(end - exchange(&logEnd, with: end), 100 * blockBytes)
        let whole = 100 * (sharers?.divisor(ofPercent: percent, now: now) ?? 1)
        // The log gets twice the time that its bytes need. What other shards write is not known, so a shared disk counts as busy.
        let needed = sharers == nil ? took + 2 * took * logged / blockBytes : .max
        return min(needed, took * (whole - percent) / percent) >> UInt64(min(outlived, 32))
    }
}
