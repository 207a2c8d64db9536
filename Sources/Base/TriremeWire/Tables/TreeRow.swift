// The memory of one node of a large table: a header, and the elements right after it.
import CTriremeMemory

/// ``RawRow`` relies on this layout.
@usableFromInline struct TreeRowHeader {
    @usableFromInline var count: UInt16 = 0
    @usableFromInline let capacity: UInt16
    /// The ``DigestEpoch`` in which `digestSum` was computed; 0 if the row has changed since.
    @usableFromInline var digestEpoch: UInt32 = 0
    /// What all entries in and below this row add to the table's digest.
    @usableFromInline var digestSum: UInt64 = 0

    @inlinable init(capacity: Int) { self.capacity = UInt16(capacity) }
}

/// Copies of a table share their rows. Only a row that nobody else refers to may change.
@usableFromInline final class TreeRow<Element>: ManagedBuffer<TreeRowHeader, Element> {
    /// A write after a snapshot's begin copies one row on each level, so rows are short.
    @inlinable static var countMaximum: Int { 32 }

    @inlinable deinit { elements.deinitialize(count: count) }

    @inlinable static func make(capacity: Int) -> TreeRow {
        if case let bytes = capacity * MemoryLayout<Element>.stride, bytes >= 2_048 { trm_heap_expect(bytes) }
        let row = unsafeDowncast(
            create(minimumCapacity: capacity) { _ in TreeRowHeader(capacity: capacity) }, to: TreeRow.self)
        precondition(RawRow(row).elements == UnsafeMutableRawPointer(row.elements), "a row has another layout")
        return row
    }

    @inlinable @inline(__always) var elements: UnsafeMutablePointer<Element> {
        withUnsafeMutablePointerToElements { $0 }
    }
    @inlinable @inline(__always) var room: Int { withUnsafeMutablePointerToHeader { Int($0.pointee.capacity) } }
    @inlinable @inline(__always) var count: Int {
        get { withExtendedLifetime(self) { RawRow(self).count } }
        set { withExtendedLifetime(self) { RawRow(self).count = newValue } }
    }

    /// Afterwards the row may change, and has room for `more` elements. Returns it.
    @inlinable @inline(__always) @discardableResult
    static func prepare(_ row: inout TreeRow?, for more: Int = 0) -> RawRow {
        let isOwn = isKnownUniquelyReferenced(&row)
        if !isOwn || row.unsafelyUnwrapped.count + more > row.unsafelyUnwrapped.room {
            replace(&row, isOwn: isOwn, for: more)
        }
        let raw = RawRow(row.unsafelyUnwrapped)
        raw.forgetDigest()
        return raw
    }

    /// Afterwards the row of this type at `link` may change. It keeps its capacity.
    @inlinable @inline(__always)
    static func own(_ link: UnsafeMutablePointer<AnyObject?>) -> RawRow {
        if !isKnownUniquelyReferenced(&link.pointee) { replaceByCopy(link) }
        let row = RawRow(at: link).unsafelyUnwrapped
        row.forgetDigest()
        return row
    }

    @inlinable @inline(never)
    static func replaceByCopy(_ link: UnsafeMutablePointer<AnyObject?>) {
        let former = unsafeDowncast(link.pointee.unsafelyUnwrapped, to: TreeRow.self)
        link.pointee = former.copy(capacity: former.room)
    }

    @inlinable func copy(capacity: Int) -> TreeRow {
        let fresh = Self.make(capacity: capacity)
        fresh.elements.initialize(from: elements, count: count)
        fresh.count = count
        return fresh
    }

    @inlinable @inline(never)
    static func replace(_ row: inout TreeRow?, isOwn: Bool, for more: Int) {
        let count = row?.count ?? 0
        // Few sizes, so that the allocator can use a freed row again.
        let capacity = count + more <= 2 ? 2 : (count + more + 7) & ~7
        guard isOwn else {
            row = row?.copy(capacity: capacity) ?? make(capacity: capacity)
            return
        }
        let fresh = make(capacity: capacity)
        row?.move(from: 0, to: fresh)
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
            prepare(&row, for: 1)
            row.unsafelyUnwrapped.insert(element, at: index)
            return nil
        }
        // Rising keys, as in a restore, leave full rows behind.
        let kept = index == countMaximum ? countMaximum : countMaximum / 2
        prepare(&row)
        let (earlier, later) = (row.unsafelyUnwrapped, make(capacity: kept == countMaximum ? kept : kept + 8))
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
        prepare(&earlier, for: count)
        prepare(&later)
        later.unsafelyUnwrapped.move(from: 0, to: earlier.unsafelyUnwrapped)
    }
}
