// Whether the member that gives a snapshot is so slow that another one is asked for it (PROTOCOL §8, which donor).

struct DonorPace {
    /// Whether the present block had to be requested more than twice.
    private var isBlockSlow = false
    /// How many blocks before it were slow, without a quick one between them.
    private var slowBlocks = 0
    /// A donor is left after so many. The number doubles each time, so that a replica that finds only slow donors stays with one.
    private var slowBlocksMaximum = 3

    /// Another donor begins.
    mutating func begin() { (isBlockSlow, slowBlocks) = (false, 0) }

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
