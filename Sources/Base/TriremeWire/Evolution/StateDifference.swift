// Whether two programs can share snapshots and compare digests (docs/coding/changes.md). Both go by the names of fields and cases.

extension TypeLayout {
    /// Why this state does not fit another one, and the remedy; `nil` where it does.
    ///
    /// A field that only one of them has is harmless while it is zero. One that goes while another one comes was probably renamed.
    package func stateConflict(with other: TypeLayout, name: String) -> String? {
        guard let facts = Schema(plainNodes) else { return "\(name) describes no type" }
        var walk = LayoutWalk(own: self, other: other, name: name)
        while let (path, ownType, otherType) = walk.next() {
            let (node, was, kind) = (nodes[ownType], other.nodes[otherType], kind(of: ownType))
            guard node.kind == was.kind, node.size == was.size else {
                return
                    "\(path) was \(other.words(for: otherType)), and is \(words(for: ownType)): keep its type, and add a field with another name"
            }
            guard kind == .structure || kind == .enumeration else {
                walk.addElements(of: ownType, otherType, at: path)
                continue
            }
            let new = node.members.filter { was[$0.name] == nil && !was.retired.contains($0.name) }
            if let gone = was.members.first(where: { node[$0.name] == nil && !node.retired.contains($0.name) }),
                let name = new.first?.name
            {
                return
                    "\(path).\(gone.name) is gone, and \(path).\(name) is new: declare .renamed(\"\(name)\", from: \"\(gone.name)\") "
                    + "in the edits of its Evolving type, or .retired(\"\(gone.name)\") if that one is unused"
            }
            if kind == .structure, let field = new.first(where: { !facts[Int($0.type)].hasZero }) {
                return "\(path).\(field.name) is new, and its type has no zero value: make it optional"
            }
            for member in node.members {
                if let old = was[member.name] {
                    walk.add(Int(member.type), Int(old.type), at: "\(path).\(member.name)")
                }
            }
        }
        return nil
    }
}
