// Looks for a key beyond a ``KeyLimit``, without making a value. So it hashes nothing, and runs none of the user's code.

/// It passes over more mistakes than ``ValueDecoder``, and never over fewer ◆. So it sees every key that the decoder would hash.
struct KeyWalk {
    private enum End: Error {
        case malformed
        case broken(KeyLimit)
    }

    private let bytes: UnsafeRawBufferPointer
    private var offset: Int = 0
    private var isInKey: Bool = false
    /// How many values with a coarse hash it has met, and a sum of what Foundation hashes of them at least.
    private var coarse: (count: Int, likeness: UInt64) = (0, 0)

    /// - Parameter bytes: with added fields in their places.
    static func brokenLimit(in bytes: UnsafeRawBufferPointer, _ plan: PlanPointer) -> KeyLimit? {
        var walk = KeyWalk(bytes)
        do { try walk.pass(item: plan, levels: Nesting.limit) } catch {
            if case .broken(let limit) = error { return limit }
        }
        return nil
    }

    private init(_ bytes: UnsafeRawBufferPointer) { self.bytes = bytes }

    private mutating func take(_ count: Int) throws(End) -> UnsafeRawBufferPointer {
        guard count <= bytes.count - offset else { throw .malformed }
        offset += count
        return UnsafeRawBufferPointer(rebasing: bytes[offset - count..<offset])
    }
    private mutating func takeWord() throws(End) -> UInt32 { try take(4).loadUnaligned(as: UInt32.self) }

    /// An item takes at least one byte, so no count can make a loop longer than the bytes.
    private mutating func pass(item plan: PlanPointer, levels: Int) throws(End) {
        if plan.pointee.leastBytes == 0 { _ = try take(1) }
        try pass(plan, levels: levels)
    }

    private mutating func pass(_ plan: PlanPointer, levels: Int) throws(End) {
        for step in plan.pointee.steps {
            switch step.action {
            case .copy: _ = try take(step.byteCount)
            case .bool: _ = try take(1)
            case .simpleCase: _ = try takeWord()
            case .added where offset < bytes.count && bytes[offset] == 0: offset += 1
            case .other, .added: try pass(other: step.plan, levels: levels)
            }
        }
    }

    private mutating func pass(other plan: PlanPointer, levels: Int) throws(End) {
        let kind = plan.pointee.kind
        if kind == .string || kind == .character { return try passText() }
        guard levels > 0 else { throw .malformed }
        switch kind {
        case .enumeration:
            guard let tag = plan.pointee.cases?.tag(of: try takeWord()) else { throw .malformed }
            try pass(plan.pointee.members[tag].plan, levels: levels - 1)
        case .optional: if try take(1)[0] != 0 { try pass(plan.inner, levels: levels - 1) }
        case .array where plan.inner.isDense:
            let (count, overflows) = Int(try takeWord()).multipliedReportingOverflow(by: plan.inner.pointee.stride)
            _ = try take(overflows ? .max : count)
        case .array: for _ in 0..<(try takeWord()) { try pass(item: plan.inner, levels: levels - 1) }
        case .inlineArray: for _ in 0..<plan.pointee.count { try pass(plan.inner, levels: levels - 1) }
        case .set, .dictionary: try pass(table: plan, levels: levels - 1)
        default: try pass(represented: plan, levels: levels - 1)
        }
    }

    private mutating func passText() throws(End) {
        let text = try take(Int(try takeWord()))
        guard isInKey, text.count >= Plan.slowKeyBytes else { return }
        let run = NormalForm.frozen.longestRunOfMarks(in: String(decoding: text, as: UTF8.self))
        guard run <= KeyLimit.count else { throw .broken(.marks) }
    }

    private mutating func pass(table plan: PlanPointer, levels: Int) throws(End) {
        var crowds: [UInt64: Int] = [:]
        for _ in 0..<(try takeWord()) {
            let (before, wasInKey) = (coarse, exchange(&isInKey, with: true))
            try pass(item: plan.inner, levels: levels)
            isInKey = wasInKey
            if coarse.count > before.count, case let likeness = coarse.likeness &- before.likeness {
                crowds[likeness, default: 0] += 1
                guard crowds[likeness, default: 0] <= KeyLimit.count else { throw .broken(.crowd) }
            }
            if plan.pointee.kind == .dictionary { try pass(plan.pointee.members[1].plan, levels: levels) }
        }
    }

    private mutating func pass(represented plan: PlanPointer, levels: Int) throws(End) {
        let (start, trait, wasInKey) = (offset, plan.pointee.keyTrait, isInKey)
        isInKey = wasInKey || trait == .comparesBounds
        try pass(plan.inner, levels: levels)
        isInKey = wasInKey
        // A `Data` begins with its length.
        if trait == .hashesStart, case let end = start + 4 + KeyLimit.hashedDataBytes, offset > end {
            let likeness = bytes[start..<end].reduce(UInt64(0)) { Digester.mix($0 &+ UInt64($1) &+ 1) }
            coarse = (coarse.count + 1, coarse.likeness &+ likeness)
        }
        if trait == .hashesAsDouble,
            bytes.loadUnaligned(fromByteOffset: start, as: UInt128.self) >= KeyLimit.longSignificand
        {
            coarse.count += 1
        }
    }
}
