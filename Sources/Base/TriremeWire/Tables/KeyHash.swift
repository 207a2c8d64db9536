// The hash that orders a ``LargeDictionary``. Services iterate in that order, so the results must never change.

/// A key's digest goes by the names of fields and cases, so it survives every change to the key's type that a state may have.
@usableFromInline enum KeyHash {
    private static func plan(of type: Any.Type) -> PlanPointer {
        do { return try PlanCache.plan(of: type) } catch {
            preconditionFailure("a large table needs a key with an encoding: \(error)")
        }
    }

    @usableFromInline static func of(_ key: UnsafeRawPointer, type: Any.Type) -> UInt64 {
        var digester = Digester(levels: Nesting.limit, isCanonical: true)
        return digester.digestAll(key, plan(of: type))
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
