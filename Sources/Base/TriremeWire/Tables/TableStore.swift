// Where a ``LargeTable`` keeps each entry: in its tree, or in its pages.
import Glibc

/// A table in ``HashOrder`` gets ``EntryPages`` once it has many entries. Its tree then keeps only the keys that share a tag with another key.
/// So a key that a client has chosen to collide costs one search in the tree, and a small table has no index to pay for.
///
/// Where an entry is depends on past calls, and differs between replicas. Nothing that the store returns depends on that.
@usableFromInline struct TableStore<Order: KeyOrder, Value> {
    @usableFromInline typealias Key = Order.Key
    @usableFromInline typealias Tree = TableTree<Order, Value>
    @usableFromInline typealias Probe = Tree.Probe

    @usableFromInline struct Entry {
        @usableFromInline var key: Key
        @usableFromInline var value: Value

        @inlinable @inline(__always) init(_ key: Key, _ value: consuming Value) {
            self.key = key
            self.value = value
        }
    }

    /// A table with more entries has pages, and one with fewer has none.
    @inlinable static var changeover: ClosedRange<Int> { 128...512 }
    @inlinable @inline(__always) static var geometry: EntryPages.Geometry { .init(of: Entry.self) }

    @usableFromInline var tree: Tree = Tree()
    /// A row with one ``EntryPages``.
    @usableFromInline var box: AnyObject?

    @inlinable init() {}

    /// Valid while the store lives and does not change.
    @inlinable @inline(__always) var pages: UnsafeMutablePointer<EntryPages>? {
        Order.isByHash ? box.map { RawRow($0).elements(EntryPages.self) } : nil
    }
    @inlinable @inline(__always) mutating func ownPages() -> UnsafeMutablePointer<EntryPages> {
        withUnsafeMutablePointer(to: &box, TreeRow<EntryPages>.own).elements(EntryPages.self)
    }

    @inlinable var count: Int { withExtendedLifetime(box) { tree.count + (pages?.pointee.count ?? 0) } }

    @inlinable @inline(__always) static func tag(of rank: Order.Rank) -> UInt32 {
        UInt32(truncatingIfNeeded: (Order.position(of: rank) ?? 0) >> 32)
    }

    // MARK: Finding

    @usableFromInline enum Place {
        case nowhere
        case page(number: Int, UnsafeMutablePointer<Entry>)
        /// If anywhere.
        case tree
    }

    @inlinable @inline(__always) func place(of probe: Probe) -> Place {
        guard Order.isByHash, let owner = box.map(RawRow.init) else { return .tree }
        let (pages, tag) = (owner.elements(EntryPages.self), Self.tag(of: probe.rank))
        let (index, directory) = (pages.pointee.index.reader, pages.pointee.directory.reader)
        LookupTrace(in: owner).note(tag)
        guard case (let leaf?, let homes, let shift) = index.leaf(for: tag) else { return .nowhere }
        guard let number = TagIndex.value(for: tag, in: leaf, shift: shift, homes: homes) else {
            // An insertion often follows.
            leaf.prefetchHeader()
            return .nowhere
        }
        guard number < EntryPages.inTree else { return .tree }
        let entry = Self.geometry.fetch(Int(number), from: directory).assumingMemoryBound(to: Entry.self)
        // Keys with the same memory have the same hash, so the stored key need not be hashed.
        return Self.isIdentical(probe.key, entry) || Self.compare(probe, with: entry.pointee.key) == 0
            ? .page(number: Int(number), entry) : .nowhere
    }

    /// Word by word, since the key is in registers. A wider load would wait until all earlier instructions are done.
    @inlinable @inline(__always) static func isIdentical(_ key: Key, _ stored: UnsafeRawPointer) -> Bool {
        withUnsafeBytes(of: key) { own in
            guard own.count % 8 == 0 else { return memcmp(own.baseAddress.unsafelyUnwrapped, stored, own.count) == 0 }
            var difference: UInt64 = 0
            for offset in stride(from: 0, to: own.count, by: 8) {
                difference |=
                    own.loadUnaligned(fromByteOffset: offset, as: UInt64.self)
                    ^ stored.loadUnaligned(fromByteOffset: offset, as: UInt64.self)
            }
            return difference == 0
        }
    }

    @inlinable @inline(never) static func compare(_ probe: Probe, with key: Key) -> Int {
        Order.compare(probe.rank, probe.key, Order.rank(of: key), key)
    }

    @inlinable @inline(__always) func value(at probe: Probe) -> Value? {
        defer { withExtendedLifetime(box) {} }
        return switch place(of: probe) {
        case .nowhere: nil
        case .page(_, let entry): entry.pointee.value
        case .tree: tree.value(at: probe)
        }
    }

    /// Where the key's value may be changed, until the store is used again.
    @inlinable @inline(__always) mutating func slot(at probe: Probe) -> UnsafeMutablePointer<Value>? {
        switch place(of: probe) {
        case .nowhere: nil
        case .page(let number, _):
            withUnsafeMutablePointer(to: &ownPages().pointee.own(number, as: Entry.self).pointee.value) { $0 }
        case .tree: tree.slot(at: probe)
        }
    }

    // MARK: Inserting and removing

    /// The key is not in the store.
    @inlinable mutating func insert(_ value: consuming Value, at probe: Probe) {
        guard pages != nil else {
            tree.insert(value, at: probe)
            if Order.isByHash, tree.count > Self.changeover.upperBound { rearrange(withPages: true) }
            return
        }
        let (pages, tag) = (ownPages(), Self.tag(of: probe.rank))
        guard pages.pointee.reserveEntry(for: tag) else { return insertIntoTree(value, at: probe) }
        pages.pointee.append(Entry(probe.key, value))
    }

    /// An entry of the pages that has the same tag moves to the tree too.
    @inlinable @inline(never) mutating func insertIntoTree(_ value: consuming Value, at probe: Probe) {
        let (pages, tag) = (ownPages(), Self.tag(of: probe.rank))
        tree.insert(value, at: probe)
        guard let held = pages.pointee.index.insert(EntryPages.inTree + 1, for: tag) else { return }
        pages.pointee.index.replace(with: max(held, EntryPages.inTree + 1) + 1, for: tag)
        guard held < EntryPages.inTree else { return }
        let other = pages.pointee.own(Int(held), as: Entry.self).move()
        tree.insert(other.value, at: Probe(other.key))
        Self.closeGap(at: Int(held), in: pages)
    }

    /// Removes an entry whose value was just moved out of its ``slot(at:)``.
    @inlinable mutating func removeEmptied(at probe: Probe) {
        guard pages != nil else { return tree.removeEmptied(at: probe) }
        let (pages, tag) = (ownPages(), Self.tag(of: probe.rank))
        guard let held = pages.pointee.index[tag] else { preconditionFailure("a key has changed") }
        if held > EntryPages.inTree + 1 {
            pages.pointee.index.replace(with: held - 1, for: tag)
        } else {
            pages.pointee.index.remove(tag)
        }
        if held < EntryPages.inTree {
            let entry = pages.pointee.own(Int(held), as: Entry.self)
            withUnsafeMutablePointer(to: &entry.pointee.key) { _ = $0.deinitialize(count: 1) }
            Self.closeGap(at: Int(held), in: pages)
        } else {
            tree.removeEmptied(at: probe)
        }
        if count < Self.changeover.lowerBound { rearrange(withPages: false) }
    }

    @inlinable static func closeGap(at number: Int, in pages: UnsafeMutablePointer<EntryPages>) {
        guard let moved = pages.pointee.closeGap(at: number, as: Entry.self) else { return }
        let tag = tag(of: Order.rank(of: moved.pointee.key))
        precondition(pages.pointee.index[tag] == UInt32(pages.pointee.count), "a key has changed")
        pages.pointee.index.replace(with: UInt32(number), for: tag)
    }

    @inlinable @inline(never) mutating func rearrange(withPages: Bool) {
        var cursor = StoreCursor(exchange(&self, with: Self()))
        if withPages { use(EntryPages()) }
        while let (key, value) = cursor.next() { insert(value, at: Probe(key)) }
    }

    // MARK: Other values

    /// The result shares the index, and has each entry under the same number. So it hashes and searches no key. `nil` without pages.
    ///
    /// - Parameter transform: is called in the table's order, since it may have effects, and the numbers differ between replicas.
    @inlinable func mapValues<Other>(_ transform: (Value) throws -> Other) rethrows -> TableStore<Order, Other>? {
        typealias Mapped = TableStore<Order, Other>
        guard let own = withExtendedLifetime(box, { pages?.pointee }) else { return nil }
        var (result, mapped): (Mapped, EntryPages) = (Mapped(), EntryPages())
        let geometry: EntryPages.Geometry = Mapped.geometry
        for _ in stride(from: 0, to: own.count, by: geometry.pageEntries) {
            mapped.directory.append(TreeRow<Mapped.Entry>.make(capacity: geometry.pageEntries))
        }
        let directory: PageDirectory.Reader = mapped.directory.reader
        @inline(__always) func place(_ number: Int) -> UnsafeMutablePointer<Mapped.Entry> {
            geometry.entry(number, in: directory[number &>> geometry.shift]).assumingMemoryBound(to: Mapped.Entry.self)
        }
        var (cursor, done): (StoreCursor<Order, Value>, Int) = (StoreCursor(self), 0)
        do {
            while let ((key, value), number) = cursor.nextWithNumber() {
                if let number {
                    place(number).initialize(to: Mapped.Entry(key, try transform(value)))
                } else {
                    result.tree.insert(try transform(value), at: Mapped.Probe(key))
                }
                done &+= 1
            }
        } catch {
            // The pages count no entry yet, so they would destroy none.
            cursor = StoreCursor(self)
            for _ in 0..<done {
                if let number = cursor.nextWithNumber()?.number { place(number).deinitialize(count: 1) }
            }
            extendLifetime(mapped)
            throw error
        }
        for first in stride(from: 0, to: own.count, by: geometry.pageEntries) {
            directory[first >> geometry.shift].count = min(own.count - first, geometry.pageEntries)
        }
        (mapped.index, mapped.count) = (own.index, own.count)
        result.use(mapped)
        return result
    }

    @inlinable mutating func use(_ pages: EntryPages) {
        let row = TreeRow<EntryPages>.make(capacity: 1)
        row.insert(pages, at: 0)
        box = row
    }

    // MARK: Loading

    /// For an empty store that ``load(_:_:count:)`` will give so many entries. Its index then need not grow step by step.
    mutating func prepareToLoad(_ count: Int) {
        guard Order.isByHash, count > Self.changeover.upperBound else { return }
        rearrange(withPages: true)
        ownPages().pointee.index.expectedCount = count
    }

    /// Moves entries into a store that has no copy. Returns those whose keys it has already.
    ///
    /// No caller's types are known here, so each generic call looks them up. The usual entry therefore needs none.
    mutating func load(_ keys: UnsafeMutablePointer<Key>, _ values: UnsafeMutablePointer<Value>, count added: Int)
        -> [(key: Key, value: Value)]
    {
        guard Order.isByHash, pages != nil || count + added > Self.changeover.upperBound else {
            return tree.load(keys, values, count: added)
        }
        if pages == nil { rearrange(withPages: true) }
        let (pages, plan, geometry) = (ownPages(), KeyHash.plan(of: Key.self), Self.geometry)
        let tags = (0..<added).map { UInt32(KeyHash.of(keys + $0, plan) >> 32) }
        guard let valueOffset = MemoryLayout<Entry>.offset(of: \.value) else { preconditionFailure() }
        var (page, doubles) = (RawRow?.none, [(key: Key, value: Value)]())
        let isBitwiseTakable: Bool = _isBitwiseTakable(Entry.self)
        for index in 0..<added {
            if index % 32 == 0 { pages.pointee.index.reader.prefetchForInsertion(tags[index...].prefix(32)) }
            guard pages.pointee.reserveEntry(for: tags[index]) else {
                let (probe, value) = (Probe((keys + index).move()), (values + index).move())
                if slot(at: probe) == nil { insert(value, at: probe) } else { doubles.append((probe.key, value)) }
                page = nil
                continue
            }
            let open = page ?? pages.pointee.openPage(of: Entry.self)
            let entry = geometry.entry(pages.pointee.count, in: open)
            if isBitwiseTakable {
                copyBytes(MemoryLayout<Key>.size, from: keys + index, to: entry)
                copyBytes(MemoryLayout<Value>.size, from: values + index, to: entry + valueOffset)
            } else {
                entry.moveInitializeMemory(as: Key.self, from: keys + index, count: 1)
                (entry + valueOffset).moveInitializeMemory(as: Value.self, from: values + index, count: 1)
            }
            open.count += 1
            pages.pointee.count += 1
            page = open.count < geometry.pageEntries ? open : nil
        }
        if count + doubles.count >= pages.pointee.index.expectedCount { pages.pointee.index.expectedCount = 0 }
        return doubles
    }

    // MARK: Prefetching

    @inlinable @inline(__always) func prefetch(_ probe: Probe, in queue: inout PrefetchQueue) {
        defer { withExtendedLifetime(box) {} }
        guard Order.isByHash, let owner = box.map(RawRow.init) else { return tree.prefetch(probe) }
        queue.add(Self.tag(of: probe.rank), in: owner, Self.geometry)
    }
}

// A shared row never changes.
extension TableStore: @unchecked Sendable where Key: Sendable, Value: Sendable {}
