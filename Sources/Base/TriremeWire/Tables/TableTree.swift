// A B+ tree whose copies share their nodes. A write copies only the shared nodes on its path, and growth splits only those.
import CTriremeMemory

/// Its shape depends on past calls, and differs between replicas. Nothing that it returns depends on the shape.
@usableFromInline struct TableTree<Order: KeyOrder, Value> {
    @usableFromInline typealias Key = Order.Key

    /// An entry, or a child with a lower bound of its keys. The bound of a node's first child does not count.
    @usableFromInline struct Item<Payload> {
        @usableFromInline var rank: Order.Rank
        @usableFromInline var key: Key
        @usableFromInline var payload: Payload

        @inlinable init(_ rank: Order.Rank, _ key: Key, _ payload: consuming Payload) {
            (self.rank, self.key) = (rank, key)
            self.payload = payload
        }
    }
    @usableFromInline typealias Entries = TreeRow<Item<Value>>
    @usableFromInline typealias Children = TreeRow<Item<Node>>

    /// It has entries or children, and at least one. Only the root may have neither.
    @usableFromInline struct Node {
        @usableFromInline var entries: Entries?
        @usableFromInline var children: Children?

        @inlinable init(entries: Entries? = nil, children: Children? = nil) {
            (self.entries, self.children) = (entries, children)
        }
        @inlinable var count: Int { entries?.count ?? children?.count ?? 0 }
        /// The levels of children. All rows of entries are equally deep.
        var height: Int {
            children.map { row in withExtendedLifetime(row) { 1 + row.elements[0].payload.height } } ?? 0
        }
        var lastEntries: Entries? {
            children.map { row in withExtendedLifetime(row) { row.elements[row.count - 1].payload.lastEntries } }
                ?? entries
        }
    }

    /// A key on its way down.
    @usableFromInline struct Probe {
        @usableFromInline let rank: Order.Rank
        @usableFromInline let key: Key
        /// Whether strings go by Swift's `<`, as below cluster version 17.
        @usableFromInline var isFormer: Bool = false
        /// The positions that the present node covers.
        @usableFromInline var (low, high): (UInt64, UInt64) = (0, .max)

        @inlinable @inline(__always) init(_ key: Key) { (rank, self.key) = (Order.rank(of: key), key) }

        @inlinable @inline(__always)
        func compare<Payload>(with item: UnsafeMutablePointer<Item<Payload>>) -> Int {
            TableTree.compare(rank, key, item.pointee.rank, item.pointee.key, isFormer: isFormer)
        }

        /// The index after the last item that is not behind the key, from `first` on.
        @inlinable @inline(__always)
        func end<Payload>(in row: RawRow, of _: Payload.Type, from first: Int) -> Int {
            if Order.position(of: rank) == nil { TableTree.prefetchSearch(in: row, of: Payload.self) }
            let (items, count) = (row.elements(Item<Payload>.self), row.count)
            guard let position = Order.position(of: rank) else {
                // The former rule's order of texts is not consistent, so an old log replays alike only with these very comparisons.
                if Order.ordersText {
                    var (low, high) = (first, count)
                    while low < high {
                        let middle = (low &+ high) / 2
                        if compare(with: items + middle) < 0 { high = middle } else { low = middle &+ 1 }
                    }
                    return low
                }
                // Rising keys need no search.
                if count <= first || compare(with: items + count - 1) >= 0 { return count }
                var (end, step) = (first, Entries.countMaximum / 2)
                while step > 0 {
                    if step == 2 { TableTree.prefetchCandidates(items + end - 1) }
                    end &+= compare(with: items + min(end &+ step, count) - 1) >= 0 ? step : 0
                    step /= 2
                }
                return end
            }
            // A guess is off by a few items, and saves most cache misses of a binary search.
            let share = Float(position &- low) / (Float(high &- low) + 1)
            var end = max(first, Int(min(share, 1) * Float(count)))
            while end < count, compare(with: items + end) >= 0 { end &+= 1 }
            while end > first, compare(with: items + end - 1) < 0 { end &-= 1 }
            return end
        }

        @inlinable @inline(__always) func index(in row: RawRow) -> Int? {
            let index = end(in: row, of: Value.self, from: 0) &- 1
            return index >= 0 && compare(with: row.elements(Item<Value>.self) + index) == 0 ? index : nil
        }

        /// The index of the child that covers the key.
        @inlinable @inline(__always) mutating func enter(_ row: RawRow) -> Int {
            let (items, index) = (row.elements(Item<Node>.self), end(in: row, of: Node.self, from: 1) &- 1)
            if index > 0, let bound = Order.position(of: items[index].rank) { low = bound }
            if index &+ 1 < row.count, let bound = Order.position(of: items[index &+ 1].rank) { high = bound }
            return index
        }
    }

    @usableFromInline var root: Node = Node()
    @usableFromInline var count: Int = 0

    @inlinable init() {}

    @inlinable @inline(__always)
    static func compare(_ rank: Order.Rank, _ key: Key, _ otherRank: Order.Rank, _ other: Key, isFormer: Bool) -> Int {
        guard Key.self == String.self, Order.ordersText, !isFormer else {
            return Order.compare(rank, key, otherRank, other)
        }
        return TextKeys.compare(unsafeBitCast(key, to: String.self), unsafeBitCast(other, to: String.self))
    }

    /// The first steps of a binary search then wait for memory once, and not once each.
    @inlinable @inline(__always) static func prefetchSearch<Payload>(in row: RawRow, of _: Payload.Type) {
        let step = MemoryLayout<Item<Payload>>.stride <= 32 ? 2 : 4
        row.prefetchHeader()
        for place in stride(from: step - 1, to: Entries.countMaximum, by: step) {
            trm_prefetch_line(row.elements(Item<Payload>.self) + place)
        }
    }

    /// The search ends at one of these four items. Their values then come together with their keys.
    @inlinable @inline(__always) static func prefetchCandidates<Payload>(_ items: UnsafeMutablePointer<Item<Payload>>) {
        let itemBytes = MemoryLayout<Item<Payload>>.stride
        for offset in stride(from: 0, through: 4 * itemBytes, by: itemBytes <= 192 ? 64 : itemBytes) {
            trm_prefetch_line(UnsafeRawPointer(items) + offset)
        }
    }

    /// The row that covers a key. It is valid while the tree lives and does not change.
    @inlinable @inline(__always) func entries(covering probe: inout Probe) -> RawRow? {
        var (entries, children) = (root.entries.map(RawRow.init), root.children.map(RawRow.init))
        while let row = children {
            let item = row.elements(Item<Node>.self) + probe.enter(row)
            (entries, children) = (
                item.pointee.payload.entries.map(RawRow.init), item.pointee.payload.children.map(RawRow.init)
            )
        }
        return entries
    }

    @inlinable func value(at probe: Probe) -> Value? {
        defer { withExtendedLifetime(root) {} }
        var probe = probe
        guard let row = entries(covering: &probe), let index = probe.index(in: row) else { return nil }
        return row.elements(Item<Value>.self)[index].payload
    }

    @inlinable func prefetch(_ probe: Probe) {
        defer { withExtendedLifetime(root) {} }
        var probe = probe
        guard let row = entries(covering: &probe) else { return }
        Self.prefetchSearch(in: row, of: Value.self)
    }

    /// Where the key's value may be changed, until the tree is used again.
    @inlinable mutating func slot(at probe: Probe) -> UnsafeMutablePointer<Value>? {
        var probe = probe
        return root.slot(at: &probe)
    }

    /// The key is not in the tree.
    @inlinable mutating func insert(_ value: consuming Value, at probe: Probe) {
        var probe = probe
        count += 1
        guard let later = root.insert(value, at: &probe) else { return }
        let row = Children.make(capacity: 8)
        row.insert(Item(later.rank, later.key, root), at: 0)
        row.insert(later, at: 1)
        root = Node(children: row)
    }

    /// Moves entries into a tree that has no copy. Returns those whose keys it has already.
    ///
    /// No caller's types are known here, so each call looks them up. Rising keys therefore go into the last row without one.
    mutating func load(
        _ keys: UnsafeMutablePointer<Key>, _ values: UnsafeMutablePointer<Value>, count added: Int,
        isFormer: Bool = false
    )
        -> [(key: Key, value: Value)]
    {
        var (index, doubles) = (0, [(key: Key, value: Value)]())
        while index < added {
            var probe = Probe((keys + index).move())
            probe.isFormer = isFormer
            let value = (values + index).move()
            if slot(at: probe) == nil { insert(value, at: probe) } else { doubles.append((probe.key, value)) }
            index += 1
            guard let row = root.lastEntries else { continue }
            let (items, room, before) = (row.elements, row.room, row.count)
            var next = items + before
            while index < added, next < items + room {
                let rank = Order.rank(of: keys[index])
                guard Self.compare(rank, keys[index], next[-1].rank, next[-1].key, isFormer: isFormer) > 0 else {
                    break
                }
                next.initialize(to: Item(rank, (keys + index).move(), (values + index).move()))
                (next, index) = (next + 1, index + 1)
            }
            row.count = next - items
            count += row.count - before
        }
        return doubles
    }

    /// Removes an entry whose value was just moved out of its ``slot(at:)``.
    @inlinable mutating func removeEmptied(at probe: Probe) {
        var probe = probe
        count -= 1
        root.removeEmptied(at: &probe)
        while let row = root.children, row.count == 1 { root = withExtendedLifetime(row) { row.elements[0].payload } }
        if count == 0 { root = Node() }
    }
}

extension TableTree.Node {
    @inlinable mutating func slot(at probe: inout TableTree.Probe) -> UnsafeMutablePointer<Value>? {
        guard children != nil else {
            guard let row = entries.map(RawRow.init), let index = probe.index(in: row) else { return nil }
            let items = TreeRow.prepare(&entries).elements(TableTree.Item<Value>.self)
            return withUnsafeMutablePointer(to: &items[index].payload) { $0 }
        }
        let row = TreeRow.prepare(&children)
        return row.elements(TableTree.Item<Self>.self)[probe.enter(row)].payload.slot(at: &probe)
    }

    /// Returns the node for the later half, if this one was full.
    @inlinable mutating func insert(_ value: consuming Value, at probe: inout TableTree.Probe) -> TableTree.Item<Self>?
    {
        guard children != nil else {
            let index = entries.map { probe.end(in: RawRow($0), of: Value.self, from: 0) } ?? 0
            return TreeRow.insert(.init(probe.rank, probe.key, value), at: index, into: &entries).map {
                .init($0.elements[0].rank, $0.elements[0].key, Self(entries: $0))
            }
        }
        let row = TreeRow.prepare(&children)
        let (items, index) = (row.elements(TableTree.Item<Self>.self), probe.enter(row))
        guard let later = items[index].payload.insert(value, at: &probe) else { return nil }
        return TreeRow.insert(later, at: index + 1, into: &children).map {
            .init($0.elements[0].rank, $0.elements[0].key, Self(children: $0))
        }
    }

    /// No row on the path is shared.
    @inlinable mutating func removeEmptied(at probe: inout TableTree.Probe) {
        guard let row = children else {
            guard let row = entries, let index = probe.index(in: RawRow(row)) else {
                preconditionFailure("a key has changed")
            }
            withUnsafeMutablePointer(to: &row.elements[index].key) { _ = $0.deinitialize(count: 1) }
            return row.closeGap(at: index)
        }
        let items = row.elements
        var index = probe.enter(RawRow(row))
        items[index].payload.removeEmptied(at: &probe)
        if items[index].payload.count > 0 {
            // Few entries in a row would waste memory.
            guard items[index].payload.count < TableTree.Entries.countMaximum / 4, row.count > 1 else { return }
            index = max(index, 1)
            guard items[index - 1].payload.count + items[index].payload.count <= TableTree.Entries.countMaximum else {
                return
            }
            if items[index].payload.children != nil {
                let first = TreeRow.prepare(&items[index].payload.children).elements(TableTree.Item<Self>.self)
                (first.pointee.rank, first.pointee.key) = (items[index].rank, items[index].key)
            }
            TreeRow.join(&items[index - 1].payload.entries, &items[index].payload.entries)
            TreeRow.join(&items[index - 1].payload.children, &items[index].payload.children)
        }
        (items + index).deinitialize(count: 1)
        row.closeGap(at: index)
    }
}

// A shared row never changes.
extension TableTree: @unchecked Sendable where Key: Sendable, Value: Sendable {}
