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

    override func count(of value: UnsafeRawPointer) -> Int { value.assumingMemoryBound(to: Table.self).pointee.count }

    override func visit(_ value: UnsafeRawPointer, _ body: Visit) -> Bool {
        var entries = value.assumingMemoryBound(to: Table.self).pointee.makeIterator()
        return finish(&entries, body)
    }

    override func drain(_ value: UnsafeMutableRawPointer, _ body: Visit) -> Bool {
        var entries = value.assumingMemoryBound(to: Table.self).pointee.makeIterator()
        value.assumingMemoryBound(to: Table.self).pointee.removeAll()
        return finish(&entries, body)
    }

    private func finish(_ entries: inout Table.Entries, _ body: Visit) -> Bool {
        guard entries.spellings != nil else { return finish(&entries.cursor, body) }
        while let (key, value) = entries.next() {
            guard withUnsafePointer(to: key, { key in withUnsafePointer(to: value) { body(key, $0) } }) else {
                return false
            }
        }
        return true
    }

    private func finish(_ cursor: inout TableCursor<Order, Value>, _ body: Visit) -> Bool {
        defer { withExtendedLifetime(cursor.row) {} }
        // An access to a field would count as a write, and other threads read these entries.
        let layout = MemoryLayout<TableTree<Order, Value>.Item<Value>>.self
        guard let key = layout.offset(of: \.key), let value = layout.offset(of: \.payload) else { return false }
        while let entry = UnsafeRawPointer(cursor.next()) {
            guard body(entry + key, entry + value) else { return false }
        }
        return true
    }

    override func makeEmpty(at target: UnsafeMutableRawPointer, capacity: Int) {
        target.initializeMemory(as: Table.self, to: Table())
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
        for _ in 0..<count {
            guard let key = made(Order.Key.self, by: { fill($0, true) }) else { return .notFilled }
            guard allowsUnequalKeys || key == key else { return .unequalKey }
            guard let value = made(Value.self, by: { fill($0, false) }) else { return .notFilled }
            let isKept = allowsUnequalKeys ? table.keep(value, for: key) : table.updateValue(value, forKey: key) == nil
            guard isKept else { return .duplicateKey }
        }
        target.initializeMemory(as: Table.self, to: table)
        return .made
    }
}
