// Lets plans treat a ``LargeTable`` as a dictionary.

extension LargeTable: StandardType {
    static var shape: Shape {
        Shape(
            kind: .dictionary, parts: [("[].key", Key.self), ("[].value", Value.self)],
            adapter: TableAdapter<Order, Value>())
    }
}

private final class TableAdapter<Order: KeyOrder, Value>: Adapter {
    private typealias Table = LargeTable<Order, Value>

    private typealias Store = TableStore<Order, Value>
    private typealias Item = Store.Tree.Item

    /// ``makeTable(at:count:allowsUnequalKeys:fill:)`` gathers so many entries for each load.
    private static var loadEntries: Int { 512 }

    /// An access to a field would count as a write, and other threads read the entries. So all reads go by offsets.
    private let treeShape: RowShape
    private let pageShape: RowShape

    override init() {
        func offset<Root>(_ field: PartialKeyPath<Root>) -> Int { MemoryLayout<Root>.offset(of: field) ?? 0 }
        treeShape = RowShape(
            stride: MemoryLayout<Item<Value>>.stride, keyOffset: offset(\Item<Value>.key),
            valueOffset: offset(\Item<Value>.payload), linkStride: MemoryLayout<Item<Store.Tree.Node>>.stride,
            lowestLinkOffset: offset(\Item<Store.Tree.Node>.payload.entries),
            linkOffset: offset(\Item<Store.Tree.Node>.payload.children))
        pageShape = RowShape(
            stride: MemoryLayout<Store.Entry>.stride, keyOffset: 0, valueOffset: offset(\Store.Entry.value),
            linkStride: MemoryLayout<AnyObject?>.stride, lowestLinkOffset: 0, linkOffset: 0)
    }

    override func count(of value: UnsafeRawPointer) -> Int { value.assumingMemoryBound(to: Table.self).pointee.count }

    override func rows(of value: UnsafeRawPointer) -> TableRows? {
        let table = value.assumingMemoryBound(to: Table.self).pointee.ordered
        guard table.listed == nil else { return nil }
        defer { withExtendedLifetime(table) {} }
        let root = table.store.tree.root
        var rows = TableRows(count: table.store.count)
        if let top: AnyObject = root.children ?? root.entries { rows.tree = RowTree(top, root.height, treeShape) }
        if let directory = table.store.pages?.pointee.directory, let top = directory.root {
            rows.pages = RowTree(top, directory.height, pageShape)
        }
        return rows
    }

    override var pagedLayout: (ownerOffset: Int, geometry: EntryPages.Geometry)? {
        guard Order.isByHash, _isPOD(Order.Key.self) || Order.Key.self == String.self else { return nil }
        return MemoryLayout<Table>.offset(of: \.store.box).map { ($0, Store.geometry) }
    }

    override func removeAll(_ value: UnsafeMutableRawPointer) {
        value.assumingMemoryBound(to: Table.self).pointee.removeAll()
    }

    override func visit(_ value: UnsafeRawPointer, _ body: Visit) -> Bool {
        var entries = value.assumingMemoryBound(to: Table.self).pointee.makeIterator()
        return finish(&entries, body)
    }

    override func drain(_ value: UnsafeMutableRawPointer, _ body: Visit) -> Bool {
        var entries = value.assumingMemoryBound(to: Table.self).pointee.makeIterator()
        removeAll(value)
        return finish(&entries, body)
    }

    private func finish(_ entries: inout Table.Entries, _ body: Visit) -> Bool {
        defer { withExtendedLifetime(entries) {} }
        guard entries.spellings == nil else {
            while let (key, value) = entries.next() {
                guard withUnsafePointer(to: key, { key in withUnsafePointer(to: value) { body(key, $0) } }) else {
                    return false
                }
            }
            return true
        }
        func visit(item: UnsafeRawPointer) -> Bool { body(item + treeShape.keyOffset, item + treeShape.valueOffset) }
        guard var pages = entries.cursor.pages else {
            while let item = entries.cursor.tree.next() { guard visit(item: item) else { return false } }
            return true
        }
        var found: FoundEntries = entries.cursor.found
        while true {
            while !found.isEmpty || pages.find(&found), let entry = found.removeFirst().address {
                guard body(entry, entry + pageShape.valueOffset) else { return false }
            }
            guard let tag = pages.tags.current?.tag else { return true }
            while let item = entries.cursor.tree.next(where: { Store.tag(of: $0.pointee.rank) == tag }) {
                guard visit(item: item) else { return false }
            }
            pages.tags.advance()
        }
    }

    override func makeEmpty(at target: UnsafeMutableRawPointer, capacity: Int) {
        target.initializeMemory(as: Table.self, to: Table()).pointee.store.prepareToLoad(capacity)
    }

    override func add(
        _ keys: UnsafeMutableRawPointer, _ values: UnsafeMutableRawPointer, count: Int,
        to target: UnsafeMutableRawPointer
    ) -> Bool {
        target.assumingMemoryBound(to: Table.self).pointee.load(
            keys.assumingMemoryBound(to: Order.Key.self), values.assumingMemoryBound(to: Value.self), count: count)
    }

    override func makeTable(
        at target: UnsafeMutableRawPointer, count: Int, allowsUnequalKeys: Bool,
        fill: (UnsafeMutableRawPointer, Bool) -> Bool
    ) -> Outcome {
        var table = Table()
        let (room, isFormer) = (min(count, Self.loadEntries), Order.ordersText && table.followsFormerRule)
        let (keys, values) = (
            UnsafeMutablePointer<Order.Key>.allocate(capacity: room),
            UnsafeMutablePointer<Value>.allocate(capacity: room)
        )
        var gathered = 0
        defer {
            keys.deinitialize(count: gathered).deallocate()
            values.deinitialize(count: gathered).deallocate()
        }
        for left in (0..<count).reversed() {
            guard fill(keys + gathered, true) else { return .notFilled }
            let isKey = allowsUnequalKeys || keys[gathered] == keys[gathered]
            guard isKey, fill(values + gathered, false) else {
                (keys + gathered).deinitialize(count: 1)
                return isKey ? .notFilled : .unequalKey
            }
            // Only a snapshot may have two entries for one text. The refusal of a message names the entry that repeats a key.
            guard allowsUnequalKeys else {
                guard table.updateValue(values.move(), forKey: keys.move()) == nil else { return .duplicateKey }
                continue
            }
            // Where the former rule puts a key depends on how it gets there.
            guard !isFormer else {
                guard table.keep(values.move(), for: keys.move()) else { return .duplicateKey }
                continue
            }
            gathered += 1
            guard gathered == room || left == 0 else { continue }
            guard table.load(keys, values, count: exchange(&gathered, with: 0)) else { return .duplicateKey }
        }
        target.initializeMemory(as: Table.self, to: table)
        return .made
    }
}
