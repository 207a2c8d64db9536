// Bounds the time that decoding a command takes (docs/reference/encoding.md#slow-keys).

/// The decoder hashes the keys of sets and dictionaries, and compares the bounds of ranges. For some values, the time of that grows with the
/// square of their bytes. Stored commands depend on these limits, so they must never change.
package enum KeyLimit: Error {
    /// Swift sorts a run of combining marks by insertion.
    case marks
    /// Foundation hashes only the start of a `Data`, and a `Decimal` as a `Double`.
    case crowd

    static var count: Int { 64 }
    static var hashedDataBytes: Int { 80 }
    /// A `Double` tells smaller significands apart.
    static var longSignificand: UInt128 { 1_000_000_000_000_000 }

    package var advice: String {
        switch self {
        case .marks:
            "a key in it has more than \(Self.count) combining marks in a row, such as accents, which would take every member too long: shorten that key"
        case .crowd:
            "a set or dictionary in it has more than \(Self.count) keys with a Decimal of more than 15 digits, or with a Data of the same length and first \(Self.hashedDataBytes) bytes, which would take every member too long: send them in an array"
        }
    }
}

/// The limits that values of one type can break.
struct KeyRisks {
    private(set) var hasText: Bool = false
    private(set) var hasCoarseHash: Bool = false

    init() {}
    /// - Parameter plans: of the type, and of all that it contains.
    init(_ plans: [PlanPointer]) {
        var open: [PlanPointer] = plans.filter {
            [.set, .dictionary].contains($0.pointee.kind) || $0.pointee.keyTrait == .comparesBounds
        }.map(\.inner)
        var seen: Set<PlanPointer> = Set(open)
        while let plan = open.popLast() {
            hasText = hasText || [.string, .character].contains(plan.pointee.kind)
            hasCoarseHash = hasCoarseHash || [.hashesStart, .hashesAsDouble].contains(plan.pointee.keyTrait)
            open += plan.pointee.members.map(\.plan).filter { seen.insert($0).inserted }
        }
    }

    /// It reads few bytes of most commands.
    fileprivate func concern(_ bytes: UnsafeRawBufferPointer) -> Bool {
        guard hasText, !hasCoarseHash else { return hasCoarseHash }
        // So many bytes in a row are not ASCII.
        var start: Int = 0
        while case let end = start + Plan.slowKeyBytes, end <= bytes.count {
            guard let plain = bytes[start..<end].lastIndex(where: { $0 < 0x80 }) else { return true }
            start = plain + 1
        }
        return false
    }
}

extension Wire {
    /// Whether any value of this type can break a limit.
    package var mayHaveSlowKeys: Bool { plan.pointee.keyRisks.hasText || plan.pointee.keyRisks.hasCoarseHash }

    /// The limit that these bytes break. The check takes a time that grows with the bytes, and no faster.
    package func brokenLimit(in bytes: UnsafeRawBufferPointer) -> KeyLimit? { Plan.brokenLimit(in: bytes, plan) }

    @inlinable @inline(__always) func hasSlowKey(_ bytes: UnsafeRawBufferPointer) -> Bool {
        bytes.count >= Plan.slowKeyBytes && !isBitwise && Plan.breaksLimit(bytes, plan)
    }

    /// For a command in the order. One from before the limits executes as it did then ◆.
    @inlinable @inline(__always) package func isRefused(ordered bytes: UnsafeRawBufferPointer) -> Bool {
        hasSlowKey(bytes) && Plan.limitsKeys
    }

    /// As ``value(from:)``, where no stored result depends on it.
    @inlinable @inline(__always) package func valueWithoutSlowKey(from bytes: UnsafeRawBufferPointer) -> Value? {
        hasSlowKey(bytes) ? nil : value(from: bytes)
    }
}

// What the inlined functions call.
extension Plan {
    /// Fewer bytes break no limit: 65 marks have at least two bytes each.
    @inlinable static var slowKeyBytes: Int { 130 }
    @usableFromInline static var limitsKeys: Bool { TextKeyRule.current?.limitsKeys == true }

    @usableFromInline static func breaksLimit(_ bytes: UnsafeRawBufferPointer, _ plan: PlanPointer) -> Bool {
        brokenLimit(in: bytes, plan) != nil
    }

    fileprivate static func brokenLimit(in bytes: UnsafeRawBufferPointer, _ plan: PlanPointer) -> KeyLimit? {
        guard plan.pointee.keyRisks.concern(bytes) else { return nil }
        guard let grammar = plan.pointee.additions else { return KeyWalk.brokenLimit(in: bytes, plan) }
        return grammar.inPlace(bytes)?.withUnsafeBytes { KeyWalk.brokenLimit(in: $0, plan) }
    }
}
