// Compiles the ``FlatLayout``s of a type, at its first use.

extension FlatLayout {
    /// Each optional doubles the layouts of a type.
    private static var optionalsLimit: Int { 4 }

    /// Gives a layout to a type, or to those of its cases that can have one.
    static func add(to plan: PlanPointer) {
        guard plan.pointee.size <= sizeLimit else { return }
        guard plan.pointee.kind == .enumeration else {
            if isFlat(plan), plan.pointee.leastBytes > 0 { plan.pointee.flat = make(for: plan, tag: nil) }
            return
        }
        let layouts = plan.pointee.members.enumerated().map { tag, member in
            !member.isIndirect && isFlat(member.plan) ? make(for: plan, tag: tag) : nil
        }
        if !layouts.isEmpty { plan.pointee.flatCases = immortal(layouts).baseAddress }
    }

    /// Any buffer has room for the code, the fields and the excess of the last word.
    private static func isFlat(_ plan: PlanPointer) -> Bool {
        let others = plan.pointee.steps.filter { $0.action == .other || $0.action == .added }
        guard others.count <= optionalsLimit, others.allSatisfy({ $0.action == .other && isFlatOptional($0.plan) })
        else { return false }
        let mostBytes = others.reduce(plan.pointee.leastBytes) { $0 + $1.plan.inner.pointee.leastBytes }
        return 4 + mostBytes + excessBytes <= WireBuffer.leastCapacity
    }

    /// Whether it wraps a value of fixed length, and a byte after that value is 1 for `nil`. An optional `Bool` has no such byte, for example.
    private static func isFlatOptional(_ plan: PlanPointer) -> Bool {
        guard plan.pointee.kind == .optional, plan.inner.hasFixedLength, plan.inner.pointee.size > 0 else {
            return false
        }
        var none = [UInt8](repeating: 0, count: plan.pointee.size)
        plan.pointee.type.add(tag: RuntimeType.noneTag, to: &none)
        return none == [UInt8](repeating: 0, count: plan.inner.pointee.size) + [1]
    }

    /// - Parameters:
    ///   - tag: the case, if the type is an enum.
    ///   - absent: the steps of the optionals that are `nil`, in ascending order.
    private static func make(for whole: PlanPointer, tag: Int?, absent: [Int] = []) -> UnsafePointer<FlatLayout> {
        let member = tag.map { whole.pointee.members[$0] }
        var blank = [UInt64](repeating: 0, count: whole.pointee.size / 8 + 1)
        var (steps, flags, wire) = ([(step: Plan.Step, wire: Int)](), [Flag](), tag == nil ? 0 : 4)
        func append(_ step: Plan.Step, at offset: Int) {
            steps.append((step, wire))
            steps[steps.count - 1].step.offset += offset
            wire += step.byteCount
        }
        for (index, step) in (member?.plan ?? whole).pointee.steps.enumerated() {
            guard step.action == .other else {
                append(step, at: 0)
                continue
            }
            let (memory, isNil) = (step.offset + step.plan.inner.pointee.size, absent.contains(index))
            let other = index > absent.last ?? -1 ? make(for: whole, tag: tag, absent: absent + [index]) : nil
            flags.append(Flag(memory: Int32(memory), wire: Int32(wire), value: isNil ? 0 : 1, absent: other))
            wire += 1
            if isNil {
                blank[memory / 8] |= 1 << (memory % 8 * 8)
            } else {
                for inner in step.plan.inner.pointee.steps { append(inner, at: step.offset) }
            }
        }
        if let tag { whole.pointee.type.add(tag: tag, to: &blank) }
        return immortal([FlatLayout(steps, flags, byteCount: wire, code: member?.code ?? 0, blank: blank)]).baseAddress!
    }

    /// - Parameter blank: the value's memory if all fields are zero.
    private init(
        _ steps: [(step: Plan.Step, wire: Int)], _ flags: [Flag], byteCount: Int, code: UInt32, blank: [UInt64]
    ) {
        // The encoder stores a word that does not start with a number after the end.
        var words = blank.map { Piece(target: Int32(byteCount), bits: $0) }
        var (extras, bytes, choices) = ([Piece](), [Byte](), [Choice]())
        for (step, var wire) in steps {
            if step.action == .simpleCase {
                let codes = step.plan.pointee.members.map(\.code)
                let mask = UInt8.max >> UInt8(codes.count - 1).leadingZeroBitCount
                choices.append(
                    Choice(
                        byte: Byte(memory: Int32(step.offset), wire: Int32(wire), mask: mask),
                        table: step.plan.pointee.cases!, codes: immortal(codes).baseAddress!))
                continue
            }
            var memory = step.offset
            while memory < step.offset + step.byteCount {
                let (word, place) = memory.quotientAndRemainder(dividingBy: 8)
                let count = min(8 - place, step.offset + step.byteCount - memory)
                // A load must not pass the end of the bytes.
                let source = min(wire, max(byteCount - 8, 0))
                var piece = Piece(
                    source: Int32(source), target: Int32(word * 8),
                    rotation: UInt64(((place - (wire - source)) * 8) & 63),
                    mask: (UInt64.max >> (64 - count * 8)) << (place * 8))
                if step.action == .copy, words[word].mask == 0 {
                    piece.target = place == 0 ? Int32(wire) : words[word].target
                    piece.bits = words[word].bits
                    words[word] = piece
                } else {
                    piece.bits = step.action == .bool ? 0xFE << (place * 8) : 0
                    extras.append(piece)
                }
                if step.action == .bool || place != 0 {
                    bytes += (0..<count).map {
                        Byte(memory: Int32(memory + $0), wire: Int32(wire + $0), mask: step.action == .bool ? 1 : .max)
                    }
                }
                memory += count
                wire += count
            }
        }
        (self.byteCount, self.code, self.words) = (byteCount, code, immortal(words).baseAddress!)
        wholeWords =
            words.enumerated().prefix {
                $1.mask == .max && $1.source == 4 + $0 * 8 && $1.target == $1.source && $1.bits == 0
            }.count
        (self.extras, self.bytes, self.choices, self.flags) = (List(extras), List(bytes), List(choices), List(flags))
    }
}
