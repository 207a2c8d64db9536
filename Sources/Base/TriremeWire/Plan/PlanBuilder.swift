// Compiles the plans of a type and of all types inside it, at the type's first use.

struct PlanBuilder {
    private struct Task {
        var type: Any.Type
        var plan: PlanPointer
        var path: String
        var depth: Int
        /// Of a payload, whose enum declares them.
        var edits: [TypeEdit] = []
    }

    /// A generic type can contain ever larger instances of itself.
    static let depthLimit = 100

    private let root: String
    private var plans: [ObjectIdentifier: PlanPointer] = [:]
    private var tasks: [Task] = []
    private var paths: [PlanPointer: String] = [:]
    /// False while a plan's steps are being compiled.
    private var isCompiled: [PlanPointer: Bool] = [:]

    static func plan(of type: Any.Type) throws(WireError) -> PlanPointer {
        var builder = PlanBuilder(root: "\(type)")
        let plan = builder.plan(of: type, path: builder.root, depth: 0)
        var described: [PlanPointer] = []
        while let task = builder.tasks.popLast() {
            try builder.describe(task)
            described.append(task.plan)
        }
        for plan in described {
            try builder.compile(plan)
            try builder.checkStackUse(of: plan)
        }
        FlatLayout.add(to: plan)
        plan.pointee.hasText = described.contains { [.string, .character].contains($0.pointee.kind) }
        plan.pointee.keyRisks = KeyRisks(described)
        if described.contains(where: { $0.pointee.members.contains(where: \.isAdded) }) {
            plan.pointee.additions = Grammar(TypeLayout(of: plan), keepsRetired: true)
        }
        if let field = plan.pointee.additions?.ambiguity {
            throw WireError(
                "\(builder.root) cannot be encoded: nothing tells \(field) from its neighbor; give it another name or place"
            )
        }
        return plan
    }

    private init(root: String) { self.root = root }

    private mutating func plan(of type: Any.Type, path: String, depth: Int, edits: [TypeEdit] = []) -> PlanPointer {
        // Another enum may have the same payload without those edits.
        if edits.isEmpty, let known = plans[ObjectIdentifier(type)] { return known }
        let plan = PlanPointer.allocate(capacity: 1)
        plan.initialize(to: Plan(type))
        if edits.isEmpty { plans[ObjectIdentifier(type)] = plan }
        paths[plan] = path
        tasks.append(Task(type: type, plan: plan, path: path, depth: depth, edits: edits))
        return plan
    }

    // MARK: What a type consists of

    private mutating func describe(_ task: Task) throws(WireError) {
        guard task.depth <= Self.depthLimit else {
            throw WireError("\(root) cannot be encoded: its types nest more than \(Self.depthLimit) deep; flatten them")
        }
        let plan = task.plan
        var members: [Plan.Member] = []
        let declared = (task.type as? any Evolving.Type)?.edits ?? task.edits
        if let shape = Shape.of(task.type) {
            guard declared.isEmpty else {
                throw WireError(
                    "\(task.path) cannot be encoded: it has edits and a representation; declare the edits in the representation's type"
                )
            }
            plan.pointee.kind = shape.kind
            plan.pointee.adapter = shape.adapter
            plan.pointee.count = shape.count
            plan.pointee.keyTrait = shape.keyTrait
            plan.pointee.cachesDigests = shape.kind == .dictionary && PureValues.contains(task.type)
            for part in shape.parts {
                let inner = self.plan(of: part.type, path: task.path + part.path, depth: task.depth + 1)
                plan.pointee.names.append(part.path)
                members.append(Plan.Member(plan: inner, key: 0, code: 0))
            }
        } else {
            plan.pointee.kind = plan.pointee.type.kind == .enumeration ? .enumeration : .structure
            let all = try self.members(of: task)
            let edits = try MemberEdits(declared, of: all, isEnum: plan.pointee.kind == .enumeration, path: task.path)
            (plan.pointee.retired, plan.pointee.zeroFields) = (edits.retired, edits.zeroFields)
            for member in all {
                let path = "\(task.path).\(member.name)"
                guard !member.isWeak else {
                    throw WireError("\(path) cannot be encoded: it is weak or unowned; store an identifier instead")
                }
                let inner = self.plan(
                    of: member.type, path: path, depth: task.depth + 1, edits: edits.ofPayload(of: member.name))
                if member.isIndirect { inner.pointee.boxer = Boxer(member.type) }
                let name = edits.storedName(of: member.name)
                plan.pointee.names.append(name)
                members.append(
                    Plan.Member(
                        plan: inner, offset: member.offset, key: Digester.key(of: name),
                        code: caseCode(name), isIndirect: member.isIndirect, isAdded: edits.isAdded(member)))
            }
        }
        plan.pointee.members = immortal(members)
        if plan.pointee.kind == .enumeration { try indexCases(of: plan, path: task.path) }
    }

    private func members(of task: Task) throws(WireError) -> [RuntimeType.Member] {
        func refusal(_ what: String, _ fix: String) -> WireError {
            WireError("\(task.path) cannot be encoded: \(task.type) is \(what); \(fix)")
        }
        let conform = "conform it to WireRepresentable"
        let type = task.plan.pointee.type
        switch type.kind {
        case .reference: throw refusal("a class", "use a struct, or \(conform)")
        case .function: throw refusal("a closure", "use an enum that says what to do")
        case .existential: throw refusal("an existential", "use an enum with a case for each type")
        case .other, .optional: throw refusal("not plain data", "use a struct or an enum")
        case .tuple: break
        case .structure, .enumeration:
            if let members = FrozenFoundation(task.type)?.members { return members }
            let module = type.module
            if module == "__C" { throw refusal("imported from C", "use a Swift type, or \(conform)") }
            // Bytes could make a value that is equal to another one and has another hash, say.
            if module.hasPrefix("Foundation") {
                throw refusal("a type of Foundation whose fields are private", "use a plain type, or \(conform)")
            }
            if ["Swift", "_Concurrency", "Synchronization"].contains(module), !(task.type is any StandardEnum.Type) {
                throw task.type is any _Pointer.Type || task.type == OpaquePointer.self
                    ? refusal("a pointer", "store the data itself, or an index")
                    : refusal(
                        "a standard type without an encoding",
                        "use one that docs/reference/encoding.md lists, or \(conform)")
            }
        }
        guard let members = type.members else {
            throw refusal(
                "compiled without reflection metadata",
                "build its module without -disable-reflection-metadata and -disable-reflection-names, or \(conform)")
        }
        return members
    }

    private func indexCases(of plan: PlanPointer, path: String) throws(WireError) {
        var names: [UInt32: String] = [:]
        for (name, member) in zip(plan.pointee.names, plan.pointee.members) {
            guard let other = names.updateValue(name, forKey: member.code) else { continue }
            guard other != name else {
                throw WireError(
                    "\(path) cannot be encoded: two of its cases are stored as \(name), since one was renamed from it; give the newer one another name"
                )
            }
            throw WireError(
                "\(path) cannot be encoded: the names of its cases \(other) and \(name) have the same hash; "
                    + "rename the newer one")
        }
        plan.pointee.cases = CaseTable(plan.pointee.members.map(\.code))
    }

    /// An adapter keeps several copies of a value on the stack. In a type that contains itself, every level does so.
    private func checkStackUse(of plan: PlanPointer) throws(WireError) {
        let kind = plan.pointee.kind
        var copied = plan.pointee.members.filter { $0.isIndirect || [.set, .dictionary, .represented].contains(kind) }
            .map(\.plan)
        if kind == .represented { copied.append(plan) }
        guard let large = copied.first(where: { $0.pointee.size > Nesting.sizeLimit }) else { return }
        var seen: Set<PlanPointer> = []
        var open = plan.pointee.members.map(\.plan)
        while let next = open.popLast() {
            if seen.insert(next).inserted { open += next.pointee.members.map(\.plan) }
        }
        guard seen.contains(plan) else { return }
        throw WireError(
            "\(paths[large]!) cannot be encoded: it takes \(large.pointee.size) bytes, and a part of a recursive type may "
                + "take \(Nesting.sizeLimit); move its large fields into an array")
    }

    // MARK: Steps

    private mutating func compile(_ plan: PlanPointer) throws(WireError) {
        if let isDone = isCompiled[plan] {
            if isDone { return }
            throw WireError(
                "\(paths[plan]!) cannot be encoded: its representation always contains another one; "
                    + "put the inner one into an optional, an enum or a collection")
        }
        isCompiled[plan] = false
        var leaves = [Plan.Leaf(path: "", offset: 0, plan: plan)]
        switch plan.pointee.kind {
        case .unsigned, .signed, .float, .duration:
            plan.pointee.leastBytes = plan.pointee.size
            plan.pointee.isBitwise = true
        case .bool, .optional: plan.pointee.leastBytes = 1
        case .string, .character, .array, .set, .dictionary: plan.pointee.leastBytes = 4
        case .enumeration:
            plan.pointee.leastBytes = 4
            plan.pointee.isSimpleEnum = isSimpleEnum(plan)
        case .represented:
            try compile(plan.inner)
            plan.pointee.leastBytes = plan.inner.pointee.leastBytes
        case .inlineArray:
            try compile(plan.inner)
            plan.pointee.leastBytes = plan.inner.pointee.leastBytes * plan.pointee.count
            plan.pointee.isBitwise = plan.inner.isDense && plan.pointee.count > 0
        case .structure:
            leaves = []
            for (name, field) in zip(plan.pointee.names, plan.pointee.members) {
                try compile(field.plan)
                plan.pointee.leastBytes += field.plan.pointee.leastBytes
                leaves += field.plan.pointee.leaves.map {
                    Plan.Leaf(
                        path: ".\(name)\($0.path)", offset: field.offset + $0.offset, plan: $0.plan,
                        isAdded: $0.isAdded || field.isAdded)
                }
            }
        }
        let steps = Self.steps(for: leaves)
        plan.pointee.leaves = leaves
        plan.pointee.steps = immortal(steps)
        plan.pointee.isBitwise = steps.count == 1 && steps[0].action == .copy && steps[0].byteCount == plan.pointee.size
        isCompiled[plan] = true
    }

    private func isSimpleEnum(_ plan: PlanPointer) -> Bool {
        let void = plans[ObjectIdentifier(Void.self)]
        return plan.pointee.size == 1
            && plan.pointee.members.enumerated().allSatisfy { tag, member in
                guard member.plan == void, !member.isIndirect else { return false }
                var byte: UInt8 = 0
                plan.pointee.type.add(tag: tag, to: &byte)
                return byte == tag
            }
    }

    private static func steps(for leaves: [Plan.Leaf]) -> [Plan.Step] {
        var steps: [Plan.Step] = []
        for (index, leaf) in leaves.enumerated() {
            let plan = leaf.plan.pointee
            if plan.isBitwise, let last = steps.last, last.action == .copy, last.offset + last.byteCount == leaf.offset
            {
                steps[steps.count - 1].byteCount += plan.size
                continue
            }
            let action: Plan.Step.Action =
                plan.isBitwise
                ? .copy : plan.kind == .bool ? .bool : plan.isSimpleEnum ? .simpleCase : leaf.isAdded ? .added : .other
            steps.append(
                Plan.Step(action: action, offset: leaf.offset, byteCount: plan.leastBytes, plan: leaf.plan, leaf: index)
            )
        }
        return steps
    }
}
