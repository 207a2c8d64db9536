// When two spellings of a text are one key of a table. Stored tables depend on it, so the results must never change.

/// A key counts by its *normal spelling* (``NormalForm``). Swift's `<` is a consistent order only among such strings.
@usableFromInline enum TextKeys {
    /// The key with its texts in their normal spelling; `nil` if it has that already.
    @inlinable @inline(__always) static func normal<Key: Equatable>(_ key: Key) -> Key? {
        if Key.self == String.self {
            return unsafeBitCast(key, to: String.self).respelled(asSwift63: false).map {
                unsafeBitCast($0, to: Key.self)
            }
        }
        return withUnsafePointer(to: key) { hasOtherSpelling($0, type: Key.self) } ? respell(key) : nil
    }

    static func hasText(_ type: Any.Type) -> Bool { (try? PlanCache.plan(of: type))?.pointee.hasText == true }

    @usableFromInline static func hasOtherSpelling(_ key: UnsafeRawPointer, type: Any.Type) -> Bool {
        guard let plan = try? PlanCache.plan(of: type), plan.pointee.hasText else { return false }
        var digester = Digester(levels: Nesting.limit, isCanonical: true)
        _ = digester.digestAll(key, plan)
        return digester.hasRespelled
    }

    @usableFromInline static func respell<Key: Equatable>(_ key: Key) -> Key? {
        guard let wire = try? Wire<Key>() else { return nil }
        func canonical(_ key: Key) -> Key? {
            var fault = DecodingFault()
            return withUnsafePointer(to: key) { KeyHash.bytes(of: $0, wire.plan) }.withUnsafeBytes {
                wire.value(from: $0, levels: Nesting.limit, isSnapshot: true, fault: &fault)
            }
        }
        guard let copy = canonical(key) else { return nil }
        // A second pass mends the flaw of the canonical spelling, which Swift's `==` shares.
        if withUnsafePointer(to: copy, { hasOtherSpelling($0, type: Key.self) }) { return canonical(copy) }
        // A type whose own `==` tells spellings apart keeps them apart.
        return copy == key ? copy : nil
    }

    /// By scalars, without the runtime's Unicode tables.
    /// It is inlined and calls nothing, so that a search retains no key. Every string has contiguous bytes on Linux.
    @inlinable @inline(__always) static func compare(_ first: borrowing String, _ second: borrowing String) -> Int {
        first.utf8.withContiguousStorageIfAvailable { first in
            second.utf8.withContiguousStorageIfAvailable {
                compare(UnsafeRawBufferPointer(first), UnsafeRawBufferPointer($0))
            }
        }.unsafelyUnwrapped.unsafelyUnwrapped
    }

    @inlinable @inline(__always) static func compare(_ first: UnsafeRawBufferPointer, _ second: UnsafeRawBufferPointer)
        -> Int
    {
        let common: Int = min(first.count, second.count)
        guard common >= 8 else {
            for offset in 0..<common where first[offset] != second[offset] {
                return Int(first[offset]) - Int(second[offset])
            }
            return first.count &- second.count
        }
        var offset: Int = 0
        while true {
            let left: UInt64 = first.loadUnaligned(fromByteOffset: offset, as: UInt64.self).bigEndian
            let right: UInt64 = second.loadUnaligned(fromByteOffset: offset, as: UInt64.self).bigEndian
            guard left == right else { return left < right ? -1 : 1 }
            guard offset < common &- 8 else { return first.count &- second.count }
            // The last word overlaps the one before it.
            offset = min(offset &+ 8, common &- 8)
        }
    }
}

extension String {
    /// What a key's hash covers. All strings that are equal in Swift 6.3 have the same, such as "é" as one scalar and as two.
    package var canonical: String { respelled(asSwift63: true) ?? self }
    package var normalSpelling: String { respelled(asSwift63: false) ?? self }

    @usableFromInline func respelled(asSwift63: Bool) -> String? {
        var text = self
        // U+0300, the first combining mark, begins with this byte.
        return text.withUTF8 { $0.contains { $0 >= 0xCC } }
            ? NormalForm.frozen.respell(self, asSwift63: asSwift63) : nil
    }
}
