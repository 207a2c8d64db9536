// How a sorted table keeps keys whose texts are not in their normal spelling (``TextKeys``).
import Synchronization

/// What the tree does not say of one key. The tree has the normal spelling, so that no search has to normalize a stored key.
@usableFromInline struct KeySpelling<Key, Value> {
    /// As it was inserted.
    @usableFromInline var key: Key
    /// Earlier entries for the same key. The former rule could store a key twice, and no value may be lost.
    @usableFromInline var doubles: [(key: Key, value: Value)]

    @inlinable init(key: Key, doubles: [(key: Key, value: Value)] = []) { (self.key, self.doubles) = (key, doubles) }
}

extension LargeTable {
    @usableFromInline typealias Probe = TableTree<Order, Value>.Probe
    @usableFromInline typealias SpellingTree = TableTree<Order, KeySpelling<Key, Value>>

    /// Only a table that has met such a key has this.
    @usableFromInline indirect enum Spellings: @unchecked Sendable {
        case listed(SpellingTree, doubleCount: Int)
        /// The former rule has placed the keys as they are spelled, so they may be out of order.
        case former(FormerOrder)
    }

    /// Each write under the former rule makes a new one.
    @usableFromInline final class FormerOrder: @unchecked Sendable {
        private struct Copy: @unchecked Sendable { var table: LargeTable? }

        /// Threads that only digest or write a copy of the state find the rule here.
        fileprivate let rule: TextKeyRule
        private let sorted: Mutex<Copy> = Mutex(Copy())

        fileprivate init(_ rule: TextKeyRule) { self.rule = rule }

        /// A read cannot change its table, and must not sort it each time.
        fileprivate func sorted(_ table: LargeTable) -> LargeTable {
            let given = Copy(table: table)
            return sorted.withLock { copy in
                if copy.table == nil { copy = Copy(table: rule.during { given.table?.rebuilt() }) }
                return copy
            }.table ?? table
        }
    }

    /// The same entries, in the order of the rule in force.
    @inlinable @inline(__always) var ordered: LargeTable { Order.ordersText && spellings != nil ? reordered : self }
    @usableFromInline var reordered: LargeTable {
        guard case .former(let order) = spellings, !order.rule.isFormer else { return self }
        return order.sorted(self)
    }
    @inlinable @inline(__always) var listed: (tree: SpellingTree, doubleCount: Int)? {
        guard Order.ordersText, case .listed(let tree, let doubleCount) = spellings else { return nil }
        return (tree, doubleCount)
    }
    @inlinable var hasDoubles: Bool { ordered.listed?.doubleCount ?? 0 > 0 }

    private var formerRule: TextKeyRule? {
        switch spellings {
        case .listed: nil
        case .former(let order): order.rule.isFormer ? order.rule : nil
        case nil: TextKeyRule.current.flatMap { $0.isFormer ? $0 : nil }
        }
    }
    @usableFromInline var followsFormerRule: Bool { formerRule != nil }

    /// For a search in ``ordered``. Both rules agree while all spellings are normal.
    @inlinable @inline(__always) func search(_ key: Key) -> (probe: Probe, isRespelled: Bool) {
        guard Order.ordersText else { return (Probe(key), false) }
        let normal = TextKeys.normal(key)
        guard normal != nil || spellings != nil && listed == nil, followsFormerRule else {
            return (Probe(normal ?? key), normal != nil)
        }
        var probe = Probe(key)
        probe.isFormer = true
        return (probe, false)
    }

    @inlinable @inline(__always) mutating func search(toWrite key: Key) -> (probe: Probe, isRespelled: Bool) {
        if listed != nil { unlistUnderFormerRule() }
        let found = search(key)
        if Order.ordersText, found.probe.isFormer || spellings != nil && listed == nil { followRule() }
        return found
    }

    /// An initial state is made outside any replica, and so under the present rule.
    @usableFromInline mutating func unlistUnderFormerRule() {
        guard TextKeyRule.current?.isFormer == true else { return }
        for (key, value) in Swift.exchange(&self, with: LargeTable()) { keep(value, for: key) }
    }

    @usableFromInline mutating func followRule() {
        if let rule = formerRule { spellings = .former(FormerOrder(rule)) } else { self = reordered }
    }

    private mutating func editSpellings(of normal: Key, _ edit: (inout KeySpelling<Key, Value>?) -> Void) {
        var (list, doubleCount) = listed ?? (SpellingTree(), 0)
        spellings = nil
        let probe = SpellingTree.Probe(normal)
        var entry = list.slot(at: probe)?.move()
        if entry != nil { list.removeEmptied(at: probe) }
        doubleCount -= entry?.doubles.count ?? 0
        edit(&entry)
        if let entry { list.insert(entry, at: probe) }
        if list.count > 0 { spellings = .listed(list, doubleCount: doubleCount + (entry?.doubles.count ?? 0)) }
    }

    @inlinable mutating func noteInserted(_ key: Key, at probe: Probe) {
        var (list, doubleCount) = listed ?? (SpellingTree(), 0)
        spellings = nil
        list.insert(KeySpelling(key: key), at: .init(probe.key))
        spellings = .listed(list, doubleCount: doubleCount)
    }

    /// The entry before a removed double takes its place.
    @usableFromInline mutating func noteRemoved(at probe: Probe) {
        var earlier: Element?
        editSpellings(of: probe.key) { entry in
            earlier = entry?.doubles.popLast()
            if let earlier { entry?.key = earlier.key } else { entry = nil }
        }
        if let earlier { store.insert(earlier.value, at: probe) }
    }

    // MARK: Stored tables

    /// Adds an entry, also if its key is there. Returns false for a double that no text explains.
    @usableFromInline @discardableResult mutating func keep(_ value: Value, for key: Key) -> Bool {
        let (probe, isRespelled) = search(toWrite: key)
        guard let slot = store.slot(at: probe) else {
            insert(value, for: key, at: probe, isRespelled: isRespelled)
            return true
        }
        guard Order.ordersText, TextKeys.hasText(Key.self),
            let earlier = entries(downFrom: key).first(where: { _ in true })
        else { return false }
        TextKeyRule.current?.tell(double: (earlier.key, earlier.value), (key, value))
        if followsFormerRule {
            followRule()
            store.insert(value, at: probe)
        } else {
            slot.pointee = value
            editSpellings(of: probe.key) { $0 = KeySpelling(key: key, doubles: ($0?.doubles ?? []) + [earlier]) }
        }
        return true
    }

    /// Moves entries into a table that has no copy. Returns false where ``keep(_:for:)`` does.
    mutating func load(_ keys: UnsafeMutablePointer<Key>, _ values: UnsafeMutablePointer<Value>, count: Int) -> Bool {
        guard Order.ordersText else { return store.load(keys, values, count: count).isEmpty }
        var others = (0..<count).filter { TextKeys.normal(keys[$0]) != nil }
        let isFormer = followsFormerRule
        if isFormer, !Swift.exchange(&others, with: []).isEmpty { followRule() }
        var (first, areKept) = (0, true)
        for end in others + [count] {
            var rest = store.tree.load(keys + first, values + first, count: end - first, isFormer: isFormer)
            if end < count { rest.append(((keys + end).move(), (values + end).move())) }
            for (key, value) in rest where !keep(value, for: key) { areKept = false }
            first = end + 1
        }
        return areKept
    }

    /// Under the former rule each restore may have changed the order of doubles, so their contents decide it ◆.
    private func rebuilt() -> LargeTable {
        var (table, doubles) = (LargeTable(), [Element]())
        for (key, value) in Entries(StoreCursor(store), spellings: nil) {
            let (probe, isRespelled) = table.search(key)
            guard table.store.slot(at: probe) == nil else {
                doubles.append((key, value))
                continue
            }
            table.insert(value, for: key, at: probe, isRespelled: isRespelled)
        }
        for (key, _) in doubles where table[key] != nil {
            doubles += table.entries(from: key).prefix(1)
            table.removeValue(forKey: key)
        }
        let wire = try? Wire<Element>()
        for (_, entry) in doubles.map({ (wire?.digest(of: $0) ?? 0, $0) }).sorted(by: { $0.0 < $1.0 }) {
            table.keep(entry.value, for: entry.key)
        }
        precondition(table.count == count, "a table has lost entries while it was sorted")
        return table
    }
}
