// The two orders of a ``LargeTable``. Each follows from the keys alone, so it is the same at every replica and after a restore.

/// How a ``LargeTable`` arranges its keys: ``HashOrder`` or ``AscendingOrder``.
@_documentation(visibility: internal)
public protocol KeyOrder: SendableMetatype {
    /// The table's key.
    associatedtype Key: Equatable
    /// What the table stores beside each key.
    associatedtype Rank: Sendable

    /// Whether the order may depend on how a text is spelled.
    static var ordersText: Bool { get }
    /// Whether this is ``HashOrder``.
    static var isByHash: Bool { get }
    /// Computed once for each call.
    static func rank(of key: Key) -> Rank
    /// Where a rank is in the order, if ranks spread evenly over all words.
    static func position(of rank: Rank) -> UInt64?
    /// Negative if the first key comes first, and 0 if the keys are the same.
    static func compare(_ rank: Rank, _ key: Key, _ otherRank: Rank, _ other: Key) -> Int
}

extension KeyOrder {
    /// A hash is the same for all spellings.
    @_documentation(visibility: internal) @inlinable @inline(__always)
    public static var ordersText: Bool { false }
    /// Any other order keeps its entries in a tree.
    @_documentation(visibility: internal) @inlinable @inline(__always)
    public static var isByHash: Bool { false }
}

/// The order of a ``LargeDictionary``: by a hash of the key's stored fields.
public enum HashOrder<Key: Hashable>: KeyOrder {
    /// `Hasher` gives other values in each process.
    @_documentation(visibility: internal) @inlinable @inline(__always)
    public static func rank(of key: Key) -> UInt64 { KeyHash.of(key) }
    /// A large table of this order has an index of hashes.
    @_documentation(visibility: internal) @inlinable @inline(__always)
    public static var isByHash: Bool { true }
    /// The hash itself.
    @_documentation(visibility: internal) @inlinable @inline(__always)
    public static func position(of rank: UInt64) -> UInt64? { rank }
    /// Keys with one hash go by their bytes, so no choice of keys makes the table slow.
    @_documentation(visibility: internal) @inlinable @inline(__always)
    public static func compare(_ rank: UInt64, _ key: Key, _ otherRank: UInt64, _ other: Key) -> Int {
        guard rank == otherRank else { return rank < otherRank ? -1 : 1 }
        return key == other ? 0 : KeyHash.compareBytes(key, other)
    }
}

/// The order of a ``LargeSortedDictionary``: by `<` with all texts in their normal spelling, and NaN last.
public enum AscendingOrder<Key: Comparable>: KeyOrder {
    /// Only a key with references can have a text.
    @_documentation(visibility: internal) @inlinable @inline(__always)
    public static var ordersText: Bool { !_isPOD(Key.self) }
    /// The key alone decides.
    @_documentation(visibility: internal) @inlinable @inline(__always)
    public static func rank(of key: Key) {}
    /// Keys may spread in any way.
    @_documentation(visibility: internal) @inlinable @inline(__always)
    public static func position(of rank: Void) -> UInt64? { nil }
    /// Without a place for NaN, and for unequal keys of which neither is less, a search would depend on the shape of the tree, which differs between replicas.
    @_documentation(visibility: internal) @inlinable @inline(__always)
    public static func compare(_ rank: Void, _ key: Key, _ otherRank: Void, _ other: Key) -> Int {
        if key < other { return -1 }
        if key == other { return 0 }
        if other < key { return 1 }
        guard (key == key) == (other == other) else { return key == key ? -1 : 1 }
        return KeyHash.compareBytes(key, other)
    }
}
