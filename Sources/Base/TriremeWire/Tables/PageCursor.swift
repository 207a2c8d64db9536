// Walks through ``EntryPages`` in the order of their tags.

/// Entries that a ``PageCursor`` has found together. Taking one is a load and an increment.
@usableFromInline struct FoundEntries {
    @usableFromInline typealias Entry = (address: UnsafeMutableRawPointer?, number: Int)

    /// On the heap, since a large iterator is slow to make and to pass.
    @usableFromInline var all: [Entry] = []
    /// Those from `place` to `count` are yet to be taken.
    @usableFromInline var place: Int = 0
    @usableFromInline var count: Int = 0

    @inlinable init() {}

    @inlinable @inline(__always) var isEmpty: Bool { place >= count }
    @inlinable @inline(__always) mutating func removeFirst() -> Entry {
        defer { place &+= 1 }
        return all.withUnsafeBufferPointer { [place] in $0[place] }
    }
}

/// It finds the entries of many slots at once, and starts to load them (``PrefetchQueue`` says why).
@usableFromInline struct PageCursor {
    /// It begins with few, for short walks.
    private static var burstSlots: ClosedRange<Int> { 16...64 }

    @usableFromInline let pages: EntryPages
    private let geometry: EntryPages.Geometry
    /// Behind the entries that were found.
    @usableFromInline var tags: TagCursor
    private var burst: Int = burstSlots.lowerBound

    @usableFromInline init(_ pages: EntryPages, _ geometry: EntryPages.Geometry, from tag: UInt32, isBackward: Bool) {
        (self.pages, self.geometry) = (pages, geometry)
        tags = TagCursor(pages.index, from: tag, isBackward: isBackward)
    }

    /// Returns false, and stays where it is, at the end and at a tag whose entries are in the tree.
    @usableFromInline mutating func find(_ found: inout FoundEntries) -> Bool {
        guard let number = tags.current?.value, number < EntryPages.inTree else { return false }
        if found.all.isEmpty {
            // No entry is read before it is written.
            found.all = Array(unsafeUninitializedCapacity: Self.burstSlots.upperBound) {
                $1 = Self.burstSlots.upperBound
            }
        }
        let (slots, step, limit): (UnsafePointer<UInt64>, Int, Int) = tags.slots(ahead: burst)
        let (directory, geometry): (PageDirectory.Reader, EntryPages.Geometry) = (pages.directory.reader, geometry)
        // The cache has a small table anyway.
        let isCached: Bool = pages.count <= 4_096
        let (count, passed): (Int, Int) = found.all.withUnsafeMutableBufferPointer { entries in
            var (count, passed): (Int, Int) = (0, 0)
            while passed < limit {
                // A free slot has all bits, and one for the tree has the highest. Free slots come at random, so they cause no branch.
                let value: Int = Int(Int32(truncatingIfNeeded: slots[passed &* step]))
                guard value >= -1 else { break }
                entries[count].number = value
                (count, passed) = (count &+ 1 &+ value >> 63, passed &+ 1)
            }
            for index in 0..<count {
                let number: Int = entries[index].number
                entries[index].address = geometry.entry(number, in: directory[number &>> geometry.shift])
            }
            for index in 0..<(isCached ? 0 : count) { geometry.prefetch(at: entries[index].address.unsafelyUnwrapped) }
            return (count, passed)
        }
        tags.advance(by: passed)
        (found.place, found.count, burst) = (0, count, min(2 * burst, Self.burstSlots.upperBound))
        return true
    }
}
