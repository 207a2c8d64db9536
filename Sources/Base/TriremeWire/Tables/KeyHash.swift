// The hash that orders a ``LargeDictionary``. Services iterate in that order, so the results must never change.

/// A key's digest goes by the names of fields and cases, so it survives every change to the key's type that a state may have.
@usableFromInline enum KeyHash {
    static func plan(of type: Any.Type) -> PlanPointer {
        do { return try PlanCache.plan(of: type) } catch {
            preconditionFailure("a large table needs a key with an encoding: \(error)")
        }
    }

    /// The usual keys need no plan. `PagedTableTests` compares their hashes with those by a plan.
    @inlinable @inline(__always) static func of<Key>(_ key: Key) -> UInt64 {
        if Key.self == Int.self || Key.self == UInt.self || Key.self == Int64.self || Key.self == UInt64.self {
            return Digester.term(unsafeBitCast(key, to: UInt64.self), at: 0)
        }
        if Key.self == Int32.self || Key.self == UInt32.self {
            return Digester.term(UInt64(unsafeBitCast(key, to: UInt32.self)), at: 0)
        }
        if Key.self == Int128.self || Key.self == UInt128.self {
            let (low, high) = unsafeBitCast(key, to: (UInt64, UInt64).self)
            return Digester.term(low &+ Digester.mix(high), at: 0)
        }
        if Key.self == String.self { return of(text: unsafeBitCast(key, to: String.self)) }
        return withUnsafePointer(to: key) { of($0, type: Key.self) }
    }

    @usableFromInline static func of(text: String) -> UInt64 { Digester.term(Digester.key(of: text.canonical), at: 0) }

    @usableFromInline static func of(_ key: UnsafeRawPointer, type: Any.Type) -> UInt64 { of(key, plan(of: type)) }

    static func of(_ key: UnsafeRawPointer, _ plan: PlanPointer) -> UInt64 {
        var digester = Digester(levels: Nesting.limit, isCanonical: true)
        return digester.digestAll(key, plan)
    }

    @usableFromInline static func compareBytes<Key>(_ key: Key, _ other: Key) -> Int {
        let plan = plan(of: Key.self)
        let (first, second) = (
            withUnsafePointer(to: key) { bytes(of: $0, plan) }, withUnsafePointer(to: other) { bytes(of: $0, plan) }
        )
        return first == second ? 0 : first.lexicographicallyPrecedes(second) ? -1 : 1
    }

    static func bytes(of key: UnsafeRawPointer, _ plan: PlanPointer) -> [UInt8] {
        var buffer = WireBuffer()
        withUnsafeMutablePointer(to: &buffer) { buffer in
            var encoder = ValueEncoder(into: buffer, levels: Nesting.limit, sorts: true, isCanonical: true)
            _ = encoder.encodeItem(key, plan)
        }
        return buffer.withBytes { Array($0) }
    }
}
