// Which bytes of a snapshot's block are here. Donors cut blocks into pieces of their own batches' size, which may differ from this
// replica's.
import TriremeCore

public struct PieceMap: ~Copyable {
    /// Every piece begins at a multiple of this: a batch has whole pages, less its header.
    static let cellBytes = Limits.headerBytes
    private let words: UnsafeMutablePointer<UInt64>
    private let count: Int

    public init(blockBytes: Int) {
        count = blockBytes / Self.cellBytes / 64 + 1
        words = .allocate(capacity: count)
        words.initialize(repeating: 0, count: count)
    }
    deinit { words.deallocate() }

    public mutating func clear() { words.update(repeating: 0, count: count) }

    /// Notes a piece of a block of `total` bytes. Returns false for one that no donor cuts so, or that brings nothing new.
    public mutating func mark(_ piece: Range<Int>, of total: Int) -> Bool {
        guard piece.lowerBound % Self.cellBytes == 0,
            piece.upperBound % Self.cellBytes == 0 || piece.upperBound == total, !piece.isEmpty,
            piece.upperBound <= total, firstMissing(in: piece) != nil
        else { return false }
        for cell in piece.lowerBound / Self.cellBytes...(piece.upperBound - 1) / Self.cellBytes {
            words[cell >> 6] |= 1 << UInt64(cell & 63)
        }
        return true
    }
    /// The first byte of `range` that is not here.
    public func firstMissing(in range: Range<Int>) -> Int? { first(in: range, flipping: .max) }
    /// The first byte of `range` that is here.
    public func firstHeld(in range: Range<Int>) -> Int? { first(in: range, flipping: 0) }

    private func first(in range: Range<Int>, flipping mask: UInt64) -> Int? {
        var cell = range.lowerBound / Self.cellBytes
        while case let byte = max(range.lowerBound, cell * Self.cellBytes), byte < range.upperBound {
            let bits = (words[cell >> 6] ^ mask) >> UInt64(cell & 63)
            guard bits & 1 == 0 else { return byte }
            cell += min(bits.trailingZeroBitCount, 64 - cell & 63)
        }
        return nil
    }
}
