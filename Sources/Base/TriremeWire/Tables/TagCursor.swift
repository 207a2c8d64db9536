// Walks through a ``TagIndex`` in either direction.

@usableFromInline struct TagCursor {
    private let index: TagIndex
    private let step: Int
    /// The present leaf, and the tags that it covers.
    private var slots: UnsafeBufferPointer<UInt64> = UnsafeBufferPointer(start: nil, count: 0)
    private var tags: ClosedRange<UInt32> = 0...0
    private var place: Int = 0

    /// Begins at this tag, or else at the next one in its direction.
    @usableFromInline init(_ index: TagIndex, from tag: UInt32, isBackward: Bool) {
        (self.index, step) = (index, isBackward ? -1 : 1)
        enter(at: tag)
        settle()
    }

    /// `nil` after the last tag.
    @usableFromInline var current: (tag: UInt32, value: UInt32)? {
        slots.indices.contains(place) ? (UInt32(slots[place] >> 32), UInt32(truncatingIfNeeded: slots[place])) : nil
    }

    /// The present slot, the step to the next one, and how many of so many are within the present leaf.
    func slots(ahead count: Int) -> (first: UnsafePointer<UInt64>, step: Int, count: Int) {
        (slots.baseAddress.unsafelyUnwrapped + place, step, min(count, step > 0 ? slots.count - place : place + 1))
    }

    @usableFromInline mutating func advance(by count: Int = 1) {
        place += count * step
        settle()
    }

    private mutating func enter(at tag: UInt32) {
        let (row, homes, shift) = index.reader.leaf(for: tag)
        tags = tag & ~(.max >> shift)...tag | .max >> shift
        slots = UnsafeBufferPointer(start: row?.elements(UInt64.self), count: row?.count ?? 0)
        guard let row else { return }
        place = TagIndex.slot(for: tag, in: row, shift: shift, homes: homes) - row.elements(UInt64.self)
        if step < 0, slots[place] >> 32 != tag { place -= 1 }
    }

    /// Goes on to a slot that is in use.
    private mutating func settle() {
        while true {
            while slots.indices.contains(place), slots[place] == TagIndex.free { place += step }
            guard !slots.indices.contains(place), step > 0 ? tags.upperBound < .max : tags.lowerBound > 0 else {
                return
            }
            enter(at: step > 0 ? tags.upperBound + 1 : tags.lowerBound - 1)
        }
    }
}
