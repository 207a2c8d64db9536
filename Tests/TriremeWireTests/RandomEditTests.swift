// Seeded random edits of types: each pair is refused, or every value keeps its meaning.
import Testing
import TriremeWire

struct Editor {
    enum Edit: CaseIterable {
        case addCase, shuffleCases, addDeclaredField
        case removeCase, renameCase, addField, removeField, swapFields, swapNames, retype, relabel, wrap,
            forgetDeclaration
        static let byTheBook: [Edit] = [.addCase, .shuffleCases, .addDeclaredField]
    }
    var random: Seeded
    private var meanings = 0

    init(seed: UInt64) { random = Seeded(state: seed) }

    mutating func type(depth: Int) -> ModelType {
        switch random.below(depth == 0 ? 3 : 8) {
        case 0, 1: .number(bytes: 1 << random.below(2))
        case 2: .text
        case 3: .optional(type(depth: depth - 1))
        case 4: .array(type(depth: depth - 1))
        case 5: .enumeration((0...random.below(2)).map { _ in member(record(depth: depth - 1)) })
        default: record(depth: depth - 1)
        }
    }
    mutating func record(depth: Int) -> ModelType {
        .structure(
            (0..<random.below(4)).map { _ in random.below(5) == 0 ? added(depth: depth) : member(type(depth: depth)) })
    }
    private mutating func member(_ type: ModelType) -> ModelType.Member {
        meanings += 1
        return .init(meaning: meanings, name: "m\(meanings)", type: type)
    }
    private mutating func added(depth: Int) -> ModelType.Member {
        var field = member(.optional(type(depth: depth)))
        field.isAdded = true
        return field
    }

    /// Edits one struct or enum somewhere in the type, if the edit fits the one that it meets.
    mutating func apply(_ edit: Edit, to type: ModelType) -> ModelType {
        switch type {
        case .number, .text: return type
        case .optional(let inner): return .optional(apply(edit, to: inner))
        case .array(let inner): return .array(apply(edit, to: inner))
        case .structure(let fields): return .structure(apply(edit, to: fields, areCases: false))
        case .enumeration(let cases): return .enumeration(apply(edit, to: cases, areCases: true))
        }
    }
    private mutating func apply(_ edit: Edit, to members: [ModelType.Member], areCases: Bool) -> [ModelType.Member] {
        var members = members
        let (place, other) = (random.below(max(1, members.count)), random.below(max(1, members.count)))
        let fits = areCases == [.addCase, .shuffleCases, .removeCase, .renameCase].contains(edit)
        if !members.isEmpty, !fits || random.below(3) == 0 {
            members[place].type = apply(edit, to: members[place].type)
            return members
        }
        switch edit {
        case _ where !fits: break
        case .addCase: members.insert(member(record(depth: 1)), at: place)
        case .addDeclaredField: members.insert(added(depth: 1), at: random.below(members.count + 1))
        case .addField: members.insert(member(type(depth: 0)), at: place)
        case _ where members.isEmpty: break
        case .shuffleCases, .swapFields: members.swapAt(place, other)
        case .removeCase: if members.count > 1 { members.remove(at: place) }
        case .removeField: members.remove(at: place)
        case .renameCase, .relabel: members[place].name = member(.text).name
        case .swapNames:
            members.swapAt(place, other)
            members[place].name = member(.text).name
        case .retype:
            // A struct of one field is that field.
            if case .structure = members[place].type { break }
            if !members[place].isAdded { members[place].type = type(depth: 0) }
        case .wrap: members[place] = member(.structure([members[place]]))
        case .forgetDeclaration: members[place].isAdded = false
        }
        return members
    }
}

struct RandomEditTests {
    @Test func aPairIsRefusedOrEveryValueKeepsItsMeaning() throws {
        var (accepted, refused, trimmed) = (0, 0, 0)
        for seed: UInt64 in 1...1_500 {
            var editor = Editor(seed: seed)
            let old = ModelType.enumeration([.init(meaning: 0, name: "root", type: editor.record(depth: 2))])
            let edits = seed % 3 == 0 ? Editor.Edit.byTheBook : Editor.Edit.allCases
            var new = old
            for _ in 0...editor.random.below(3) { new = editor.apply(edits[editor.random.below(edits.count)], to: new) }
            for (writer, reader) in [(old, new), (new, old)] {
                let difference = TypeDifference(of: reader.layout, from: writer.layout, name: "Command")
                guard difference.conflict == nil, difference.relabeled.isEmpty else {
                    try #require(edits != Editor.Edit.byTheBook, "seed \(seed): \(difference)")
                    refused += 1
                    continue
                }
                accepted += 1
                trimmed += try checkValues(of: writer, readBy: reader, difference, seed: seed)
            }
        }
        #expect(accepted > 1_500 && refused > 300 && trimmed > 100, "\(accepted) \(refused) \(trimmed)")
    }

    /// Returns how many values had a field that the reader passed over.
    private func checkValues(of writer: ModelType, readBy reader: ModelType, _ difference: TypeDifference, seed: UInt64)
        throws -> Int
    {
        let grammar = Grammar(reader.layout)
        var trimmed = 0
        for value: UInt64 in 0..<6 {
            var model = ModelWriter(seed: seed << 8 | value)
            let bytes = model.whole(writer)
            if let inPlace = bytes.withUnsafeBytes(grammar.inPlace) {
                try #require(ModelReader(inPlace, as: reader).facts == model.facts, "seed \(seed)")
                try #require(bytes.withUnsafeBytes(grammar.trimmed) == bytes, "seed \(seed)")
                continue
            }
            try #require(difference.acceptsLess, "seed \(seed): a value is refused, and the difference shows no reason")
            guard let known = bytes.withUnsafeBytes(grammar.trimmed)?.withUnsafeBytes(grammar.inPlace) else { continue }
            try #require(ModelReader(known, as: reader).facts.allSatisfy { model.facts[$0] == $1 }, "seed \(seed)")
            trimmed += 1
        }
        return trimmed
    }
}
