// Lets a snapshot that somebody waits for use a disk that the log leaves idle (PROTOCOL §8). Pure.

/// The usual schedule spares the commands. Where hardly any come, it would only make an operator or another member wait.
struct SnapshotHaste {
    /// The log counts as idle while it writes less than one part in so many of what the snapshot writes.
    private static var idleRatio: UInt64 { 16 }

    private let isForOthers: Bool
    /// What other shards write to a shared disk is not known, so that counts as busy.
    private let ownsDisk: Bool
    private var logEnd: UInt64
    /// Whether the next block is written at once, and as fast as it comes.
    private(set) var isOn: Bool = false

    init(isForOthers: Bool = false, ownsDisk: Bool = false, logEnd: UInt64 = 0) {
        (self.isForOthers, self.ownsDisk, self.logEnd) = (isForOthers, ownsDisk, logEnd)
    }

    /// A block of the snapshot is durable.
    mutating func noteBlock(bytes: Int, isAskedFor: Bool, logEnd end: UInt64) {
        let logged = end - exchange(&logEnd, with: end)
        isOn = ownsDisk && (isAskedFor || isForOthers) && logged * Self.idleRatio <= UInt64(bytes)
    }
}
