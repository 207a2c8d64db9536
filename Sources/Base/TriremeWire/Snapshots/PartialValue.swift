// A large value of a snapshot that is loaded part by part, as its bytes come.

/// If it is dropped before it is whole, it destroys the parts that it has made.
final class PartialValue {
    /// Each level is a call on the stack.
    private static var depthMaximum: Int { 32 }
    private static var scratchBytes: Int { 64 << 10 }

    private let vacancy: Vacancy
    private let source: StoredBytes
    private let match: SchemaMatch
    /// The next field, element or entry; or the case.
    @exclusivity(unchecked) private var index: Int = 0
    @exclusivity(unchecked) private var count: Int = 0
    @exclusivity(unchecked) private var inner: PartialValue?
    /// Holds elements, keys or a representation; and a dictionary's values.
    private var scratch: [UnsafeMutableRawPointer] = []
    /// Entries in the scratch memory, and whether the key of the next one is there.
    @exclusivity(unchecked) private var gathered: Int = 0
    @exclusivity(unchecked) private var hasKey: Bool = false
    private var made: [(value: UnsafeMutableRawPointer, plan: PlanPointer)] = []

    private var plan: PlanPointer { vacancy.plan }

    /// Returns `nil` for a value that cannot be split. At least four of its bytes are at hand.
    init?(_ vacancy: Vacancy, from source: StoredBytes) throws(LoadFault) {
        (self.vacancy, self.source, match) = (vacancy, source, source.matches[vacancy.match])
        guard vacancy.depth < Self.depthMaximum else { return nil }
        let word = source.bytes.loadUnaligned(as: UInt32.self)
        switch plan.pointee.kind {
        case .structure: break
        case .represented: allocateScratch()
        case .optional: _ = try source.take(1)
        case .enumeration:
            guard let part = match.cases[word], let member = match.parts[part].current?.member,
                !plan.pointee.members[member].isIndirect
            else { return nil }
            _ = try source.take(4)
            index = part
            // An enclosing enum may keep its tag in bits that the payload does not write.
            vacancy.target.initializeMemory(as: UInt8.self, repeating: 0, count: plan.pointee.size)
        case .array, .set, .dictionary:
            _ = try source.take(4)
            count = Int(word)
            guard
                count <= (source.bytes.count + source.laterBytes)
                    / max(1, match.parts.reduce(0) { $0 + $1.stored.leastBytes })
            else { throw LoadFault(cause: .decoding(.count(count))) }
            allocateScratch()
            plan.pointee.adapter?.makeEmpty(at: vacancy.target, capacity: count)
            made = [(vacancy.target, plan)]
        default: return nil
        }
    }

    deinit {
        // It may be filling the scratch memory.
        inner = nil
        for (part, memory) in scratch.enumerated() {
            let inner = plan.pointee.members[part].plan.pointee
            for entry in 0..<gathered + (hasKey && part == 0 ? 1 : 0) {
                inner.type.destroy(memory + entry * inner.stride)
            }
        }
        for (value, plan) in made { plan.pointee.type.destroy(value) }
        for memory in scratch { memory.deallocate() }
    }

    private func allocateScratch() {
        scratch = plan.pointee.members.map {
            .allocate(byteCount: max($0.plan.pointee.stride, Self.scratchBytes), alignment: 16)
        }
    }

    /// Takes the bytes at hand. Returns whether the value is whole.
    func goOn() throws(LoadFault) -> Bool {
        switch plan.pointee.kind {
        case .structure: guard try fillFields() else { return false }
        case .represented: guard try fillRepresentation() else { return false }
        case .optional, .enumeration:
            guard try fill(part: index, at: vacancy.target) else { return false }
            let tag = plan.pointee.kind == .optional ? RuntimeType.someTag : match.parts[index].current?.member ?? 0
            plan.pointee.type.add(tag: tag, to: vacancy.target)
        default: guard try isDense ? fillDenseArray() : fillEntries() else { return false }
        }
        made = []
        return true
    }

    private func fill(part: Int, at target: UnsafeMutableRawPointer, isItem: Bool = false) throws(LoadFault) -> Bool {
        guard let (member, next) = match.parts[part].current else { return false }
        let place = Vacancy(
            target: target, plan: plan.pointee.members[member].plan, match: next, isItem: isItem,
            depth: vacancy.depth + 1)
        do { return try source.fill(place, &inner) } catch {
            throw LoadFault(cause: error.cause, path: error.path + [match.parts[part].path])
        }
    }

    private func fillRepresentation() throws(LoadFault) -> Bool {
        let (memory, type) = (scratch[0], plan.inner.pointee.type)
        let place = Vacancy(target: memory, plan: plan.inner, match: vacancy.match, depth: vacancy.depth + 1)
        guard try source.fill(place, &inner) else { return false }
        defer { type.destroy(memory) }
        let outcome = plan.pointee.adapter?.makeRepresented(at: vacancy.target) {
            type.initialize($0, withCopyOf: memory)
            return true
        }
        guard outcome == .made else { throw LoadFault(cause: .decoding(.refused)) }
        return true
    }

    private func fillFields() throws(LoadFault) -> Bool {
        while index < match.parts.count {
            let part = match.parts[index]
            if let field = part.current.map({ plan.pointee.members[$0.member] }) {
                guard try fill(part: index, at: vacancy.target + field.offset) else { return false }
                made.append((vacancy.target + field.offset, field.plan))
            } else if let dropped = part.dropped {
                guard try source.skip(match: dropped) else { return false }
            } else {
                guard let bytes = try source.take(part.stored.leastBytes) else { return false }
                guard part.stored.hasZero, bytes.allSatisfy({ $0 == 0 }) else {
                    throw LoadFault(cause: .migration(.unknownField), path: [part.path])
                }
            }
            index += 1
        }
        for (field, member) in zip(match.fields, plan.pointee.members) where !field.isStored {
            guard field.facts.hasZero else { throw LoadFault(cause: .migration(.noZero), path: [field.path]) }
            let isMade = [UInt8](repeating: 0, count: field.facts.leastBytes).withUnsafeBytes { zeros in
                var decoder = ValueDecoder(zeros, isSnapshot: true)
                return decoder.decodeFirst(vacancy.target + member.offset, member.plan, isItem: false) != nil
            }
            guard isMade else { throw LoadFault(cause: .decoding(.refused), path: [field.path]) }
            made.append((vacancy.target + member.offset, member.plan))
        }
        return true
    }

    private func fillEntries() throws(LoadFault) -> Bool {
        let (keys, values) = (scratch[0], scratch[scratch.count - 1])
        let (keyStride, valueStride) = (
            plan.inner.pointee.stride, plan.pointee.members[scratch.count - 1].plan.pointee.stride
        )
        let room = max(1, Self.scratchBytes / max(keyStride, valueStride))
        while index < count {
            if !hasKey, inner == nil, keys != values {
                // The last entry of the scratch memory takes the general way, which also explains a fault.
                let taken = source.fillEntries(
                    of: plan, keys + gathered * keyStride, values + gathered * valueStride,
                    atMost: min(room - gathered, count - index) - 1)
                (gathered, index) = (gathered + taken, index + taken)
            }
            if !hasKey { hasKey = try fill(part: 0, at: keys + gathered * keyStride, isItem: true) }
            guard hasKey else { return false }
            if keys != values, try !fill(part: 1, at: values + gathered * valueStride) { return false }
            (hasKey, gathered, index) = (false, gathered + 1, index + 1)
            guard gathered == room || index == count else { continue }
            defer { gathered = 0 }
            guard plan.pointee.adapter?.add(keys, values, count: gathered, to: vacancy.target) == true else {
                throw LoadFault(cause: .decoding(.duplicateKey))
            }
        }
        return true
    }

    /// A number is the same in every release.
    private var isDense: Bool {
        plan.pointee.kind == .array && plan.inner.isDense
            && (!source.migrates || [.unsigned, .signed, .float].contains(plan.inner.pointee.kind))
    }

    private func fillDenseArray() throws(LoadFault) -> Bool {
        let stride = plan.inner.pointee.stride
        while index < count {
            let elements = min(count - index, max(1, min(source.bytes.count, Self.scratchBytes) / stride))
            guard let bytes = try source.take(elements * stride)?.baseAddress else { return false }
            scratch[0].copyMemory(from: bytes, byteCount: elements * stride)
            _ = plan.pointee.adapter?.add(scratch[0], scratch[0], count: elements, to: vacancy.target)
            index += elements
        }
        return true
    }
}
