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

    private func has(_ cell: Int) -> Bool { words[cell >> 6] & 1 << UInt64(cell & 63) != 0 }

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
    public func firstMissing(in range: Range<Int>) -> Int? { first(in: range) { !has($0) } }
    /// The first byte of `range` that is here.
    public func firstHeld(in range: Range<Int>) -> Int? { first(in: range) { has($0) } }

    private func first(in range: Range<Int>, where isMeant: (Int) -> Bool) -> Int? {
        guard !range.isEmpty else { return nil }
        for cell in range.lowerBound / Self.cellBytes...(range.upperBound - 1) / Self.cellBytes where isMeant(cell) {
            return max(range.lowerBound, cell * Self.cellBytes)
        }
        return nil
    }
}
