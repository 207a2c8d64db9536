// The entries of a large table in ``HashOrder``, in pages without gaps, and the index that finds them.
import CTriremeMemory

/// An entry stays where it was appended, so an insertion moves no other one, and old pages keep their digests.
@usableFromInline struct EntryPages {
    /// The index has an entry's number, or this and the number of entries with that tag that the ``TableStore`` keeps in its tree.
    @inlinable static var inTree: UInt32 { 1 << 31 }

    /// Where an entry's bytes are. It is a constant in code that knows the types.
    @usableFromInline struct Geometry {
        @usableFromInline let stride: Int
        /// A page has 2 to this power entries.
        @usableFromInline let shift: Int

        /// The first write after a copy duplicates a page. That takes about as long for 4 KiB as for 32 entries with references.
        @inlinable @inline(__always) init<Entry>(of _: Entry.Type) {
            stride = MemoryLayout<Entry>.stride
            let fitting = Int.bitWidth - 1 - max(4, 4_096 / stride).leadingZeroBitCount
            shift = min(fitting, _isPOD(Entry.self) ? 7 : 5)
        }

        @inlinable @inline(__always) var pageEntries: Int { 1 &<< shift }
        @inlinable @inline(__always) func place(of number: Int) -> Int { number & (pageEntries &- 1) }

        @inlinable @inline(__always) func entry(_ number: Int, in page: RawRow) -> UnsafeMutableRawPointer {
            page.elements + place(of: number) &* stride
        }

        /// Loads an entry's first 256 bytes.
        @inlinable @inline(__always) func prefetch(_ number: Int, in page: RawRow) {
            prefetch(at: entry(number, in: page))
        }
        @inlinable @inline(__always) func prefetch(at entry: UnsafeRawPointer) {
            var offset = min(stride, 256) &- 1
            trm_prefetch_line(entry)
            while offset > 0 {
                trm_prefetch_line(entry + offset)
                offset &-= 64
            }
        }

        /// Finds an entry. It also starts to load the entry, and the header that a write to it needs.
        @inlinable @inline(__always) func fetch(_ number: Int, from pages: PageDirectory.Reader)
            -> UnsafeMutableRawPointer
        {
            let page = pages[number &>> shift]
            prefetch(number, in: page)
            page.prefetchHeader()
            return entry(number, in: page)
        }
    }

    @usableFromInline var index: TagIndex = TagIndex()
    @usableFromInline var directory: PageDirectory = PageDirectory()
    @usableFromInline var count: Int = 0

    @usableFromInline init() {}

    /// The entry may change until the pages are used again.
    @inlinable @inline(__always) mutating func own<Entry>(_ number: Int, as _: Entry.Type) -> UnsafeMutablePointer<
        Entry
    > {
        let geometry = Geometry(of: Entry.self)
        let page = TreeRow<Entry>.own(directory.ownLink(to: number &>> geometry.shift))
        return page.elements(Entry.self) + geometry.place(of: number)
    }

    /// Gives the tag the number of the entry that the caller appends next. Returns false if another key has the tag, or no number is left.
    @inlinable @inline(__always) mutating func reserveEntry(for tag: UInt32) -> Bool {
        count < Self.inTree && index.insert(UInt32(truncatingIfNeeded: count), for: tag) == nil
    }

    /// The last page, with room for at least one more entry. The caller raises its count, and ``count``.
    @inlinable @inline(__always) mutating func openPage<Entry>(of _: Entry.Type) -> RawRow {
        let geometry = Geometry(of: Entry.self)
        if geometry.place(of: count) == 0 { directory.append(TreeRow<Entry>.make(capacity: geometry.pageEntries)) }
        return TreeRow<Entry>.own(directory.ownLink(to: count &>> geometry.shift))
    }

    @inlinable @inline(__always) mutating func append<Entry>(_ entry: consuming Entry) {
        let page = openPage(of: Entry.self)
        (page.elements(Entry.self) + page.count).initialize(to: entry)
        page.count &+= 1
        count &+= 1
        // A store that misses the cache holds up all later ones.
        Geometry(of: Entry.self).prefetch(count &+ 1, in: page)
    }

    /// Moves the last entry into the place of one that is no longer initialized. Returns it, unless that place was the last.
    @inlinable mutating func closeGap<Entry>(at number: Int, as _: Entry.Type) -> UnsafeMutablePointer<Entry>? {
        let geometry = Geometry(of: Entry.self)
        count -= 1
        let gap = number == count ? nil : own(number, as: Entry.self)
        let page = TreeRow<Entry>.own(directory.ownLink(to: count >> geometry.shift))
        page.count -= 1
        gap?.moveInitialize(from: page.elements(Entry.self) + page.count, count: 1)
        if page.count == 0 { directory.removeLast() }
        return gap
    }
}
