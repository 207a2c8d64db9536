// What a `Dictionary` does with all its entries at once. Each of these takes at least linear time.

extension LargeTable: ExpressibleByDictionaryLiteral {
    /// A table with these entries. No key may be there twice.
    @inlinable public init(dictionaryLiteral entries: (Key, Value)...) { self.init(uniqueKeysWithValues: entries) }

    /// A table with these entries. No key may be there twice.
    @inlinable public init(uniqueKeysWithValues entries: some Sequence<(Key, Value)>) {
        self.init()
        merge(entries) { _, _ in preconditionFailure("two entries have the same key") }
    }

    /// A table with the entries of a `Dictionary` or of another table.
    @inlinable public init(_ entries: some Sequence<Element>) {
        self.init()
        for (key, value) in entries { self[key] = value }
    }

    /// Adds entries. For a key that the table has, `combine` gets the present value and the new one.
    @inlinable public mutating func merge(
        _ entries: some Sequence<(Key, Value)>, uniquingKeysWith combine: (Value, Value) throws -> Value
    ) rethrows {
        for (key, value) in entries {
            updateValue(try self[key].map { try combine($0, value) } ?? value, forKey: key)
        }
    }
    /// Adds the entries of a `Dictionary` or of another table.
    @inlinable public mutating func merge(
        _ entries: some Sequence<Element>, uniquingKeysWith combine: (Value, Value) throws -> Value
    ) rethrows {
        try merge(entries.lazy.map { entry -> (Key, Value) in (entry.key, entry.value) }, uniquingKeysWith: combine)
    }

    /// A table with the entries that pass.
    @inlinable public func filter(_ isIncluded: (Element) throws -> Bool) rethrows -> Self {
        var result = Self()
        let hasDoubles = hasDoubles
        for entry in self where try isIncluded(entry) {
            result.add(entry.value, for: entry.key, keepsDoubles: hasDoubles)
        }
        return result
    }
    /// A table with the same keys and other values.
    @inlinable public func mapValues<Other>(_ transform: (Value) throws -> Other) rethrows -> LargeTable<Order, Other> {
        var result = LargeTable<Order, Other>()
        if let mapped = try store.mapValues(transform) {
            result.store = mapped
            return result
        }
        let hasDoubles = hasDoubles
        for (key, value) in self { result.add(try transform(value), for: key, keepsDoubles: hasDoubles) }
        return result
    }
    /// Removes the entries that pass.
    @inlinable public mutating func removeAll(where isRemoved: (Element) throws -> Bool) rethrows {
        guard !hasDoubles else {
            self = try filter { try !isRemoved($0) }
            return
        }
        for entry in self where try isRemoved(entry) { removeValue(forKey: entry.key) }
    }

    /// Leaves one entry for each key. Below cluster version 17, a sorted table could get two entries for one text, and the log names them.
    ///
    /// - Parameter combine: gets their values in the table's order. Below that version this call does nothing.
    @inlinable public mutating func mergeDoubles(_ combine: (Value, Value) throws -> Value) rethrows {
        guard hasDoubles else { return }
        var merged = Self()
        try merged.merge(self, uniquingKeysWith: combine)
        self = merged
    }

    @inlinable mutating func add(_ value: Value, for key: Key, keepsDoubles: Bool) {
        if keepsDoubles { keep(value, for: key) } else { updateValue(value, forKey: key) }
    }
}

extension LargeTable: Equatable where Value: Equatable {
    /// Whether both have the same entries.
    @inlinable public static func == (a: Self, b: Self) -> Bool {
        a.count == b.count && a.elementsEqual(b) { $0.key == $1.key && $0.value == $1.value }
    }
}

extension LargeTable: CustomStringConvertible {
    /// As a `Dictionary` shows itself.
    public var description: String {
        isEmpty
            ? "[:]"
            : "[" + map { "\(String(reflecting: $0.key)): \(String(reflecting: $0.value))" }.joined(separator: ", ")
                + "]"
    }
}
