// Whether bytes that a type has encoded still mean the same after the type was edited (docs/coding/changes.md). Such bytes carry no names.

extension Wire {
    /// Describes the type, for ``change(since:)`` in a later program.
    package var layout: [UInt8] { (try? Wire<[Schema.Node]>())?.encode(Schema.nodes(of: plan)) ?? [] }

    /// Names the first change that would refuse or misread bytes of the former layout; `nil` if there is none.
    ///
    /// - Throws: if `layout` describes no type.
    package func change(since layout: [UInt8]) throws(WireError) -> String? {
        guard let former = Schema(try Wire<[Schema.Node]>().decode(layout)),
            let current = Schema(Schema.nodes(of: plan))
        else { throw WireError("the layout describes no type") }
        return LayoutComparison(former: former, current: current).firstChange(in: "\(Value.self)")
    }
}

private struct LayoutComparison {
    private struct Pair: Hashable {
        var former: Int
        var current: Int
    }
    private typealias Field = (path: String, type: Int)

    let former: Schema
    let current: Schema

    func firstChange(in root: String) -> String? {
        var open = [(path: root, pair: Pair(former: 0, current: 0))]
        var seen: Set<Pair> = []
        while let (path, pair) = open.popLast() {
            guard seen.insert(pair).inserted else { continue }
            let (old, new) = (fields(of: pair.former, in: former), fields(of: pair.current, in: current))
            guard old.count == new.count else { return "\(path) had \(old.count) fields, and has \(new.count)" }
            for (before, now) in zip(old, new) {
                // A field may get another name, but not that of its neighbour.
                if before.path != now.path, new.contains(where: { $0.path == before.path }), isLabelled(before) {
                    return "\(path)\(before.path) has moved among its fields"
                }
                let (was, node) = (former.nodes[before.type], current.nodes[now.type])
                guard was.kind == node.kind, was.size == node.size else {
                    return
                        "\(path)\(now.path) was \(former.name(of: before.type)), and is \(current.name(of: now.type))"
                }
                for (place, member) in was.members.enumerated() {
                    let isCase = former[before.type].kind == .enumeration
                    let inner = path + now.path + (isCase ? ".\(member.name)" : "[]")
                    guard
                        let match = isCase ? node.members.first(where: { $0.name == member.name }) : node.members[place]
                    else { return "the case \(inner) is gone" }
                    open.append((inner, Pair(former: Int(member.type), current: Int(match.type))))
                }
            }
        }
        return nil
    }

    /// Structs and tuples add no bytes, so only what is inside them counts.
    private func fields(of type: Int, in schema: Schema) -> [Field] {
        guard schema[type].kind == .structure else { return [("", type)] }
        return schema.nodes[type].members.flatMap { member in
            fields(of: Int(member.type), in: schema).map { (".\(member.name)\($0.path)", $0.type) }
        }
    }
    private func isLabelled(_ field: Field) -> Bool { field.path.contains { $0 != "." && !$0.isNumber } }
}
