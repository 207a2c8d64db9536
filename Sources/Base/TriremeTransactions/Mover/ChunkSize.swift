// How many ranges a mover takes from one source at a time, and by which kind of stream. Pure.

struct ChunkSize {
    /// Without streams, ranges move together up to about this size.
    private static var usualBytes: Int { 256 << 10 }
    /// After a stream of this size, fewer walks are worth more than small steps.
    private static var longWalkBytes: Int { 4 << 20 }

    let isStreamed: Bool
    private(set) var count: Int
    private let canBeLean: Bool
    private var needsPlainStream: Bool = false
    private var mayGrow: Bool = true

    init(isStreamed: Bool, canBeLean: Bool) {
        assert(isStreamed || !canBeLean, "only a stream can be lean")
        (self.isStreamed, self.canBeLean, count) = (isStreamed, canBeLean, isStreamed ? RangeMove.rangesMaximum : 1)
    }

    var isLean: Bool { canBeLean && !needsPlainStream }

    /// Returns whether the attempt has failed in a way that the next one avoids.
    mutating func note(_ result: Transfer.Result, ofRanges tried: Int, isIdle: @autoclosure () -> Bool) -> Bool {
        let most = RangeMove.rangesMaximum
        needsPlainStream = false
        switch result {
        case .needsPlainStream: (needsPlainStream, count) = (true, min(count, most))
        case .refused(.noMemory, _) where tried > most: (mayGrow, count) = (false, most)
        case .refused(.tooLarge, _) where tried > 1, .refused(.outrun, _) where tried > 1: count = (tried + 3) / 4
        case .refused: return false
        case .differs: break
        case .moved(let bytes, _):
            count = max(1, min(most, isStreamed ? 2 * count : min(4 * tried, tried * Self.usualBytes / max(1, bytes))))
            if wouldGrow(at: bytes, ofRanges: tried), isIdle() { grow() }
            return false
        }
        return true
    }

    /// Whether shards without clients should move more ranges together than these.
    func wouldGrow(at bytes: Int, ofRanges ranges: Int) -> Bool {
        canBeLean && mayGrow && ranges >= RangeMove.rangesMaximum && bytes > Self.longWalkBytes
    }
    mutating func grow() { count = RangeMove.leanRangesMaximum }
}
