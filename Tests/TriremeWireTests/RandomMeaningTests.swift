// Seeded random edits of wrappers, tables and keys over three releases. The check refuses those that change a meaning, and no others.
import Testing
import TriremeWire

/// A tuple of numbers. Each has a wrapper, and may stand in an optional or be the key of a table.
private struct Record {
    enum Container: CaseIterable { case plain, optional, dictionary, hashed, sorted }
    struct Field {
        /// What its number stands for, which a rename does not change.
        var unit: Int
        var container: Container
    }

    var fields: [Field]
    var names = ["A", "B", "C"]
    var widened: Set<Int> = []

    init(_ random: inout Seeded) {
        fields = (0..<2 + random.below(4)).map { _ in
            Field(unit: random.below(3), container: Container.allCases[random.below(5)])
        }
    }

    /// Returns whether some stored value, or the order of a table, now means something else.
    mutating func edit(_ random: inout Seeded) -> Bool {
        let (place, other) = (random.below(fields.count), random.below(fields.count))
        let (before, tables) = (fields[place], [Container.dictionary, .hashed, .sorted])
        switch random.below(5) {
        case 0: (fields[place].unit, fields[other].unit) = (fields[other].unit, before.unit)
        case 1: fields[place].unit = fields[other].unit
        case 2: names[before.unit] += "2"
        case 3 where tables.contains(before.container): fields[place].container = tables[random.below(3)]
        default:
            return widened.insert(before.unit).inserted
                && fields.contains { $0.unit == before.unit && tables.contains($0.container) }
        }
        return fields[place].unit != before.unit
            || fields[place].container != before.container && before.container != .dictionary
    }

    var layout: TypeLayout {
        var nodes: [TypeLayout.Node] = [
            .init(.structure), .init(.signed, size: 8), .init(.optional, members: [.init(type: 1)]),
        ]
        for (place, field) in fields.enumerated() {
            let added = widened.contains(field.unit) ? [TypeLayout.Member(name: "note", type: 2, isAdded: true)] : []
            nodes.append(.init(.structure, name: names[field.unit], members: [.init(name: "raw", type: 1)] + added))
            let parts: [TypeLayout.Member] = [.init(type: nodes.count - 1), .init(type: 1)]
            switch field.container {
            case .plain: break
            case .optional: nodes.append(.init(.optional, members: [parts[0]]))
            case .dictionary: nodes.append(.init(.dictionary, members: parts))
            case .hashed: nodes.append(.init(.dictionary, name: "\(LargeDictionary<Int, Int>.self)", members: parts))
            case .sorted:
                nodes.append(.init(.dictionary, name: "\(LargeSortedDictionary<Int, Int>.self)", members: parts))
            }
            nodes[0].members.append(.init(name: "\(place)", type: nodes.count - 1))
        }
        return TypeLayout(nodes)!
    }
}

struct RandomMeaningTests {
    @Test func anEditIsRefusedExactlyIfItChangesAMeaning() throws {
        var refused = 0
        for seed: UInt64 in 1...500 {
            var random = Seeded(state: seed)
            var record = Record(&random)
            for release in 1...3 {
                let (earlier, changesMeaning) = (record.layout, record.edit(&random))
                let found = MeaningChange.all(in: record.layout, after: earlier, name: "Reply", isState: false)
                try #require(found.isEmpty != changesMeaning, "seed \(seed), release \(release): \(found)")
                refused += changesMeaning ? 1 : 0
            }
        }
        #expect((400...1_100).contains(refused))
    }
}
