// Fields that have come or gone, by their names. Snapshots and JSON go by those (docs/coding/changes.md).

package struct FieldChange {
    package enum Kind {
        /// Earlier values would get zero in a property that may have another initial value.
        case unconfirmedZero
        /// The state has lost a field without a declaration.
        case lost
        /// The bytes may be the same, but a client that sends or reads JSON meets other names or another nesting.
        case reshaped
    }

    package let kind: Kind
    package let path: String
    /// With the remedy.
    package let sentence: String

    /// - Parameter isState: whether any field may come and go. Elsewhere only added ones may.
    package static func all(in own: TypeLayout, after earlier: TypeLayout, name: String, isState: Bool) -> [FieldChange]
    {
        var (walk, found): (LayoutWalk, [FieldChange]) = (LayoutWalk(own: own, other: earlier, name: name), [])
        while let (path, ownType, otherType) = walk.next() {
            let (node, was): (TypeLayout.Node, TypeLayout.Node) = (own.nodes[ownType], earlier.nodes[otherType])
            guard !node.isNever, !was.isNever else { continue }
            guard node.kind == was.kind else {
                found.append(reshaped(path, "was \(earlier.words(for: otherType)), and is \(own.words(for: ownType))"))
                continue
            }
            guard [.structure, .enumeration].contains(own.kind(of: ownType)) else {
                walk.addElements(of: ownType, otherType, at: path)
                continue
            }
            walk.addCommonMembers(of: ownType, otherType, at: path)
            guard own.kind(of: ownType) == .structure else { continue }
            for gone in was.members where node[gone.name] == nil {
                if isState, !node.retired.contains(gone.name) { found.append(lost("\(path).\(gone.name)")) }
                if !isState, !gone.isAdded { found.append(reshaped("\(path).\(gone.name)", "has left its place")) }
            }
            // A tuple has no initial values, and a replica knows those of the service itself.
            let hidesInitialValues: Bool = !node.name.isEmpty && !(isState && ownType == own.root)
            for new in node.members where was[new.name] == nil {
                if !isState, !new.isAdded {
                    found.append(reshaped("\(path).\(new.name)", "has come into this place"))
                } else if hidesInitialValues, own.zeroFields[ownType]?.contains(new.name) != true {
                    found.append(unconfirmedZero(new.name, of: node.name, at: path))
                }
            }
        }
        return found
    }

    private static func reshaped(_ path: String, _ change: String) -> FieldChange {
        FieldChange(
            kind: .reshaped, path: path,
            sentence:
                "\(path) \(change), so clients in Python, and all others that use JSON, would break: keep the fields' names and nesting, "
                + "declare a new name as .renamed, or make a wrapper WireRepresentable")
    }
    private static func lost(_ path: String) -> FieldChange {
        FieldChange(
            kind: .lost, path: path,
            sentence:
                "\(path) is gone: keep it at zero under a new version first, and declare it as .retired when you remove it"
        )
    }
    private static func unconfirmedZero(_ field: String, of type: String, at path: String) -> FieldChange {
        FieldChange(
            kind: .unconfirmedZero, path: "\(path).\(field)",
            sentence:
                "\(path).\(field) is new, and earlier values would get zero or nil there, whatever its initial value is: if that is right, declare "
                + ".addedAsZero(\"\(field)\") in the edits of \(type); otherwise also read nil as your default, or set the field in a migration"
        )
    }
}
