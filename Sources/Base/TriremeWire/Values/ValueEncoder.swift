// From a value's memory to its bytes (docs/reference/encoding.md).

import Glibc

/// Every function returns false if the value has no encoding.
struct ValueEncoder {
    private let buffer: UnsafeMutablePointer<WireBuffer>
    private var levelsLeft: Int
    private let sorts: Bool
    /// Whether equal strings get the same bytes.
    private let isCanonical: Bool
    /// Empties the buffer now and then. Not with `sorts`.
    private let spill: UnsafeMutablePointer<Spill>?
    /// Whether the bytes go into a snapshot.
    var verifies: Bool = false
    private(set) var isTooDeep = false
    /// Whether an entry differs from what it was when its row was last digested, although no call has changed it.
    private(set) var hasFoundDamage: Bool = false

    init(
        into buffer: UnsafeMutablePointer<WireBuffer>, levels: Int, sorts: Bool, isCanonical: Bool = false,
        spill: UnsafeMutablePointer<Spill>? = nil
    ) {
        self.buffer = buffer
        levelsLeft = levels
        (self.sorts, self.isCanonical, self.spill) = (sorts, isCanonical, spill)
    }

    @inline(__always) private func goesOn() -> Bool {
        guard let spill, buffer.pointee.count >= Spill.pieceBytes else { return true }
        return spill.pointee.empty(&buffer.pointee)
    }

    /// Encodes a whole value, an element or a key, which all take at least one byte.
    @inline(__always)
    mutating func encodeItem(_ value: UnsafeRawPointer, _ plan: PlanPointer) -> Bool {
        if plan.pointee.leastBytes == 0 { buffer.pointee.append(UInt8(0)) }
        return encode(value, plan)
    }

    @inline(__always)
    private mutating func encode(_ value: UnsafeRawPointer, _ plan: PlanPointer) -> Bool {
        let steps = plan.pointee.steps
        var index = 0
        while index < steps.count {
            let step = steps[index]
            let field = value + step.offset
            switch step.action {
            case .copy: buffer.pointee.append(field, count: step.byteCount)
            case .bool: buffer.pointee.append(field.load(as: UInt8.self) & 1)
            case .simpleCase: buffer.pointee.append(step.plan.pointee.members[Int(field.load(as: UInt8.self))].code)
            case .added where step.plan.pointee.type.tag(of: field) == RuntimeType.noneTag:
                buffer.pointee.append(UInt8(0))
            case .other, .added: guard encodeOther(field, step.plan) else { return false }
            }
            index &+= 1
        }
        return true
    }

    private mutating func encodeOther(_ value: UnsafeRawPointer, _ plan: PlanPointer) -> Bool {
        let kind = plan.pointee.kind
        if kind == .string || kind == .character { return encodeText(value, isCharacter: kind == .character) }
        guard levelsLeft > 0 else {
            isTooDeep = true
            return false
        }
        levelsLeft &-= 1
        defer { levelsLeft &+= 1 }
        switch kind {
        case .enumeration:
            let tag = plan.pointee.type.tag(of: value)
            let member = plan.pointee.members[tag]
            buffer.pointee.append(member.code)
            return member.plan.pointee.steps.isEmpty
                || goesOn() && plan.withPayload(of: value, tag: tag) { encode($0, member.plan) }
        case .optional:
            let isSome = plan.pointee.type.tag(of: value) == RuntimeType.someTag
            buffer.pointee.append(isSome ? UInt8(1) : 0)
            return !isSome || encodeInner(value, plan.inner)
        case .array: return encodeArray(value, plan)
        case .inlineArray: return encodeInlineArray(value, plan)
        case .set, .dictionary: return encodeTable(value, plan)
        default: return encodeRepresentation(value, plan)
        }
    }

    @inline(never)
    private mutating func encodeInner(_ value: UnsafeRawPointer, _ plan: PlanPointer) -> Bool { encode(value, plan) }

    private func encode(count: Int) -> Bool {
        buffer.pointee.append(UInt32(truncatingIfNeeded: count))
        return count <= UInt32.max
    }

    @inline(never)
    private func encodeText(_ value: UnsafeRawPointer, isCharacter: Bool) -> Bool {
        var text = isCharacter ? String(value.load(as: Character.self)) : value.load(as: String.self)
        if isCanonical { text = text.canonical }
        return text.withUTF8 { bytes in
            guard encode(count: bytes.count) else { return false }
            buffer.pointee.append(bytes.baseAddress, count: bytes.count)
            return true
        }
    }

    @inline(never)
    private mutating func encodeArray(_ value: UnsafeRawPointer, _ plan: PlanPointer) -> Bool {
        let (start, count) = plan.pointee.adapter!.elements(of: value)
        guard encode(count: count) else { return false }
        guard let start else { return true }
        let element = plan.inner
        if element.isDense {
            let bytes = UnsafeRawBufferPointer(start: start, count: count * element.pointee.stride)
            if let spill, bytes.count >= Spill.pieceBytes {
                return spill.pointee.empty(&buffer.pointee) && spill.pointee.take(bytes)
            }
            buffer.pointee.append(start, count: bytes.count)
            return true
        }
        for index in 0..<count {
            guard encodeItem(start + index * element.pointee.stride, element), goesOn() else { return false }
        }
        return true
    }

    @inline(never)
    private mutating func encodeInlineArray(_ value: UnsafeRawPointer, _ plan: PlanPointer) -> Bool {
        let element = plan.inner
        for index in 0..<plan.pointee.count where !encode(value + index * element.pointee.stride, element) {
            return false
        }
        return true
    }

    @inline(never)
    private mutating func encodeRepresentation(_ value: UnsafeRawPointer, _ plan: PlanPointer) -> Bool {
        plan.pointee.adapter!.visit(value) { representation, _ in encode(representation, plan.inner) }
    }

    @inline(never)
    private mutating func encodeTable(_ value: UnsafeRawPointer, _ plan: PlanPointer) -> Bool {
        let adapter = plan.pointee.adapter!
        let count = adapter.count(of: value)
        guard encode(count: count) else { return false }
        if let spill, spill.pointee.onlyCounts, plan.pointee.members.allSatisfy({ $0.plan.hasFixedLength }) {
            let valueBytes = plan.pointee.kind == .set ? 0 : plan.pointee.members[1].plan.pointee.leastBytes
            return spill.pointee.count(count * (max(plan.inner.pointee.leastBytes, 1) + valueBytes))
        }
        let isOwned = spill?.pointee.owns(value) == true
        if verifies || spill != nil, var rows = adapter.rows(of: value) {
            if let spill, spill.pointee.takesStoredOrder || rows.pages == nil {
                if isOwned { adapter.removeAll(.init(mutating: value)) }
                return rows.drain { verify($0, ofTable: plan) && encode($0, ofTable: plan) }
            }
            guard rows.drain({ verify($0, ofTable: plan) }) else { return false }
        }
        let needsSorting = sorts && count > 1
        var entries: [Range<Int>] = []
        if needsSorting { entries.reserveCapacity(count) }
        func encodeEntry(_ key: UnsafeRawPointer, _ value: UnsafeRawPointer) -> Bool {
            let start = buffer.pointee.count
            guard encodeItem(key, plan.inner), plan.pointee.kind == .set || encode(value, plan.pointee.members[1].plan)
            else { return false }
            if needsSorting { entries.append(start..<buffer.pointee.count) }
            return goesOn()
        }
        let isEncoded = isOwned ? adapter.drain(.init(mutating: value), encodeEntry) : adapter.visit(value, encodeEntry)
        if isEncoded, needsSorting { sort(&entries) }
        return isEncoded
    }

    /// Periodic digests do not read a row that has not changed. So a snapshot checks the row's cached digest, or it might not load.
    private mutating func verify(_ run: EntryRun, ofTable plan: PlanPointer) -> Bool {
        guard verifies, let cached = run.row.lastDigest else { return true }
        var digester = Digester(levels: levelsLeft)
        guard digester.digest(run, ofTable: plan) != cached, !digester.isTooDeep else { return true }
        DigestEpoch.advance()
        run.row.forgetDigest()
        hasFoundDamage = true
        return false
    }

    @inline(never)
    private mutating func encode(_ run: EntryRun, ofTable plan: PlanPointer) -> Bool {
        let (key, value) = (plan.inner, plan.pointee.members[1].plan)
        if key.pointee.isBitwise, value.pointee.isBitwise, key.pointee.size + value.pointee.size == run.stride {
            let bytes = UnsafeRawBufferPointer(start: run.keys, count: run.count * run.stride)
            if let spill, bytes.count >= 2_048 {
                return spill.pointee.empty(&buffer.pointee) && spill.pointee.take(bytes)
            }
            buffer.pointee.append(run.keys, count: bytes.count)
            return goesOn()
        }
        for offset in stride(from: 0, to: run.count * run.stride, by: run.stride) {
            guard encodeItem(run.keys + offset, key), encode(run.values + offset, value), goesOn() else { return false }
        }
        return true
    }

    /// Sorts the entries at the buffer's end. No key's encoding is a prefix of another's, so this sorts them by key.
    private func sort(_ entries: inout [Range<Int>]) {
        let start = entries[0].lowerBound
        let base = buffer.pointee.base
        entries.sort { memcmp(base + $0.lowerBound, base + $1.lowerBound, min($0.count, $1.count)) < 0 }
        buffer.pointee.arrange(entries[...], from: start)
    }
}
