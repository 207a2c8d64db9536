// Whether the member that gives a snapshot is so slow that another one is asked for it (PROTOCOL §8, which donor).

struct DonorPace {
    private static var pauseNanosecondsMaximum: UInt64 { 10_000_000_000 }

    /// When the donor's first and last piece came.
    private var given: (firstAt: UInt64, lastAt: UInt64)?
    private var longestPause: UInt64 = 0
    /// Whether the present block had to be requested more than twice.
    private var isBlockSlow = false
    /// How many blocks before it were slow, without a quick one between them.
    private var slowBlocks = 0
    /// A donor is left after so many. The number doubles each time, so that a replica that finds only slow donors stays with one.
    private var slowBlocksMaximum = 3

    /// Another donor begins.
    mutating func begin(isDurable: Bool) {
        (isBlockSlow, slowBlocks, given) = (false, 0, nil)
        // A donor without a disk discards its snapshot once nobody has pulled for a while.
        longestPause = isDurable ? Self.pauseNanosecondsMaximum : SnapshotServer.keepNanoseconds
    }

    /// Whether the donor has given anything since its offer.
    var hasGiven: Bool { given != nil }
    mutating func notePiece(now: UInt64) { given = (given?.firstAt ?? now, now) }

    /// Another donor has another snapshot, so all that has come would be lost. A pause may therefore last half as long as the transfer has.
    ///
    /// - Parameter pauseSince: an earlier begin of the pause than the last piece, if there is one.
    func outlasts(pauseSince: UInt64?, now: UInt64) -> Bool {
        guard let given else { return false }
        return now < min(given.lastAt, pauseSince ?? .max) + min((given.lastAt - given.firstAt) / 2, longestPause)
    }

    mutating func requestedAgain(attempts: UInt64) { isBlockSlow = isBlockSlow || attempts > 1 }

    /// A block has come. Returns whether the donor is too slow.
    mutating func endBlock() -> Bool {
        slowBlocks = isBlockSlow ? slowBlocks + 1 : 0
        isBlockSlow = false
        guard slowBlocks >= slowBlocksMaximum else { return false }
        slowBlocksMaximum *= 2
        return true
    }
}
