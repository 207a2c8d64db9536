// Walks through a ``TableTree`` in either direction.

/// It holds only the nodes that it has yet to visit. So a walk through a copy gives back the memory of what it has passed.
@usableFromInline struct TableCursor<Order: KeyOrder, Value> {
    @usableFromInline typealias Tree = TableTree<Order, Value>

    /// The next one last.
    @usableFromInline var ahead: [Tree.Node] = []
    @usableFromInline var row: Tree.Entries?
    @usableFromInline var index: Int = 0
    @usableFromInline let isBackward: Bool

    /// - Parameter start: the first key to give, if the tree has it.
    @inlinable init(_ tree: Tree, from start: Tree.Probe? = nil, isBackward: Bool = false) {
        self.isBackward = isBackward
        descend(from: tree.root, to: start)
    }

    @inlinable mutating func descend(from top: Tree.Node, to start: Tree.Probe?) {
        var (node, probe) = (top, start)
        while let children = node.children {
            let index = probe?.enter(RawRow(children)) ?? (isBackward ? children.count - 1 : 0)
            for later in stride(from: isBackward ? 0 : children.count - 1, to: index, by: isBackward ? 1 : -1) {
                ahead.append(children.elements[later].payload)
            }
            node = withExtendedLifetime(children) { children.elements[index].payload }
        }
        row = node.entries
        guard let row else { return }
        let end = probe?.end(in: RawRow(row), of: Value.self, from: 0)
        index = isBackward ? (end ?? row.count) - 1 : probe?.index(in: RawRow(row)) ?? end ?? 0
    }

    /// The entry is valid until the next call.
    @inlinable @inline(__always) mutating func next() -> UnsafeMutablePointer<Tree.Item<Value>>? {
        while index < 0 || index >= row?.count ?? 0 {
            guard let node = ahead.popLast() else { return nil }
            descend(from: node, to: nil)
        }
        defer { index &+= isBackward ? -1 : 1 }
        return row.unsafelyUnwrapped.elements + index
    }

    /// Stays where it is, unless the next entry is the wanted one.
    @inlinable mutating func next(where isWanted: (UnsafeMutablePointer<Tree.Item<Value>>) -> Bool)
        -> UnsafeMutablePointer<Tree.Item<Value>>?
    {
        guard let item = next() else { return nil }
        if isWanted(item) { return item }
        index &-= isBackward ? -1 : 1
        return nil
    }
}
