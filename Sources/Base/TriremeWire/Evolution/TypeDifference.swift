// Whether a command, reply, query, answer or event keeps its meaning between two types (docs/coding/changes.md). Its bytes carry no names.

/// How a program's type differs from another one. Each entry is a path, such as `Command.book.memo`.
package struct TypeDifference: Sendable {
    /// Why the same bytes would mean something else, and the remedy. The lists are not complete then.
    package var conflict: String?
    /// Only the other type has these.
    package var lacking: [String] = []
    /// Only the other type has these, and the program declares them as retired.
    package var dropped: [String] = []
    /// Only the program's type accepts these.
    package var extra: [String] = []
    /// Those of `extra` that are fields.
    package var newFields: [String] = []
    /// The program still decodes these cases, which both have given up.
    package var retired: [String] = []
    /// The other type has retired and removed these cases, and the program's type has them.
    package var revived: [String] = []
    /// The other type has retired these cases, and the program's type has neither them nor that declaration.
    package var forgotten: [String] = []
    /// These fields have another label. That is a rename, or one field has taken the place of another.
    package var relabeled: [String] = []

    /// Whether the program decodes bytes that the other type refuses.
    package var acceptsMore: Bool { !extra.isEmpty || !retired.isEmpty }
    /// Whether the program refuses bytes that the other type decodes.
    package var acceptsLess: Bool { !lacking.isEmpty || !dropped.isEmpty }

    /// - Parameter name: begins every path.
    package init(of own: TypeLayout, from other: TypeLayout, name: String) {
        var walk = LayoutWalk(own: own, other: other, name: name)
        while conflict == nil, let (path, ownType, otherType) = walk.next() {
            conflict = compareRecords(ownType, otherType, at: path, &walk)
        }
    }

    private mutating func compareRecords(_ ownType: Int, _ otherType: Int, at path: String, _ walk: inout LayoutWalk)
        -> String?
    {
        // A type without values fits any other one, as when a service gets its first events.
        let (isEmpty, wasEmpty) = (walk.own.nodes[ownType].isNever, walk.other.nodes[otherType].isNever)
        guard !isEmpty, !wasEmpty else {
            if !isEmpty { extra.append(path) }
            if !wasEmpty { lacking.append(path) }
            return nil
        }
        let (own, other) = (walk.own.leaves(of: ownType), walk.other.leaves(of: otherType))
        let (now, before) = (own.filter { !$0.isAdded }, other.filter { !$0.isAdded })
        guard now.count == before.count else { return Self.countConflict(own, other, at: path, walk.own) }
        let renamed = zip(now, before).filter { !$0.labelsContain($1) && !$1.labelsContain($0) }
        for (new, old) in renamed {
            // A struct around the fields may hide that they are swapped.
            let isElsewhere = renamed.contains { other, _ in
                other.labelsContain(old) || old.labelsContain(other)
                    || other.label == old.label && new.label != old.label
            }
            guard isElsewhere else { continue }
            return "\(path)\(old.path) has moved among its fields: keep the fields in their order"
        }
        relabeled += renamed.map { path + $0.0.path }
        for (new, old) in zip(now, before) {
            // A field may get another name, but not that of its neighbor.
            for (moved, neighbors) in new.labels == old.labels ? [] : [(old, own), (new, other)] {
                guard !moved.labels.isEmpty, neighbors.contains(where: { $0.labels == moved.labels }) else { continue }
                return "\(path)\(moved.path) has moved among its fields: keep the fields in their order"
            }
            if let conflict = compare(new.type, old.type, at: path + new.path, &walk) { return conflict }
        }
        return compareAdditions(own, other, at: path, &walk)
    }

    private static func countConflict(
        _ own: [TypeLayout.Leaf], _ other: [TypeLayout.Leaf], at path: String, _ layout: TypeLayout
    ) -> String {
        for leaf in own where !leaf.labels.isEmpty {
            guard let match = other.first(where: { $0.labels == leaf.labels }) else { continue }
            guard match.isAdded != leaf.isAdded else { continue }
            return leaf.isAdded
                ? "\(path)\(leaf.path) is declared as added, and was always there: remove it from the type's edits"
                : "\(path)\(leaf.path) was added later, and is not declared so: keep .added or .addedAsZero in the type's edits"
        }
        let (now, before) = (own.filter { !$0.isAdded }, other.filter { !$0.isAdded })
        func stranger(in leaves: [TypeLayout.Leaf], to others: [TypeLayout.Leaf]) -> TypeLayout.Leaf {
            leaves.first { leaf in !others.contains { $0.labels == leaf.labels } } ?? leaves[leaves.count - 1]
        }
        guard now.count > before.count else {
            return
                "the field \(path)\(stranger(in: before, to: now).path) is gone: keep it, or add a new case without it"
        }
        let new = stranger(in: now, to: before)
        let first = layout.kind(of: new.type) == .optional ? "" : "make it optional and "
        return
            "the field \(path)\(new.path) is new: \(first)declare it in the edits of its Evolving type, as .added in a case or .addedAsZero in a struct, or add a new case instead"
    }

    private mutating func compareAdditions(
        _ own: [TypeLayout.Leaf], _ other: [TypeLayout.Leaf], at path: String, _ walk: inout LayoutWalk
    ) -> String? {
        func additions(_ leaves: [TypeLayout.Leaf]) -> [(leaf: TypeLayout.Leaf, place: Int)] {
            leaves.indices.filter { leaves[$0].isAdded }.map { (leaves[$0], leaves[..<$0].count { !$0.isAdded }) }
        }
        var (unmatched, new) = (additions(other), [String]())
        for (leaf, place) in additions(own) {
            guard let index = unmatched.firstIndex(where: { $0.leaf.labels == leaf.labels && $0.place == place }) else {
                guard !unmatched.contains(where: { $0.leaf.labels == leaf.labels }) else {
                    return "\(path)\(leaf.path) has moved among its fields: keep the fields in their order"
                }
                new.append(path + leaf.path)
                continue
            }
            if let conflict = compare(leaf.type, unmatched.remove(at: index).leaf.type, at: path + leaf.path, &walk) {
                return conflict
            }
        }
        if let gone = unmatched.first, let name = new.first {
            return
                "the field \(path)\(gone.leaf.path) is gone, and \(name) is new: keep the first with all labels of its path, or declare each label that has changed as .renamed"
        }
        (extra, newFields, lacking) = (extra + new, newFields + new, lacking + unmatched.map { path + $0.leaf.path })
        return nil
    }

    /// Compares two types that are not structs.
    private mutating func compare(_ ownType: Int, _ otherType: Int, at path: String, _ walk: inout LayoutWalk)
        -> String?
    {
        let (node, was) = (walk.own.nodes[ownType], walk.other.nodes[otherType])
        guard node.kind == was.kind, node.size == was.size else {
            return
                "\(path) was \(walk.other.words(for: otherType)), and is \(walk.own.words(for: ownType)): keep its type, and add a field or a case for what is new"
        }
        guard walk.own.kind(of: ownType) == .enumeration else {
            walk.addElements(of: ownType, otherType, at: path)
            return nil
        }
        let names = Set(node.members.map(\.name))
        let former = Dictionary(was.members.map { ($0.code, $0) }) { first, _ in first }
        forgotten += was.retired.filter { !names.contains($0) && !node.retired.contains($0) }.map { "\(path).\($0)" }
        for old in was.members where !was.retired.contains(old.name) && !names.contains(old.name) {
            if node.retired.contains(old.name) {
                dropped.append("\(path).\(old.name)")
            } else {
                lacking.append("\(path).\(old.name)")
            }
        }
        for new in node.members {
            let (inner, old) = ("\(path).\(new.name)", former[new.code])
            if let twin = old, twin.name != new.name {
                return "the case \(inner) has the hash of the case \(twin.name): give it another name"
            }
            if let old { walk.add(Int(new.type), Int(old.type), at: inner) }
            guard old == nil || was.retired.contains(new.name) else { continue }
            if node.retired.contains(new.name) {
                retired.append(inner)
            } else {
                if old == nil, was.retired.contains(new.name) { revived.append(inner) }
                extra.append(inner)
            }
        }
        return nil
    }
}

/// Visits each pair of types once, also where they contain themselves.
struct LayoutWalk {
    private struct Pair: Hashable {
        var own: Int
        var other: Int
    }
    let own: TypeLayout
    let other: TypeLayout
    private var open: [(path: String, own: Int, other: Int)] = []
    private var visited: Int = 0
    private var seen: Set<Pair> = []

    init(own: TypeLayout, other: TypeLayout, name: String) {
        (self.own, self.other) = (own, other)
        add(own.root, other.root, at: name)
    }

    mutating func add(_ own: Int, _ other: Int, at path: String) {
        if seen.insert(Pair(own: own, other: other)).inserted { open.append((path, own, other)) }
    }
    /// For two optionals or collections of one kind.
    mutating func addElements(of ownType: Int, _ otherType: Int, at path: String) {
        let kind = own.kind(of: ownType)
        let steps = kind == .dictionary ? ["[].key", "[].value"] : [kind == .optional ? "" : "[]"]
        for (step, (new, old)) in zip(steps, zip(own.nodes[ownType].members, other.nodes[otherType].members)) {
            add(Int(new.type), Int(old.type), at: path + step)
        }
    }
    mutating func next() -> (path: String, own: Int, other: Int)? {
        guard visited < open.count else { return nil }
        visited += 1
        return open[visited - 1]
    }
}

extension TypeLayout.Node {
    subscript(name: String) -> TypeLayout.Member? { members.first { $0.name == name } }
}
