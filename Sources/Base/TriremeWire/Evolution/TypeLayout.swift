// A type as plain data, which another process can compare with its own (docs/internals/disk-format.md#the-schema).

/// A table of types that refer to one another by index, and the one that is meant.
package struct TypeLayout: Equatable, Sendable {
    package struct Node: Equatable, Sendable {
        package var kind: UInt8
        /// The bytes of a number, or the length of an inline array.
        package var size: UInt32
        /// Empty for tuples and for the standard library's types. No bytes depend on it.
        package var name: String
        package var members: [Member]
        /// Cases and fields that the type has given up. It may still have such a case.
        package var retired: [String]

        package init(_ kind: Kind, size: UInt32 = 0, name: String = "", members: [Member] = [], retired: [String] = [])
        {
            (self.kind, self.size, self.name, self.members, self.retired) = (
                kind.rawValue, size, name, members, retired
            )
        }
        /// Whether it has no values.
        var isNever: Bool { kind == Kind.enumeration.rawValue && members.isEmpty && retired.isEmpty }
    }

    package struct Member: Equatable, Sendable {
        package var name: String
        package var type: UInt32
        package var isAdded: Bool

        package init(name: String = "", type: Int, isAdded: Bool = false) {
            (self.name, self.type, self.isAdded) = (name, UInt32(type), isAdded)
        }
        /// What stands for a case on the wire.
        package var code: UInt32 { caseCode(name) }
    }

    /// Snapshots and schemas store these numbers.
    package enum Kind: UInt8 {
        case unsigned = 1
        case signed, float, duration, bool, string, character
        case structure, enumeration, optional, array, set, dictionary, inlineArray
        /// A type that stands for another one. Only a plan has it.
        case represented
    }

    /// A field that is not a struct itself. Structs and tuples add no bytes, so only these count.
    struct Leaf {
        /// As in `.payment.memo`.
        var path: String
        var type: Int
        var isAdded: Bool

        /// The named types around it and its own, outermost first, each with its path.
        var wrappers: [(name: String, path: String)]
        /// The path without the positions of unlabeled fields, which change when a field is added.
        var labels: String { path.split(separator: ".").filter { !$0.allSatisfy(\.isNumber) }.joined(separator: ".") }
        /// Its own label, without those of the structs around it.
        var label: Substring? { labels.split(separator: ".").last }
        /// As after a field was put into a struct.
        func labelsContain(_ other: Leaf) -> Bool {
            var own = labels.split(separator: ".")[...]
            return other.labels.split(separator: ".").allSatisfy { label in
                own = own.drop { $0 != label }
                return own.popFirst() != nil
            }
        }
    }

    private static var leavesMaximum: Int { 1 << 20 }

    package let nodes: [Node]
    package let root: Int
    /// By node: the fields that are declared as ``TypeEdit/addedAsZero(_:)``. Each program judges itself by them, so no cluster stores them.
    package var zeroFields: [Int: [String]] = [:]

    /// Returns `nil` if the nodes describe no type.
    package init?(_ nodes: [Node], root: Int = 0) {
        (self.nodes, self.root) = (nodes, root)
        guard nodes.indices.contains(root), Schema(plainNodes) != nil else { return nil }
        var sizes = [Int?](repeating: nil, count: nodes.count)
        guard nodes.indices.allSatisfy({ isWellFormed($0) && size(of: $0, &sizes) <= Self.leavesMaximum }) else {
            return nil
        }
    }

    init(of plan: PlanPointer) {
        var (plans, indexes, nodes) = ([plan], [plan: 0], [Node]())
        while nodes.count < plans.count {
            let (outer, plan) = (plans[nodes.count].pointee, plans[nodes.count].resolved.pointee)
            let hasNames = plan.kind == .structure || plan.kind == .enumeration
            let members = zip(plan.names, plan.members).map { name, member in
                if indexes[member.plan] == nil {
                    indexes[member.plan] = plans.count
                    plans.append(member.plan)
                }
                return Member(name: hasNames ? name : "", type: indexes[member.plan] ?? 0, isAdded: member.isAdded)
            }
            let isNumber = [.unsigned, .signed, .float, .duration].contains(plan.kind)
            nodes.append(
                Node(
                    plan.kind, size: UInt32(isNumber ? plan.size : plan.count), name: outer.type.ownName,
                    members: members, retired: plan.retired))
        }
        // `Account.ID` and `Order.ID` must not pass for each other.
        for namesakes in Dictionary(grouping: nodes.indices, by: { nodes[$0].name }).values where namesakes.count > 1 {
            for index in namesakes where !nodes[index].name.isEmpty {
                if let parent = plans[index].pointee.type.parentName {
                    nodes[index].name = parent + "." + nodes[index].name
                }
            }
        }
        (self.nodes, root) = (nodes, 0)
        for (index, plan) in plans.enumerated() where !plan.resolved.pointee.zeroFields.isEmpty {
            zeroFields[index] = plan.resolved.pointee.zeroFields
        }
    }

    private init(checked nodes: [Node], root: Int, zeroFields: [Int: [String]] = [:]) {
        (self.nodes, self.root, self.zeroFields) = (nodes, root, zeroFields)
    }

    /// The type of one of the root's members.
    package subscript(member: Int) -> TypeLayout {
        part(Int(nodes[root].members[member].type))
    }

    func part(_ type: Int) -> TypeLayout { TypeLayout(checked: nodes, root: type, zeroFields: zeroFields) }

    /// Only a type with a namesake has a qualified name, so two layouts may name one type in two ways.
    func withoutQualifiers(thatLackIn other: TypeLayout) -> TypeLayout {
        func base(_ name: String) -> String { String(name.split(separator: ".").last ?? "") }
        var nodes = nodes
        let qualified = Set(other.nodes.lazy.map(\.name).filter { $0.contains(".") }.map(base))
        for index in nodes.indices
        where nodes[index].tableName == nil && nodes[index].name.contains(".")
            && !qualified.contains(base(nodes[index].name))
        {
            nodes[index].name = base(nodes[index].name)
        }
        return TypeLayout(checked: nodes, root: root)
    }

    /// The root, and all types inside it.
    package var reachable: Set<Int> {
        var (open, seen) = ([root], Set([root]))
        while let type = open.popLast() {
            open += nodes[type].members.map { Int($0.type) }.filter { seen.insert($0).inserted }
        }
        return seen
    }
    package func kind(of type: Int) -> Kind { Kind(rawValue: nodes[type].kind) ?? .structure }

    var plainNodes: [Schema.Node] {
        nodes.map { node in
            Schema.Node(
                kind: node.kind, size: node.size, members: node.members.map { .init(name: $0.name, type: $0.type) })
        }
    }

    func leaves(of type: Int) -> [Leaf] {
        let own = nodes[type].name.isEmpty || nodes[type].tableName != nil ? [] : [(name: nodes[type].name, path: "")]
        guard kind(of: type) == .structure else { return [Leaf(path: "", type: type, isAdded: false, wrappers: own)] }
        return nodes[type].members.flatMap { member in
            leaves(of: Int(member.type)).map {
                Leaf(
                    path: ".\(member.name)\($0.path)", type: $0.type, isAdded: $0.isAdded || member.isAdded,
                    wrappers: own + $0.wrappers.map { ($0.name, ".\(member.name)\($0.path)") })
            }
        }
    }

    private func isWellFormed(_ type: Int) -> Bool {
        let (node, kind) = (nodes[type], kind(of: type))
        let sizes: [Kind: [UInt32]] = [
            .unsigned: [1, 2, 4, 8, 16], .signed: [1, 2, 4, 8, 16], .float: [4, 8], .duration: [16],
        ]
        return sizes[kind]?.contains(node.size) != false
            && node.members.allSatisfy { !$0.isAdded || kind == .structure && self.kind(of: Int($0.type)) == .optional }
    }
    /// How many fields a walk through the nested structs meets. A few nodes could describe billions.
    private func size(of type: Int, _ sizes: inout [Int?]) -> Int {
        if let known = sizes[type] { return known }
        var sum = 1
        for member in nodes[type].members where kind(of: type) == .structure {
            sum = min(sum + size(of: Int(member.type), &sizes), Self.leavesMaximum + 1)
        }
        sizes[type] = sum
        return sum
    }

    /// The kind of a type, for an error.
    func words(for type: Int) -> String { Schema.name(of: kind(of: type), size: Int(nodes[type].size)) }
}

extension Wire {
    package var typeLayout: TypeLayout { TypeLayout(of: plan) }

    /// The type as the files `service` and `contents` describe it.
    package var layout: [UInt8] { (try? Wire<[Schema.Node]>())?.encode(Schema.nodes(of: plan, marksAdded: true)) ?? [] }
}

extension TypeLayout {
    /// Reads what `Wire.layout` gave. It has no retired cases.
    package init(stored bytes: [UInt8]) throws(WireError) {
        let nodes = try Wire<[Schema.Node]>().decode(bytes).map { node in
            let members = node.members.map { member in
                let isAdded = member.name.first == Schema.addedMark
                return Member(
                    name: String(member.name.dropFirst(isAdded ? 1 : 0)), type: Int(member.type), isAdded: isAdded)
            }
            var read = Node(.structure, size: node.size, members: members)
            read.kind = node.kind
            return read
        }
        guard let layout = TypeLayout(nodes) else { throw WireError("the layout describes no type") }
        self = layout
    }
}
