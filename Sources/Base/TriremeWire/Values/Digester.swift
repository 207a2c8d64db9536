// From a value's memory to its digest. Members of different releases compare digests, so the results must never change.

/// A zero value has the digest 0, and a field with the digest 0 adds nothing to its struct. So a new field changes nothing until it is set.
@usableFromInline struct Digester {
    private var levelsLeft: Int
    private let isCanonical: Bool
    private(set) var isTooDeep = false
    private(set) var hasRespelled: Bool = false

    @inlinable static var step: UInt64 { 0x9E37_79B9_7F4A_7C15 }

    /// - Parameter isCanonical: whether equal strings and equal numbers have one digest, as keys need.
    init(levels: Int, isCanonical: Bool = false) { (levelsLeft, self.isCanonical) = (levels, isCanonical) }

    /// The finalizer of SplitMix64: a bijection that maps 0 to 0.
    @inlinable @inline(__always)
    static func mix(_ word: UInt64) -> UInt64 {
        var word = (word ^ word >> 30) &* 0xBF58_476D_1CE4_E5B9
        word = (word ^ word >> 27) &* 0x94D0_49BB_1331_11EB
        return word ^ word >> 31
    }

    /// What the word at `index` adds to a sequence. The terms are independent, so the CPU overlaps them.
    @inlinable @inline(__always)
    static func term(_ word: UInt64, at index: Int) -> UInt64 {
        mix(word &+ UInt64(truncatingIfNeeded: index &+ 1) &* step)
    }

    @inline(__always)
    private static func close(_ sum: UInt64, count: Int) -> UInt64 { mix(sum &+ UInt64(truncatingIfNeeded: count)) }

    static func key(of name: String) -> UInt64 {
        var name = name
        return name.withUTF8 { digest(UnsafeRawBufferPointer($0)) }
    }

    private static func digest(_ bytes: UnsafeRawBufferPointer) -> UInt64 {
        var sum: UInt64 = 0
        let words = bytes.count / 8
        for index in 0..<words {
            sum &+= term(bytes.loadUnaligned(fromByteOffset: index * 8, as: UInt64.self), at: index)
        }
        if bytes.count > words * 8 {
            sum &+= term(bytes[(words * 8)...].reversed().reduce(0) { $0 << 8 | UInt64($1) }, at: words)
        }
        return close(sum, count: bytes.count)
    }

    mutating func digestAll(_ value: UnsafeRawPointer, _ plan: PlanPointer) -> UInt64 {
        Self.term(digest(value, plan), at: 0)
    }

    @inline(__always)
    private mutating func digest(_ value: UnsafeRawPointer, _ plan: PlanPointer) -> UInt64 {
        switch plan.pointee.kind {
        case .unsigned, .signed, .duration:
            switch plan.pointee.size {
            case 8: return value.load(as: UInt64.self)
            case 4: return UInt64(value.load(as: UInt32.self))
            case 2: return UInt64(value.load(as: UInt16.self))
            case 1: return UInt64(value.load(as: UInt8.self))
            default: return value.load(as: UInt64.self) &+ Self.mix(value.load(fromByteOffset: 8, as: UInt64.self))
            }
        case .bool: return UInt64(value.load(as: UInt8.self) & 1)
        case .float:
            if isCanonical, plan.pointee.size == 4 ? value.load(as: Float.self) == 0 : value.load(as: Double.self) == 0
            {
                return 0
            }
            // x86-64 and arm64 compute NaNs with different signs.
            if plan.pointee.size == 4 {
                return value.load(as: Float.self).isNaN ? .max : UInt64(value.load(as: UInt32.self))
            }
            return value.load(as: Double.self).isNaN ? .max : value.load(as: UInt64.self)
        case .structure: return digestFields(value, plan)
        case .string: return digest(text: value.load(as: String.self))
        case .character: return digest(text: String(value.load(as: Character.self)))
        default: return digestOther(value, plan)
        }
    }

    private mutating func digest(text: String) -> UInt64 {
        guard isCanonical, let normal = text.respelled(asSwift63: true) else { return Self.key(of: text) }
        hasRespelled = true
        return Self.key(of: normal)
    }

    @inline(never)
    private mutating func digestFields(_ value: UnsafeRawPointer, _ plan: PlanPointer) -> UInt64 {
        var sum: UInt64 = 0
        for field in plan.pointee.members {
            // The usual field needs no jump through a table.
            let word =
                field.plan.isWord
                ? value.load(fromByteOffset: field.offset, as: UInt64.self) : digest(value + field.offset, field.plan)
            sum &+= word == 0 ? 0 : Self.mix(word &+ field.key)
        }
        return sum
    }

    @inline(never)
    private mutating func digestOther(_ value: UnsafeRawPointer, _ plan: PlanPointer) -> UInt64 {
        if plan.pointee.isSimpleEnum { return Self.mix(plan.pointee.members[Int(value.load(as: UInt8.self))].key) }
        if levelsLeft == 0 { isTooDeep = true }
        if isTooDeep { return 0 }
        levelsLeft &-= 1
        defer { levelsLeft &+= 1 }
        switch plan.pointee.kind {
        case .enumeration:
            let tag = plan.pointee.type.tag(of: value)
            let member = plan.pointee.members[tag]
            return Self.mix(member.key &+ plan.withPayload(of: value, tag: tag) { digest($0, member.plan) })
        case .optional:
            return plan.pointee.type.tag(of: value) == RuntimeType.someTag ? digestAll(value, plan.inner) : 0
        case .array:
            let (start, count) = plan.pointee.adapter!.elements(of: value)
            return start.map { digestArray($0, plan.inner, count: count) } ?? 0
        case .inlineArray:
            var sum: UInt64 = 0
            for index in 0..<plan.pointee.count {
                let word = digest(value + index * plan.inner.pointee.stride, plan.inner)
                sum &+= word == 0 ? 0 : Self.term(word, at: index)
            }
            return sum
        case .set, .dictionary: return digestTable(value, plan)
        default:
            var word: UInt64 = 0
            _ = plan.pointee.adapter!.visit(value) { representation, _ in
                word = digest(representation, plan.inner)
                return true
            }
            return word
        }
    }

    private mutating func digestArray(_ start: UnsafeRawPointer, _ element: PlanPointer, count: Int) -> UInt64 {
        let stride = element.pointee.stride
        let isByte = element.resolved.pointee.kind == .unsigned && element.resolved.pointee.size == 1
        if isByte, element.isDense { return Self.digest(UnsafeRawBufferPointer(start: start, count: count)) }
        var sum: UInt64 = 0
        var packed: UInt64 = 0
        for index in 0..<count {
            let word = digest(start + index * stride, element)
            guard isByte else {
                sum &+= Self.term(word, at: index)
                continue
            }
            // A type that is represented by a byte has the digest of that byte, in an array too.
            packed |= word << (index % 8 * 8)
            if index % 8 == 7 || index == count - 1 {
                sum &+= Self.term(packed, at: index / 8)
                packed = 0
            }
        }
        return Self.close(sum, count: count)
    }

    private mutating func digestTable(_ value: UnsafeRawPointer, _ plan: PlanPointer) -> UInt64 {
        var sum: UInt64 = 0
        if let rows = plan.pointee.adapter!.rows(of: value) {
            let epoch = plan.pointee.cachesDigests && !isCanonical ? DigestEpoch.current : nil
            sum = rows.sum(cachedIn: epoch) { run in
                let sum = digest(run, ofTable: plan)
                return isTooDeep ? nil : sum
            }
            return Self.close(sum, count: rows.count)
        }
        var count = 0
        _ = plan.pointee.adapter!.visit(value) { key, value in
            let word = Self.term(digest(key, plan.inner), at: 0)
            sum &+= plan.pointee.kind == .set ? word : Self.mix(word &+ digest(value, plan.pointee.members[1].plan))
            count += 1
            return !isTooDeep
        }
        return Self.close(sum, count: count)
    }

    // MARK: Rows of a large table

    /// What the entries of one row add to their table's digest.
    @inline(never)
    mutating func digest(_ run: EntryRun, ofTable plan: PlanPointer) -> UInt64 {
        withUnsafeTemporaryAllocation(of: UInt64.self, capacity: 2 * run.count) { memory in
            let keys = memory.baseAddress.unsafelyUnwrapped
            let values = keys + run.count
            digest(column: run.keys, run, plan.inner, depth: 0, into: keys)
            digest(column: run.values, run, plan.pointee.members[1].plan, depth: 0, into: values)
            var sum: UInt64 = 0
            for index in 0..<run.count { sum &+= Self.mix(Self.term(keys[index], at: 0) &+ values[index]) }
            return sum
        }
    }

    /// Digests the same field of all entries. So the plan is read once for a row, and the loops over numbers have no branches.
    @inline(never)
    private mutating func digest(
        column first: UnsafeRawPointer, _ run: EntryRun, _ plan: PlanPointer, depth: Int,
        into words: UnsafeMutablePointer<UInt64>
    ) {
        let (count, stride) = (run.count, run.stride)
        @inline(__always) func fill(_ word: (UnsafeRawPointer) -> UInt64) {
            for index in 0..<count { words[index] = word(first + index &* stride) }
        }
        switch (plan.pointee.kind, plan.pointee.size) {
        case (.unsigned, 16), (.signed, 16):
            // Amounts seldom use their upper half, and 0 adds nothing.
            var upperBits: UInt64 = 0
            fill {
                upperBits |= $0.load(fromByteOffset: 8, as: UInt64.self)
                return $0.load(as: UInt64.self)
            }
            guard upperBits != 0 else { return }
            fill { $0.load(as: UInt64.self) &+ Self.mix($0.load(fromByteOffset: 8, as: UInt64.self)) }
        case (.unsigned, 8), (.signed, 8): fill { $0.load(as: UInt64.self) }
        case (.unsigned, 4), (.signed, 4): fill { UInt64($0.load(as: UInt32.self)) }
        case (.unsigned, 2), (.signed, 2): fill { UInt64($0.load(as: UInt16.self)) }
        // Each level takes a column's words of the stack.
        case (.structure, _) where depth < 2:
            words.initialize(repeating: 0, count: count)
            withUnsafeTemporaryAllocation(of: UInt64.self, capacity: count) { memory in
                let part = memory.baseAddress.unsafelyUnwrapped
                for field in plan.pointee.members {
                    digest(column: first + field.offset, run, field.plan, depth: depth + 1, into: part)
                    guard (0..<count).contains(where: { part[$0] != 0 }) else { continue }
                    for index in 0..<count {
                        let term = Self.mix(part[index] &+ field.key)
                        words[index] &+= part[index] == 0 ? 0 : term
                    }
                }
            }
        default: for index in 0..<count { words[index] = digest(first + index &* stride, plan) }
        }
    }
}
