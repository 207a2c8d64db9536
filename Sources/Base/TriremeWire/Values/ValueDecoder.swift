// From bytes, which may be anything, to a value's memory (docs/reference/encoding.md).

/// Every function either initializes its target and returns true, or leaves nothing to destroy and returns false.
struct ValueDecoder {
    private var cursor: UnsafeRawPointer
    private let end: UnsafeRawPointer
    /// The bytes that no count has claimed for its elements. Nested counts cannot claim the same bytes twice, which bounds memory.
    private var unclaimedBytes: Int
    private var levelsLeft: Int
    private let fault: UnsafeMutablePointer<DecodingFault>?
    /// A snapshot must restore whatever the state held, even a NaN as a key.
    private let isSnapshot: Bool

    init(
        _ bytes: UnsafeRawBufferPointer, levels: Int = Nesting.limit, isSnapshot: Bool = false,
        fault: UnsafeMutablePointer<DecodingFault>? = nil
    ) {
        cursor = bytes.baseAddress ?? UnsafeRawPointer(bitPattern: 4096).unsafelyUnwrapped
        end = cursor + bytes.count
        unclaimedBytes = bytes.count
        levelsLeft = levels
        self.isSnapshot = isSnapshot
        self.fault = fault
    }

    @inline(__always)
    mutating func decodeAll(_ target: UnsafeMutableRawPointer, _ plan: PlanPointer) -> Bool {
        guard decodeItem(target, plan) else { return false }
        if cursor == end { return true }
        plan.pointee.type.destroy(target)
        return fail(.trailing(end - cursor))
    }

    /// Decodes a value that more bytes may follow. Returns how many are left.
    @inline(never)
    mutating func decodeFirst(_ target: UnsafeMutableRawPointer, _ plan: PlanPointer, isItem: Bool) -> Int? {
        (isItem ? decodeItem(target, plan) : decode(target, plan)) ? end - cursor : nil
    }

    /// Decodes a whole value, an element or a key, which all take at least one byte.
    @inline(__always)
    private mutating func decodeItem(_ target: UnsafeMutableRawPointer, _ plan: PlanPointer) -> Bool {
        if plan.pointee.leastBytes == 0 {
            guard let byte = read(UInt8.self) else { return false }
            guard byte == 0 else { return fail(.notZero(byte), back: 1) }
        }
        return decode(target, plan)
    }

    @inline(__always)
    private mutating func decode(_ target: UnsafeMutableRawPointer, _ plan: PlanPointer) -> Bool {
        let steps = plan.pointee.steps
        var index = 0
        while index < steps.count {
            let step = steps[index]
            guard perform(step, on: target + step.offset) else { return undo(before: index, target, plan) }
            index &+= 1
        }
        return true
    }

    @inline(__always)
    private mutating func perform(_ step: Plan.Step, on field: UnsafeMutableRawPointer) -> Bool {
        switch step.action {
        case .copy:
            guard step.byteCount <= end - cursor else { return fail(.truncated) }
            copyBytes(step.byteCount, from: cursor, to: field)
            cursor += step.byteCount
        case .bool:
            guard let flag = readFlag() else { return false }
            field.storeBytes(of: flag ? 1 : 0, as: UInt8.self)
        case .simpleCase:
            guard let tag = readTag(step.plan) else { return false }
            field.storeBytes(of: UInt8(truncatingIfNeeded: tag), as: UInt8.self)
        case .added where cursor < end && cursor.load(as: UInt8.self) == 0:
            // It takes no level, so a program with the field accepts the same depth as one without it.
            step.plan.pointee.type.add(tag: RuntimeType.noneTag, to: field)
            cursor += 1
        case .other, .added: return decodeOther(field, step.plan)
        }
        return true
    }

    private mutating func decodeOther(_ target: UnsafeMutableRawPointer, _ plan: PlanPointer) -> Bool {
        let kind = plan.pointee.kind
        if kind == .string || kind == .character { return decodeText(target, isCharacter: kind == .character) }
        guard levelsLeft > 0 else { return fail(.tooDeep) }
        levelsLeft &-= 1
        defer { levelsLeft &+= 1 }
        switch kind {
        case .enumeration:
            guard let tag = readTag(plan) else { return false }
            let member = plan.pointee.members[tag]
            // An enclosing enum may keep its tag in bits that the payload does not write.
            target.initializeMemory(as: UInt8.self, repeating: 0, count: plan.pointee.size)
            guard member.isIndirect ? decodeBox(target, member.plan) : decode(target, member.plan) else {
                return note(case: tag, of: plan)
            }
            plan.pointee.type.add(tag: tag, to: target)
            return true
        case .optional:
            guard let isSome = readFlag(), !isSome || decodeInner(target, plan.inner) else { return false }
            plan.pointee.type.add(tag: isSome ? RuntimeType.someTag : RuntimeType.noneTag, to: target)
            return true
        case .array: return decodeArray(target, plan)
        case .inlineArray: return decodeElements(target, plan.inner, count: plan.pointee.count, areItems: false)
        case .set, .dictionary: return decodeTable(target, plan)
        default: return decodeRepresented(target, plan)
        }
    }

    @inline(never)
    private mutating func decodeInner(_ target: UnsafeMutableRawPointer, _ plan: PlanPointer) -> Bool {
        decode(target, plan)
    }

    @inline(never)
    private mutating func decodeBox(_ target: UnsafeMutableRawPointer, _ plan: PlanPointer) -> Bool {
        plan.pointee.boxer!.make(target) { decodeInner($0, plan) }
    }

    @inline(never)
    private mutating func decodeText(_ target: UnsafeMutableRawPointer, isCharacter: Bool) -> Bool {
        guard let count = readCount(bytesEach: 1) else { return false }
        let bytes = UnsafeBufferPointer(start: cursor.assumingMemoryBound(to: UInt8.self), count: count)
        guard let valid = try? UTF8Span(validating: bytes.span) else { return fail(.notUTF8) }
        let text = String(copying: valid)
        if isCharacter {
            // A release build lets a state hold Character("SS"), and another runtime may count characters in another way.
            guard isSnapshot ? !text.isEmpty : text.count == 1 else { return fail(.notOneCharacter) }
            target.initializeMemory(as: Character.self, to: unsafeBitCast(text, to: Character.self))
        } else {
            target.initializeMemory(as: String.self, to: text)
        }
        cursor += count
        return true
    }

    @inline(never)
    private mutating func decodeArray(_ target: UnsafeMutableRawPointer, _ plan: PlanPointer) -> Bool {
        let element = plan.inner
        guard let count = readCount(bytesEach: max(element.pointee.leastBytes, 1)) else { return false }
        return plan.pointee.adapter!.makeArray(at: target, count: count) { start in
            guard element.isDense else { return decodeElements(start, element, count: count, areItems: true) }
            start.copyMemory(from: cursor, byteCount: count * element.pointee.stride)
            cursor += count * element.pointee.stride
            return true
        }
    }

    @inline(never)
    private mutating func decodeElements(
        _ start: UnsafeMutableRawPointer, _ element: PlanPointer, count: Int, areItems: Bool
    ) -> Bool {
        let stride = element.pointee.stride
        for index in 0..<count {
            let target = start + index * stride
            if areItems ? decodeItem(target, element) : decodeInner(target, element) { continue }
            for done in 0..<index { element.pointee.type.destroy(start + done * stride) }
            return note(index: index)
        }
        return true
    }

    @inline(never)
    private mutating func decodeTable(_ target: UnsafeMutableRawPointer, _ plan: PlanPointer) -> Bool {
        let key = plan.inner
        let value = plan.pointee.kind == .set ? nil : plan.pointee.members[1].plan
        guard let count = readCount(bytesEach: max(key.pointee.leastBytes, 1) + (value?.pointee.leastBytes ?? 0))
        else { return false }
        var index = -1
        let outcome = plan.pointee.adapter!.makeTable(at: target, count: count, allowsUnequalKeys: isSnapshot) {
            guard $1 else { return decodeInner($0, value!) || note(".value") }
            index += 1
            return decodeItem($0, key) || (value != nil && note(".key"))
        }
        return accept(outcome) || note(index: index)
    }

    @inline(never)
    private mutating func decodeRepresented(_ target: UnsafeMutableRawPointer, _ plan: PlanPointer) -> Bool {
        accept(plan.pointee.adapter!.makeRepresented(at: target) { decodeInner($0, plan.inner) })
    }

    // MARK: Bytes

    @inline(__always)
    private mutating func read<Word: FixedWidthInteger & BitwiseCopyable>(_: Word.Type) -> Word? {
        guard MemoryLayout<Word>.size <= end - cursor else { return missing(.truncated) }
        defer { cursor += MemoryLayout<Word>.size }
        return cursor.loadUnaligned(as: Word.self)
    }

    @inline(__always)
    private mutating func readFlag() -> Bool? {
        guard let byte = read(UInt8.self) else { return nil }
        return byte <= 1 ? byte == 1 : missing(.notZeroOrOne(byte), back: 1)
    }

    @inline(__always)
    private mutating func readTag(_ plan: PlanPointer) -> Int? {
        guard let code = read(UInt32.self) else { return nil }
        return plan.pointee.cases.unsafelyUnwrapped.tag(of: code) ?? missing(.unknownCase(code), back: 4)
    }

    private mutating func readCount(bytesEach: Int) -> Int? {
        guard let word = read(UInt32.self) else { return nil }
        let (needed, overflow) = Int(word).multipliedReportingOverflow(by: bytesEach)
        guard !overflow, needed <= min(end - cursor, unclaimedBytes) else { return missing(.count(Int(word)), back: 4) }
        unclaimedBytes -= needed
        return Int(word)
    }

    // MARK: Failures

    @inline(never)
    private func fail(_ reason: DecodingFault.Reason, back: Int = 0) -> Bool {
        fault?.pointee.reason = reason
        fault?.pointee.leftBytes = end - cursor + back
        return false
    }

    @inline(__always)
    private func missing<Value>(_ reason: DecodingFault.Reason, back: Int = 0) -> Value? {
        _ = fail(reason, back: back)
        return nil
    }

    private func accept(_ outcome: Adapter.Outcome) -> Bool {
        switch outcome {
        case .made: true
        case .notFilled: false
        case .duplicateKey: fail(.duplicateKey)
        case .unequalKey: fail(.unequalKey)
        case .refused: fail(.refused)
        }
    }

    /// Destroys the fields that the earlier steps made.
    @inline(never)
    private func undo(before failed: Int, _ target: UnsafeMutableRawPointer, _ plan: PlanPointer) -> Bool {
        for step in plan.pointee.steps[..<failed] where step.action == .other || step.action == .added {
            step.plan.pointee.type.destroy(target + step.offset)
        }
        guard let fault else { return false }
        let step = plan.pointee.steps[failed]
        let leaf = plan.pointee.leaves[step.leaf...].first {
            step.action != .copy || $0.offset + $0.plan.pointee.size - step.offset > end - cursor
        }
        if let leaf, !leaf.path.isEmpty { fault.pointee.path.append(leaf.path) }
        return false
    }

    private func note(_ part: @autoclosure () -> String) -> Bool {
        fault?.pointee.path.append(part())
        return false
    }

    @inline(never) private func note(index: Int) -> Bool { note("[\(index)]") }
    @inline(never) private func note(case tag: Int, of plan: PlanPointer) -> Bool {
        note(".\(plan.pointee.names[tag])")
    }
}
