// Seeded random edits of a whole service, under the one rule. Each is refused, or every old value keeps its meaning and its place in JSON.
import Testing
import TriremeSchema
import TriremeWire

extension ModelType {
    /// By the path of names, as snapshots and JSON go: what stands there, and whether it is a field that says it begins as zero.
    fileprivate func places(at path: String = "") -> [String: (meaning: String, isDeclared: Bool)] {
        var found: [String: (meaning: String, isDeclared: Bool)] = [:]
        switch self {
        case .number(let bytes): found[path + "="] = ("number \(bytes)", true)
        case .text: found[path + "="] = ("text", true)
        case .optional(let inner): found = inner.places(at: path + "?")
        case .array(let inner): found = inner.places(at: path + "[]")
        case .structure(let fields):
            for field in fields {
                found["\(path).\(field.name)"] = ("\(field.meaning)", field.isAdded)
                found.merge(field.type.places(at: "\(path).\(field.name)")) { first, _ in first }
            }
        case .enumeration(let cases):
            for one in cases {
                found["\(path)|\(one.name)"] = ("\(one.meaning)", true)
                found.merge(one.type.places(at: "\(path)|\(one.name)")) { first, _ in first }
            }
        }
        return found
    }
}

struct RandomChangeTests {
    /// Every struct has a name, so each of its fields may have an initial value.
    private func schema(_ type: ModelType, as role: ServiceSchema.Role, declares: Bool = true) -> ServiceSchema {
        let members = ServiceSchema.Role.allCases.map { each in
            let inner = ModelType.structure(each == role ? [.init(meaning: 0, name: "root", type: type)] : [])
            return ModelType.Member(meaning: 0, name: "\(each)", type: inner)
        }
        var nodes = ModelType.structure(members).layout.nodes
        for index in nodes.indices.dropFirst() where nodes[index].kind == TypeLayout.Kind.structure.rawValue {
            nodes[index].name = "Record"
        }
        var layout = TypeLayout(nodes)!
        for (index, node) in nodes.enumerated() where declares && node.members.contains(where: \.isAdded) {
            layout.zeroFields[index] = node.members.filter(\.isAdded).map(\.name)
        }
        return ServiceSchema(layout, version: 1, transactionsVersion: nil, movesVersion: nil, streamsVersion: nil)
    }

    @Test func anEditIsRefusedOrEveryValueKeepsItsMeaningAndItsPlace() throws {
        var (accepted, refused) = (0, 0)
        for seed: UInt64 in 1...600 {
            var editor = Editor(seed: seed)
            let role: ServiceSchema.Role = [.command, .reply, .event, .state][Int(seed % 4)]
            let old = editor.record(depth: 2)
            let edits = seed % 3 == 0 ? Editor.Edit.byTheBook : Editor.Edit.allCases
            let new = editor.apply(edits[editor.random.below(edits.count)], to: old)
            let (before, after) = (schema(old, as: role), schema(new, as: role))
            let runs = after.refusal(ofUpgradeFrom: before, version: 1) == nil
            let passes =
                (try? ServiceSchema(json: after.json).check(after: ServiceSchema(json: before.json))) != nil
            try #require(runs == passes, "seed \(seed): the cluster and the check of saved schemas disagree")
            try #require(runs || edits != Editor.Edit.byTheBook, "seed \(seed)")
            (accepted, refused) = (accepted + (runs ? 1 : 0), refused + (runs ? 0 : 1))
            guard runs else { continue }
            try #require(SchemaChange(to: after, from: before, in: .restore).refusal == nil, "seed \(seed)")
            let (then, now) = (old.places(), new.places())
            func isOutermost(_ path: String, missingIn other: some Collection<String>, of all: some Collection<String>)
                -> Bool
            {
                !other.contains(path) && !all.contains { $0 != path && path.hasPrefix($0) && !other.contains($0) }
            }
            for (path, place) in then where now[path]?.meaning != place.meaning {
                // A snapshot with a case that is gone is refused when it is read.
                let isCase = then.keys.contains {
                    path.hasPrefix($0) && now[$0] == nil
                        && $0.lastIndex(of: "|") ?? $0.startIndex > $0.lastIndex(of: ".") ?? $0.startIndex
                }
                try #require(role == .state && isCase, "seed \(seed): \(path) has changed")
            }
            let added = now.filter { isOutermost($0.key, missingIn: then.keys, of: now.keys) }
            try #require(added.values.allSatisfy { $0.isDeclared }, "seed \(seed): a new field is zero in silence")
            guard
                added.keys.contains(where: {
                    $0.lastIndex(of: "|") ?? $0.startIndex <= $0.lastIndex(of: ".") ?? $0.startIndex
                })
            else { continue }
            try #require(
                schema(new, as: role, declares: false).refusal(ofUpgradeFrom: before, version: 1) != nil, "seed \(seed)"
            )
        }
        #expect(accepted > 250 && refused > 80, "\(accepted) \(refused)")
    }
}
