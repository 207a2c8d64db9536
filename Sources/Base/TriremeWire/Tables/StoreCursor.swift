// Walks through a ``TableStore`` in the table's order, or against it.

@usableFromInline struct StoreCursor<Order: KeyOrder, Value> {
    @usableFromInline typealias Store = TableStore<Order, Value>

    @usableFromInline var tree: TableCursor<Order, Value>
    @usableFromInline var pages: PageCursor?
    @usableFromInline var found: FoundEntries = FoundEntries()

    /// - Parameter start: the first key to give, if the store has it.
    @inlinable init(_ store: Store, from start: Store.Probe? = nil, isBackward: Bool = false) {
        tree = TableCursor(store.tree, from: start, isBackward: isBackward)
        defer { withExtendedLifetime(store) {} }
        guard let all = store.pages?.pointee else { return }
        let tag = start.map { Store.tag(of: $0.rank) } ?? (isBackward ? .max : 0)
        pages = PageCursor(all, Store.geometry, from: tag, isBackward: isBackward)
        guard let start, let number = all.index[tag], number < EntryPages.inTree else { return }
        let entry = Store.geometry.fetch(Int(number), from: all.directory.reader).assumingMemoryBound(
            to: Store.Entry.self)
        if case let order = Store.compare(start, with: entry.pointee.key), isBackward ? order < 0 : order > 0 {
            pages?.tags.advance()
        }
    }

    @inlinable @inline(__always) mutating func next() -> (key: Order.Key, value: Value)? { nextWithNumber()?.entry }

    /// The number is that of an entry in the pages.
    @inlinable @inline(__always) mutating func nextWithNumber() -> (
        entry: (key: Order.Key, value: Value), number: Int?
    )? {
        guard Order.isByHash else { return nextOfTree().map { ($0, nil) } }
        if found.isEmpty, case let entry = pages == nil ? nextOfTree() : nextBetweenPages(), found.isEmpty {
            return entry.map { ($0, nil) }
        }
        defer { extendLifetime(self) }
        let (address, number): FoundEntries.Entry = found.removeFirst()
        let entry: UnsafeMutablePointer<Store.Entry> = address.unsafelyUnwrapped.assumingMemoryBound(
            to: Store.Entry.self)
        return ((entry.pointee.key, entry.pointee.value), number)
    }

    @inlinable @inline(__always) mutating func nextOfTree() -> (key: Order.Key, value: Value)? {
        defer { extendLifetime(tree.row) }
        return tree.next().map { ($0.pointee.key, $0.pointee.payload) }
    }

    /// The next entry if the tree has it. Otherwise it finds more in the pages, unless the walk is over.
    @inlinable @inline(never) mutating func nextBetweenPages() -> (key: Order.Key, value: Value)? {
        while pages?.find(&found) == false, let tag = pages?.tags.current?.tag {
            if let item = tree.next(where: { Store.tag(of: $0.pointee.rank) == tag }) {
                return (item.pointee.key, item.pointee.payload)
            }
            pages?.tags.advance()
        }
        return nil
    }
}
