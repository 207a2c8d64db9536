// Dictionaries for a large state (docs/coding/large-states.md).

/// A dictionary that never pauses, neither when it grows nor at the first write during a snapshot.
///
/// Its order follows from its keys' stored fields. It is the same at every replica, so a service may iterate over it. Keys that are
/// equal by `==` must have equal fields.
///
/// It has the bytes and the digest of a `Dictionary`, so a service can swap one for the other and keep its data.
public typealias LargeDictionary<Key: Hashable, Value> = LargeTable<HashOrder<Key>, Value>

/// A ``LargeDictionary`` whose keys ascend, for ranges and for the smallest or largest key. Rising keys are its fastest.
public typealias LargeSortedDictionary<Key: Comparable, Value> = LargeTable<AscendingOrder<Key>, Value>

/// What ``LargeDictionary`` and ``LargeSortedDictionary`` are. Use those names.
///
/// A copy takes constant time. Each call with a key takes at most logarithmic time, also after a copy.
public struct LargeTable<Order: KeyOrder, Value> {
    /// What finds an entry.
    public typealias Key = Order.Key
    /// One entry.
    public typealias Element = (key: Key, value: Value)

    @usableFromInline var store: TableStore<Order, Value> = TableStore()
    @usableFromInline var spellings: Spellings?

    /// An empty table.
    @inlinable public init() {}

    /// The number of entries.
    @inlinable public var count: Int { store.count + (listed?.doubleCount ?? 0) }
    /// Whether it has no entries.
    @inlinable public var isEmpty: Bool { store.count == 0 }

    /// The key's value. Setting `nil` removes the entry.
    @inlinable public subscript(key: Key) -> Value? {
        get {
            Order.ordersText && spellings != nil
                ? reordered.store.value(at: search(key).probe) : store.value(at: search(key).probe)
        }
        set {
            guard let newValue else {
                _ = removeValue(forKey: key)
                return
            }
            let (probe, isRespelled) = search(toWrite: key)
            guard let slot = store.slot(at: probe) else {
                return insert(newValue, for: key, at: probe, isRespelled: isRespelled)
            }
            slot.pointee = newValue
        }
        _modify {
            let (probe, isRespelled) = search(toWrite: key)
            let slot = store.slot(at: probe)
            var value = slot?.move()
            defer {
                if let value = value.take() {
                    if let slot {
                        slot.initialize(to: value)
                    } else {
                        insert(value, for: key, at: probe, isRespelled: isRespelled)
                    }
                } else if slot != nil {
                    store.removeEmptied(at: probe)
                    if listed?.tree.value(at: .init(probe.key)) != nil { noteRemoved(at: probe) }
                }
            }
            yield &value
        }
    }

    /// The key's value, or the default. A change inserts the key.
    @inlinable public subscript(key: Key, default fallback: @autoclosure () -> Value) -> Value {
        get { self[key] ?? fallback() }
        _modify {
            let (probe, isRespelled) = search(toWrite: key)
            if let slot = store.slot(at: probe) {
                yield &slot.pointee
            } else {
                var value = fallback()
                defer { insert(value, for: key, at: probe, isRespelled: isRespelled) }
                yield &value
            }
        }
    }

    /// Starts to load a key's entry from memory, so that a later call with that key need not wait for it. It changes nothing.
    ///
    /// Call it in `ReplicatedService.prefetch(_:with:)`, for each key that the command will read or write.
    @inlinable @inline(__always) public func prefetch(_ key: Key, with prefetcher: Prefetcher) {
        store.prefetch(Probe(key), in: &prefetcher.queue.pointee)
    }

    /// Sets a key's value, and returns the former one.
    @inlinable @discardableResult public mutating func updateValue(_ value: Value, forKey key: Key) -> Value? {
        Self.exchange(&self[key], with: value)
    }
    /// Removes a key, and returns its value.
    @inlinable @discardableResult public mutating func removeValue(forKey key: Key) -> Value? { self[key].take() }
    /// Removes all entries. Freeing them takes linear time.
    @inlinable public mutating func removeAll() { self = Self() }

    @inlinable @inline(__always) mutating func insert(
        _ value: consuming Value, for key: Key, at probe: Probe, isRespelled: Bool
    ) {
        store.insert(value, at: probe)
        if isRespelled { noteInserted(key, at: probe) }
    }

    @inlinable func walk(from key: Key?, isBackward: Bool) -> Entries {
        let (table, start) = (ordered, key.map { search($0).probe })
        return Entries(
            StoreCursor(table.store, from: start, isBackward: isBackward),
            spellings: table.listed.map {
                TableCursor($0.tree, from: start.map { .init($0.key) }, isBackward: isBackward)
            })
    }

    @inlinable static func exchange(_ place: inout Value?, with value: Value) -> Value? {
        defer { place = value }
        return place.take()
    }

    /// The first entry in the table's order.
    @inlinable public var first: Element? { first { _ in true } }
    /// The last entry in the table's order.
    @inlinable public var last: Element? { reversed().first { _ in true } }
    /// The keys, in the table's order.
    @inlinable public var keys: LazyMapSequence<Self, Key> { lazy.map(\.key) }
    /// The values, in the order of their keys.
    @inlinable public var values: LazyMapSequence<Self, Value> { lazy.map(\.value) }

    /// The entries from a key on, whether the table has that key or not. Use it to go through a table in several commands.
    @inlinable public func entries(from key: Key) -> Entries { walk(from: .some(key), isBackward: false) }
    /// The entries from a key back to the first one.
    @inlinable public func entries(downFrom key: Key) -> Entries {
        walk(from: .some(key), isBackward: true)
    }
    /// All entries, the last one first.
    @inlinable public func reversed() -> Entries { walk(from: nil, isBackward: true) }

    /// Some of a table's entries, as they were when it was made.
    public struct Entries: Sequence, IteratorProtocol {
        @usableFromInline var cursor: StoreCursor<Order, Value>
        /// Goes beside `cursor`, through some of its keys.
        @usableFromInline var spellings: TableCursor<Order, KeySpelling<Key, Value>>?
        /// The next one last.
        @usableFromInline var doubles: [(key: Key, value: Value)] = []

        @inlinable init(_ cursor: StoreCursor<Order, Value>, spellings: TableCursor<Order, KeySpelling<Key, Value>>?) {
            (self.cursor, self.spellings) = (cursor, spellings)
        }

        /// The next entry.
        @inlinable @inline(__always) public mutating func next() -> (key: Key, value: Value)? {
            Order.ordersText && spellings != nil ? nextAsSpelled() : cursor.next()
        }

        @inlinable mutating func nextAsSpelled() -> (key: Key, value: Value)? {
            if let double = doubles.popLast() { return double }
            guard let item = cursor.next() else { return nil }
            let probe = SpellingTree.Probe(item.key)
            guard let spelling = spellings?.next(where: { probe.compare(with: $0) == 0 })?.pointee.payload else {
                return item
            }
            if spelling.doubles.isEmpty { return (spelling.key, item.value) }
            doubles += spelling.doubles
            doubles.append((spelling.key, item.value))
            if !cursor.tree.isBackward { doubles.reverse() }
            return doubles.popLast()
        }
    }
}

extension LargeTable: Sequence {
    /// Goes through the entries in the table's order.
    @inlinable public func makeIterator() -> Entries { walk(from: nil, isBackward: false) }
    /// The same as ``count``.
    @inlinable public var underestimatedCount: Int { count }
}

extension LargeTable: Sendable where Key: Sendable, Value: Sendable {}
