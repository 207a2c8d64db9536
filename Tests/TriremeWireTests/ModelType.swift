// Types as data, so that a test can edit them at random. It encodes as docs/reference/encoding.md says, with no code of the library.
import TriremeWire

/// Each field and case has a meaning, which edits keep and which no bytes show.
indirect enum ModelType {
    struct Member {
        var meaning: Int
        var name: String
        var type: ModelType
        var isAdded = false
    }
    case number(bytes: Int)
    case text
    case optional(ModelType)
    case array(ModelType)
    case structure([Member])
    case enumeration([Member])

    var layout: TypeLayout {
        var nodes: [TypeLayout.Node] = []
        func add(_ type: ModelType) -> Int {
            let index = nodes.count
            nodes.append(.init(.string))
            func members(_ all: [Member]) -> [TypeLayout.Member] {
                all.map { .init(name: $0.name, type: add($0.type), isAdded: $0.isAdded) }
            }
            let node: TypeLayout.Node =
                switch type {
                case .number(let bytes): .init(.unsigned, size: UInt32(bytes))
                case .text: .init(.string)
                case .optional(let inner): .init(.optional, members: [.init(type: add(inner))])
                case .array(let inner): .init(.array, members: [.init(type: add(inner))])
                case .structure(let fields): .init(.structure, members: members(fields))
                case .enumeration(let cases): .init(.enumeration, members: members(cases))
                }
            nodes[index] = node
            return index
        }
        _ = add(self)
        return TypeLayout(nodes)!
    }
}

/// What a value says: each number, text, case and count, under the meanings that lead to it.
typealias Facts = [String: [UInt8]]

private func hash(_ name: String) -> UInt32 { name.utf8.reduce(0x811C_9DC5) { ($0 ^ UInt32($1)) &* 0x0100_0193 } }
private func word(_ number: some BinaryInteger) -> [UInt8] {
    (0..<4).map { UInt8(truncatingIfNeeded: number >> (8 * $0)) }
}

/// Draws a value, and writes its bytes on the wire.
struct ModelWriter {
    var random: Seeded
    private(set) var facts: Facts = [:]
    private var bytes: [UInt8] = []
    private var trailer: [(offset: Int, key: UInt32, bytes: [UInt8])] = []

    init(seed: UInt64) { random = Seeded(state: seed) }

    mutating func whole(_ type: ModelType, at path: String = "", isItem: Bool = true) -> [UInt8] {
        let outer = (bytes, trailer)
        (bytes, trailer) = ([], [])
        defer { (bytes, trailer) = outer }
        write(type, at: path, labels: [], depth: 0, isItem: isItem)
        return bytes
            + trailer.sorted { ($0.offset, $0.key) < ($1.offset, $1.key) }.flatMap {
                word($0.offset) + word($0.key) + word($0.bytes.count) + $0.bytes
            }
    }

    private mutating func write(_ type: ModelType, at path: String, labels: [String], depth: Int, isItem: Bool = false)
    {
        if isItem, type.isEmpty(countsAdded: false) { bytes.append(0) }
        switch type {
        case .number(let count): put((0..<count).map { _ in UInt8(random.below(3)) }, at: path)
        case .text:
            let count = random.below(3)
            put(word(count) + (0..<count).map { _ in UInt8(random.below(3)) }, at: path)
        case .optional(let inner):
            guard random.below(3) > 0 else { return bytes.append(0) }
            put([1], at: path + "?")
            write(inner, at: path, labels: [], depth: depth + 1)
        case .array(let inner):
            let count = random.below(3)
            put(word(count), at: path + "#")
            for index in 0..<count { write(inner, at: "\(path)[\(index)]", labels: [], depth: depth + 1, isItem: true) }
        case .enumeration(let cases):
            let chosen = cases[random.below(cases.count)]
            bytes += word(hash(chosen.name))
            facts["\(path)=\(chosen.meaning)"] = []
            write(chosen.type, at: "\(path)=\(chosen.meaning)", labels: [], depth: depth + 1)
        case .structure(let fields):
            for field in fields {
                let (inner, labels) = (field.step(from: path), labels + [field.name])
                guard field.isAdded, case .optional(let wrapped) = field.type else {
                    write(field.type, at: inner, labels: labels, depth: depth)
                    continue
                }
                guard random.below(2) == 0 else { continue }
                facts[inner + "?"] = [1]
                let value = whole(wrapped, at: inner, isItem: false)
                trailer.append((bytes.count, hash(labels.joined(separator: ".")) &+ UInt32(depth), value))
            }
        }
    }
    private mutating func put(_ part: [UInt8], at path: String) {
        bytes += part
        facts[path] = part
    }
}

/// Reads a value whose added fields are in their places.
struct ModelReader {
    private(set) var facts: Facts = [:]
    private var rest: ArraySlice<UInt8>

    init(_ bytes: [UInt8], as type: ModelType) {
        rest = bytes[...]
        read(type, at: "", isItem: true)
    }

    private mutating func read(_ type: ModelType, at path: String, isItem: Bool = false) {
        if isItem, type.isEmpty(countsAdded: true) { rest.removeFirst() }
        switch type {
        case .number(let count): facts[path] = take(count)
        case .text: facts[path] = take(4 + Int(rest.first!))
        case .optional(let inner):
            guard take(1) == [1] else { return }
            facts[path + "?"] = [1]
            read(inner, at: path)
        case .array(let inner):
            let count = take(4)
            facts[path + "#"] = count
            for index in 0..<count[0] { read(inner, at: "\(path)[\(index)]", isItem: true) }
        case .enumeration(let cases):
            let code = take(4)
            let chosen = cases.first { word(hash($0.name)) == code }!
            facts["\(path)=\(chosen.meaning)"] = []
            read(chosen.type, at: "\(path)=\(chosen.meaning)")
        case .structure(let fields): for field in fields { read(field.type, at: field.step(from: path)) }
        }
    }
    private mutating func take(_ count: Int) -> [UInt8] {
        defer { rest.removeFirst(count) }
        return Array(rest.prefix(count))
    }
}

extension ModelType {
    fileprivate func isEmpty(countsAdded: Bool) -> Bool {
        guard case .structure(let fields) = self else { return false }
        return fields.allSatisfy { $0.isAdded ? !countsAdded : $0.type.isEmpty(countsAdded: countsAdded) }
    }
}

extension ModelType.Member {
    /// A struct only groups fields, and means nothing itself.
    fileprivate func step(from path: String) -> String {
        if case .structure = type { path } else { "\(path).\(meaning)" }
    }
}
