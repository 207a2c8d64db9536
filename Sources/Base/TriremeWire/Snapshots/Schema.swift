// The description of a state's type that stands in front of its snapshot (docs/internals/disk-format.md#typed-state).

/// A table of types that refer to one another by index. The first one is the state's.
struct Schema {
    /// As a snapshot stores it, in the encoding of commands.
    struct Node {
        var kind: UInt8
        /// The bytes of a number, or the length of an inline array.
        var size: UInt32
        var members: [Member]
    }

    struct Member {
        var name: String
        var type: UInt32
    }

    /// What follows from a node and from those inside it.
    struct Facts {
        var kind: Plan.Kind
        /// As in `Plan`. The encoding of a zero value is this many zero bytes.
        var leastBytes: Int
        var hasZero: Bool
    }

    let nodes: [Node]
    private(set) var facts: [Facts?]

    /// Stands before the name of an added field, where its bytes count.
    static var addedMark: Character { "+" }

    static func nodes(of root: PlanPointer, marksAdded: Bool = false) -> [Node] {
        describe(root, marksAdded: marksAdded).nodes
    }

    /// Also returns each node's plan.
    static func describe(_ root: PlanPointer, marksAdded: Bool = false) -> (nodes: [Node], plans: [PlanPointer]) {
        var plans = [root.resolved]
        var indexes = [root.resolved: 0]
        var nodes: [Node] = []
        while nodes.count < plans.count {
            let plan = plans[nodes.count].pointee
            let hasNames = plan.kind == .structure || plan.kind == .enumeration
            let members = zip(plan.names, plan.members).map { name, member in
                let inner = member.plan.resolved
                if indexes[inner] == nil {
                    indexes[inner] = plans.count
                    plans.append(inner)
                }
                let marked = marksAdded && member.isAdded ? "\(addedMark)\(name)" : name
                return Member(name: hasNames ? marked : "", type: UInt32(indexes[inner]!))
            }
            let isNumber = [.unsigned, .signed, .float, .duration].contains(plan.kind)
            nodes.append(
                Node(kind: plan.kind.rawValue, size: UInt32(isNumber ? plan.size : plan.count), members: members))
        }
        return (nodes, plans)
    }

    /// Returns `nil` if the nodes describe no type.
    init?(_ nodes: [Node]) {
        self.nodes = nodes
        facts = Array(repeating: nil, count: nodes.count)
        guard !nodes.isEmpty, nodes.indices.allSatisfy({ examine($0, depth: 0) != nil }) else { return nil }
    }

    subscript(index: Int) -> Facts { facts[index]! }

    private mutating func examine(_ index: Int, depth: Int) -> Facts? {
        if let known = facts[index] { return known }
        let node = nodes[index]
        guard let kind = Plan.Kind(rawValue: node.kind), kind != .represented, depth <= PlanBuilder.depthLimit,
            node.members.allSatisfy({ $0.type < nodes.count })
        else { return nil }
        switch kind {
        case .structure, .enumeration:
            guard Set(node.members.map(\.name)).count == node.members.count else { return nil }
        case .dictionary: guard node.members.count == 2 else { return nil }
        case .optional, .array, .set, .inlineArray: guard node.members.count == 1 else { return nil }
        default: guard node.members.isEmpty else { return nil }
        }
        var found = Facts(kind: kind, leastBytes: 4, hasZero: kind != .enumeration && kind != .character)
        switch kind {
        case .unsigned, .signed, .float, .duration: found.leastBytes = Int(node.size)
        case .bool, .optional: found.leastBytes = 1
        case .structure, .inlineArray:
            found.leastBytes = 0
            for member in node.members {
                guard let inner = examine(Int(member.type), depth: depth + 1) else { return nil }
                found.leastBytes += inner.leastBytes * (kind == .structure ? 1 : Int(node.size))
                found.hasZero = found.hasZero && inner.hasZero
                guard found.leastBytes <= Int32.max else { return nil }
            }
        default: break
        }
        guard found.leastBytes <= Int32.max else { return nil }
        facts[index] = found
        return found
    }

    /// The kind of a type, for an error.
    func name(of index: Int) -> String { Self.name(of: self[index].kind, size: Int(nodes[index].size)) }
    static func name(of kind: Plan.Kind, size: Int) -> String {
        switch kind {
        case .unsigned: "a UInt\(size * 8)"
        case .signed: "an Int\(size * 8)"
        case .float: size == 4 ? "a Float" : "a Double"
        case .duration: "a Duration"
        case .bool: "a Bool"
        case .string: "a String"
        case .character: "a Character"
        case .structure, .represented: "a struct or tuple"
        case .enumeration: "an enum"
        case .optional: "an optional"
        case .array: "an array"
        case .set: "a set"
        case .dictionary: "a dictionary"
        case .inlineArray: "an inline array of \(size)"
        }
    }
}
