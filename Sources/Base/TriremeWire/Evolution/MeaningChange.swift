// Edits that keep a type's bytes and change what they mean. Only the names of types show them (docs/coding/changes.md).

package struct MeaningChange {
    package enum Kind {
        /// Two types of one form have changed places.
        case swapped
        /// A type has given its place to another one of its form, and that is no rename.
        case replaced
        /// A number has become a `Date`, or the reverse.
        case date
        case tableOrder
        /// Keys that differ only in an added field are equal to whoever lacks that field.
        case widenedKey
        /// The same in a set, whose elements seldom differ in nothing else.
        case widenedElement
    }

    package let kind: Kind
    package let path: String
    /// With the remedy.
    package let sentence: String
    /// Whether no declaration excuses it. The other kinds may be harmless.
    package var isCertain: Bool { [.swapped, .date, .widenedKey].contains(kind) }

    /// - Parameter isState: whether fields count by their names, and not by their places.
    package static func all(in own: TypeLayout, after earlier: TypeLayout, name: String, isState: Bool)
        -> [MeaningChange]
    {
        let (own, earlier) = (own.withoutQualifiers(thatLackIn: earlier), earlier.withoutQualifiers(thatLackIn: own))
        var (walk, found) = (LayoutWalk(own: own, other: earlier, name: name), [MeaningChange]())
        let lasting = Set(own.nodes.map(\.name)).intersection(earlier.nodes.map(\.name))
        while let (record, ownType, otherType) = walk.next() {
            // Values in optionals and collections are neighbors of the record's fields too.
            var (inner, edits) = (
                LayoutWalk(own: own.part(ownType), other: earlier.part(otherType), name: record), [Retyping]()
            )
            while let (path, ownType, otherType) = inner.next() {
                for (new, old) in pair(own.leaves(of: ownType), earlier.leaves(of: otherType), byName: isState)
                where own.kind(of: new.type) == earlier.kind(of: old.type) {
                    let place = path + new.path
                    if let edit = Retyping(new, in: own, from: old, at: path) { edits.append(edit) }
                    found += ofCollection(own.part(new.type), earlier.part(old.type), at: place, isState: isState)
                    if own.kind(of: new.type) == .enumeration {
                        walk.addCommonMembers(of: new.type, old.type, at: place)
                    } else {
                        inner.addElements(of: new.type, old.type, at: place)
                    }
                }
            }
            let (gone, come) = (Set(edits.flatMap(\.gone).map(\.name)), Set(edits.flatMap(\.come).map(\.name)))
            found += edits.compactMap { $0.change(moved: gone.intersection(come), lasting: lasting) }
        }
        return found
    }

    private static func pair(_ own: [TypeLayout.Leaf], _ earlier: [TypeLayout.Leaf], byName: Bool) -> [(
        new: TypeLayout.Leaf, old: TypeLayout.Leaf
    )] {
        /// An added field counts by its labels, and by how many other fields come before it.
        func names(_ leaves: [TypeLayout.Leaf]) -> [String] {
            var place = 0
            return leaves.map { leaf in
                place += leaf.isAdded ? 0 : 1
                return byName ? leaf.path : "\(place)" + (leaf.isAdded ? ".\(leaf.labels)" : "")
            }
        }
        let former = Dictionary(zip(names(earlier), earlier)) { first, _ in first }
        return zip(names(own), own).compactMap { name, leaf in former[name].map { (leaf, $0) } }
    }

    private static func ofCollection(_ own: TypeLayout, _ earlier: TypeLayout, at path: String, isState: Bool)
        -> [MeaningChange]
    {
        guard [.set, .dictionary].contains(own.kind(of: own.root)) else { return [] }
        var found: [MeaningChange] = []
        let (now, before) = (own.nodes[own.root].tableName, earlier.nodes[earlier.root].tableName)
        if let before, now != before {
            let sentence =
                "\(path) was a \(before), and is \(now.map { "a \($0)" } ?? "another table"), so a command that iterates would see another order: "
                + "keep its type, or fill a new field in a migration"
            found.append(MeaningChange(kind: .tableOrder, path: path, sentence: sentence))
        }
        var keys = LayoutWalk(own: own[0], other: earlier[0], name: path + "[].key")
        if before == "LargeSortedDictionary", let key = keys.firstReorderedEnum() {
            found.append(
                MeaningChange(
                    kind: .tableOrder, path: key,
                    sentence: "\(key) has its cases in another order, so the table may have too: keep their order"))
        }
        if !isState, let field = TypeDifference(of: own[0], from: earlier[0], name: path + "[].key").newFields.first {
            let sentence =
                "\(field) is added to a key, so a program without it would find two equal keys: keep that key's type, "
                + "and add a field or a case with the wider key"
            found.append(
                MeaningChange(
                    kind: own.kind(of: own.root) == .set ? .widenedElement : .widenedKey, path: field,
                    sentence: sentence))
        }
        return found
    }
}

/// The named types around one field that only the earlier program has there, and those that only this one has.
private struct Retyping {
    let gone: [(name: String, path: String)]
    let come: [(name: String, path: String)]
    private let date: MeaningChange?

    /// Returns `nil` where nothing has changed.
    init?(_ new: TypeLayout.Leaf, in own: TypeLayout, from old: TypeLayout.Leaf, at record: String) {
        gone = old.wrappers.filter { former in !new.wrappers.contains { $0.name == former.name } }.map {
            ($0.name, record + $0.path)
        }
        come = new.wrappers.filter { present in !old.wrappers.contains { $0.name == present.name } }.map {
            ($0.name, record + $0.path)
        }
        let (field, isFloat) = ("._time", own.kind(of: new.type) == .float)
        let isDate = new.path.hasSuffix(field)
        let path = record + new.path.dropLast(isDate ? field.count : 0)
        date =
            !isFloat || isDate == old.path.hasSuffix(field)
            ? nil
            : MeaningChange(
                kind: .date, path: path,
                sentence:
                    "\(path) \(isDate ? "was a number, and is a Date" : "was a Date, and is a number"), and a Date counts from 2001: keep its type, and add a field or a case for what is new"
            )
        guard date != nil || !gone.isEmpty || !come.isEmpty else { return nil }
    }

    /// - Parameters:
    ///   - moved: the names of the types that have left one neighbor and come to another.
    ///   - lasting: the names of the types that both programs have.
    func change(moved: Set<String>, lasting: Set<String>) -> MeaningChange? {
        func telling(_ types: [(name: String, path: String)]) -> (name: String, path: String)? {
            types.last { moved.contains($0.name) } ?? types.last { lasting.contains($0.name) } ?? types.last
        }
        guard date == nil, let new = telling(come) else { return date }
        let old = telling(gone)?.name
        guard moved.contains(new.name) || old.map({ lasting.contains($0) || lasting.contains(new.name) }) == true else {
            return nil
        }
        let isSwap = moved.contains(new.name) && old.map(moved.contains) == true
        return MeaningChange(
            kind: isSwap ? .swapped : .replaced, path: new.path,
            sentence:
                "\(new.path) had \(old.map { "the type \($0)" } ?? "a plain type"), and has \(new.name), so stored values would mean something else: "
                + (moved.contains(new.name)
                    ? "keep the fields in their order" : "keep its type, and add a field or a case for what is new"))
    }
}

extension LayoutWalk {
    mutating func addCommonMembers(of ownType: Int, _ otherType: Int, at path: String) {
        for member in own.nodes[ownType].members {
            if let former = other.nodes[otherType][member.name] {
                add(Int(member.type), Int(former.type), at: member.name.isEmpty ? path : "\(path).\(member.name)")
            }
        }
    }

    /// Swift compares the cases of an enum by their order in the source.
    fileprivate mutating func firstReorderedEnum() -> String? {
        while let (path, ownType, otherType) = next() {
            let (now, before) = (own.nodes[ownType].members.map(\.name), other.nodes[otherType].members.map(\.name))
            if own.kind(of: ownType) == .enumeration, now.filter(before.contains) != before.filter(now.contains) {
                return path
            }
            addCommonMembers(of: ownType, otherType, at: path)
        }
        return nil
    }
}

extension TypeLayout.Node {
    /// `nil` unless it is a table with an order.
    var tableName: String? {
        name.hasPrefix("LargeTable<HashOrder<")
            ? "LargeDictionary" : name.hasPrefix("LargeTable<AscendingOrder<") ? "LargeSortedDictionary" : nil
    }
}
