// Pairs the types of a snapshot with those of this release, by the names of fields and cases. It reads no value.

/// A stored type and the type that this release has in its place.
struct SchemaMatch {
    /// A stored field, case, element, key or value.
    struct Part {
        /// What it adds to a path in an error.
        var path: String
        var stored: Schema.Facts
        /// Its index among the current members, and that of its match; `nil` if this release lacks it.
        var current: (member: Int, match: Int)?
        /// The match of its stored type with itself, if this release lacks it and may drop its value.
        var dropped: Int?
    }

    /// A field of this release.
    struct Field {
        var path: String
        var facts: Schema.Facts
        var isStored = false
    }

    var stored: Schema.Facts
    var current: Schema.Facts
    /// The length of an inline array.
    var count: Int
    var parts: [Part] = []
    var fields: [Field] = []
    /// The index in `parts` of each stored case, by its code.
    var cases: [UInt32: Int] = [:]

    private struct Pair: Hashable {
        var stored: Int
        var current: Int
        /// Whether `current` is in the stored schema too.
        var isDropped: Bool = false
    }

    /// The matches of all types that both sides have. The first one is the state's.
    ///
    /// - Parameter droppable: for each current type, the stored fields whose values may be lost.
    static func all(stored: Schema, current own: Schema, root: String, droppable: [[String]]?) throws(WireError)
        -> [SchemaMatch]
    {
        var queue = [(pair: Pair(stored: 0, current: 0), path: root)]
        var indexes = [queue[0].pair: 0]
        var matches: [SchemaMatch] = []
        func number(of pair: Pair, at path: String) -> Int {
            if let known = indexes[pair] { return known }
            indexes[pair] = queue.count
            queue.append((pair, path))
            return queue.count - 1
        }
        while matches.count < queue.count {
            let (pair, path) = queue[matches.count]
            let current = pair.isDropped ? stored : own
            let (old, new) = (stored.nodes[pair.stored], current.nodes[pair.current])
            guard old.kind == new.kind, old.size == new.size else {
                throw WireError(
                    "\(path) is \(stored.name(of: pair.stored)) in the snapshot and \(current.name(of: pair.current)) "
                        + "in this release; keep its type, and add a field with another name for the new type")
            }
            var match = SchemaMatch(stored: stored[pair.stored], current: current[pair.current], count: Int(old.size))
            let kind = match.stored.kind
            if kind == .structure {
                match.fields = new.members.map { Field(path: ".\($0.name)", facts: current[Int($0.type)]) }
            }
            for (index, member) in old.members.enumerated() {
                let hasNames = kind == .structure || kind == .enumeration
                let unnamed = kind == .optional ? "" : kind == .dictionary ? ["[].key", "[].value"][index] : "[]"
                var part = Part(path: hasNames ? ".\(member.name)" : unnamed, stored: stored[Int(member.type)])
                if let place = hasNames ? new.members.firstIndex(where: { $0.name == member.name }) : index {
                    let inner = Pair(
                        stored: Int(member.type), current: Int(new.members[place].type), isDropped: pair.isDropped)
                    part.current = (place, number(of: inner, at: path + part.path))
                    if kind == .structure { match.fields[place].isStored = true }
                } else if kind == .structure, droppable?[pair.current].contains(member.name) == true {
                    part.dropped = number(
                        of: Pair(stored: Int(member.type), current: Int(member.type), isDropped: true),
                        at: path + part.path)
                }
                if kind == .enumeration { match.cases[caseCode(member.name)] = index }
                match.parts.append(part)
            }
            matches.append(match)
        }
        return matches
    }
}
