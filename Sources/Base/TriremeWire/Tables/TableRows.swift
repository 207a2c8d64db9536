// A large table's memory for code that knows no types: the digest and the snapshot go through it row by row.
import CTriremeMemory
import Synchronization

/// A row's cached digest counts only in the epoch in which it was computed. A new epoch makes the next digest read every entry again.
enum DigestEpoch {
    private static let number: Atomic<UInt32> = Atomic(1)

    static var current: UInt32 { number.load(ordering: .relaxed) }
    static func advance() { number.add(1, ordering: .relaxed) }
}

/// The layout of a tree's rows, in bytes.
struct RowShape {
    let stride: Int
    let keyOffset: Int
    let valueOffset: Int
    /// Of the rows above the entries. Those right above them may have their links at another offset.
    let linkStride: Int
    let lowestLinkOffset: Int
    let linkOffset: Int

    /// Starts to load a row of entries. The CPU does not read ahead from one allocation to the next.
    func prefetch(_ row: RawRow) {
        for offset in Swift.stride(from: 0, to: min(row.count * stride, 4_096), by: 64) {
            trm_prefetch_line(row.elements + offset)
        }
    }

    func link(_ index: Int, of row: RawRow, height: Int) -> UnsafeRawPointer {
        UnsafeRawPointer(row.elements + index * linkStride + (height == 1 ? lowestLinkOffset : linkOffset))
    }
}

/// The entries of one row.
struct EntryRun {
    let row: RawRow
    let count: Int
    let stride: Int
    /// Of the first entry.
    let keys: UnsafeRawPointer
    let values: UnsafeRawPointer

    fileprivate init(_ row: RawRow, _ shape: RowShape) {
        (self.row, count, stride) = (row, row.count, shape.stride)
        (keys, values) = (
            UnsafeRawPointer(row.elements + shape.keyOffset), UnsafeRawPointer(row.elements + shape.valueOffset)
        )
    }
}

/// Rows of entries, all at the same depth below a root.
struct RowTree {
    fileprivate let root: AnyObject
    fileprivate let height: Int
    fileprivate let shape: RowShape

    init(_ root: AnyObject, _ height: Int, _ shape: RowShape) {
        (self.root, self.height, self.shape) = (root, height, shape)
    }

    fileprivate func sum(of row: RawRow, height: Int, _ epoch: UInt32?, _ digest: (EntryRun) -> UInt64?) -> UInt64? {
        if let epoch, let cached = row.digest(in: epoch) { return cached }
        var total: UInt64 = 0
        if height == 0 {
            guard let own = digest(EntryRun(row, shape)) else { return nil }
            total = own
        } else {
            for index in 0..<row.count { RawRow(at: shape.link(index, of: row, height: height))?.prefetchHeader() }
            for index in 0..<row.count {
                if height == 1, index + 1 < row.count, let next = RawRow(at: shape.link(index + 1, of: row, height: 1)),
                    epoch.flatMap(next.digest) == nil
                {
                    shape.prefetch(next)
                }
                guard let child = RawRow(at: shape.link(index, of: row, height: height)),
                    let part = sum(of: child, height: height - 1, epoch, digest)
                else { return nil }
                total &+= part
            }
        }
        if let epoch { row.remember(digest: total, in: epoch) }
        return total
    }
}

/// It keeps the rows alive.
struct TableRows {
    let count: Int
    var tree: RowTree?
    var pages: RowTree?

    /// Adds up what `digest` gives for each row, until that is `nil`. With an epoch, it reads only the rows that have changed.
    func sum(cachedIn epoch: UInt32?, _ digest: (EntryRun) -> UInt64?) -> UInt64 {
        defer { withExtendedLifetime(self) {} }
        func sum(_ part: RowTree?) -> UInt64 {
            part.flatMap { $0.sum(of: RawRow($0.root), height: $0.height, epoch, digest) } ?? 0
        }
        return sum(tree) &+ sum(pages)
    }

    /// Gives each row to `body`, until that returns false. It holds only the rows that it has yet to visit, so a walk through a copy gives
    /// back the memory of what it has passed.
    mutating func drain(_ body: (EntryRun) -> Bool) -> Bool {
        var ahead = [tree.take(), pages.take()].compactMap { $0 }
        while let part = ahead.popLast() {
            defer { withExtendedLifetime(part) {} }
            let row = RawRow(part.root)
            if let next = ahead.last, next.height == 0 { next.shape.prefetch(RawRow(next.root)) }
            guard part.height > 0 || body(EntryRun(row, part.shape)) else { return false }
            for index in (0..<(part.height > 0 ? row.count : 0)).reversed() {
                let child = part.shape.link(index, of: row, height: part.height).load(as: AnyObject.self)
                ahead.append(RowTree(child, part.height - 1, part.shape))
            }
        }
        return true
    }
}
