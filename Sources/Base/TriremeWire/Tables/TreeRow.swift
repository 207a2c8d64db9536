// The memory of one node of a ``TableTree``: a count, and the elements right behind it.

@usableFromInline struct TreeRowHeader {
    @usableFromInline var count: Int32
    @usableFromInline var capacity: Int32

    @inlinable init(capacity: Int) { (count, self.capacity) = (0, Int32(truncatingIfNeeded: capacity)) }
}

/// Copies of a table share their rows. Only a row that nobody else refers to may change.
@usableFromInline final class TreeRow<Element>: ManagedBuffer<TreeRowHeader, Element> {
    /// A write after a snapshot's begin copies one row on each level, so rows are short.
    @inlinable static var countMaximum: Int { 32 }

    @inlinable deinit { elements.deinitialize(count: count) }

    @inlinable static func make(capacity: Int) -> TreeRow {
        unsafeDowncast(create(minimumCapacity: capacity) { _ in TreeRowHeader(capacity: capacity) }, to: TreeRow.self)
    }

    @inlinable @inline(__always) var elements: UnsafeMutablePointer<Element> {
        withUnsafeMutablePointerToElements { $0 }
    }
    @inlinable @inline(__always) var room: Int { withUnsafeMutablePointerToHeader { Int($0.pointee.capacity) } }
    @inlinable @inline(__always) var count: Int {
        get { withUnsafeMutablePointerToHeader { Int($0.pointee.count) } }
        set { withUnsafeMutablePointerToHeader { $0.pointee.count = Int32(truncatingIfNeeded: newValue) } }
    }

    /// Afterwards the row may change, and has room for `more` elements. Returns it.
    @inlinable @inline(__always)
    static func prepare(_ row: inout TreeRow?, for more: Int = 0) -> TreeRow {
        let isOwn = isKnownUniquelyReferenced(&row)
        if !isOwn || row.unsafelyUnwrapped.count + more > row.unsafelyUnwrapped.room {
            replace(&row, isOwn: isOwn, for: more)
        }
        return row.unsafelyUnwrapped
    }

    @inlinable @inline(never)
    static func replace(_ row: inout TreeRow?, isOwn: Bool, for more: Int) {
        let count = row?.count ?? 0
        // Few sizes, so that the allocator can use a freed row again.
        let fresh = make(capacity: count + more <= 2 ? 2 : (count + more + 7) & ~7)
        if let former = row, isOwn {
            former.move(from: 0, to: fresh)
        } else if let former = row {
            fresh.elements.initialize(from: former.elements, count: count)
            fresh.count = count
            withExtendedLifetime(former) {}
        }
        row = fresh
    }

    /// Appends the elements from `index` on to another row, which has room for them.
    @inlinable func move(from index: Int, to other: TreeRow) {
        (other.elements + other.count).moveInitialize(from: elements + index, count: count - index)
        other.count += count - index
        count = index
    }

    /// Returns the row for the later elements, if this one was full.
    @inlinable static func insert(_ element: consuming Element, at index: Int, into row: inout TreeRow?) -> TreeRow? {
        guard row?.count == countMaximum else {
            prepare(&row, for: 1).insert(element, at: index)
            return nil
        }
        // Rising keys, as in a restore, leave full rows behind.
        let kept = index == countMaximum ? countMaximum : countMaximum / 2
        let (earlier, later) = (prepare(&row), make(capacity: kept == countMaximum ? kept : kept + 8))
        earlier.move(from: kept, to: later)
        if index < kept || index == kept && kept < countMaximum {
            earlier.insert(element, at: index)
        } else {
            later.insert(element, at: index - kept)
        }
        return later
    }

    @inlinable func insert(_ element: consuming Element, at index: Int) {
        (elements + index + 1).moveInitialize(from: elements + index, count: count - index)
        (elements + index).initialize(to: element)
        count += 1
    }

    /// Closes the gap of an element that is no longer initialized.
    @inlinable func closeGap(at index: Int) {
        (elements + index).moveInitialize(from: elements + index + 1, count: count - index - 1)
        count -= 1
    }

    /// Appends all elements of `later` to `earlier`.
    @inlinable static func join(_ earlier: inout TreeRow?, _ later: inout TreeRow?) {
        guard let count = later?.count else { return }
        let target = prepare(&earlier, for: count)
        prepare(&later).move(from: 0, to: target)
    }
}
