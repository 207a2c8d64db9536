// A schema as JSON, for people, for diffs and for tests (docs/reference/encoding.md#the-schema-as-json).
import TriremeConfiguration
import TriremeWire

extension ServiceSchema {
    fileprivate static var format: String { "trireme-schema/1" }

    /// The schema as text. It changes only when the types do, so keep it beside the source.
    public var json: String {
        let writer = SchemaWriter(types)
        let versions = [
            ("version", stored.version), ("transactionsVersion", stored.transactionsVersion),
            ("movesVersion", stored.movesVersion), ("streamsVersion", stored.streamsVersion),
        ].compactMap { name, number in number.map { JSON.Member(name: name, value: .integer($0)) } }
        let migrations =
            migratedVersions.isEmpty
            ? [] : [JSON.Member(name: "migrations", value: .array(migratedVersions.map(JSON.integer)))]
        let accepted: [JSON.Member] =
            acceptedPaths.isEmpty ? [] : [.init(name: "acceptedChanges", value: .array(acceptedPaths.map(JSON.string)))]
        let roles = Role.allCases.map { JSON.Member(name: "\($0)", value: writer.reference(to: self[$0].root)) }
        return JSON.object(
            [.init(name: "format", value: .string(Self.format))] + [versions, migrations, accepted, roles].joined() + [
                .init(name: "types", value: writer.table)
            ]
        ).text + "\n"
    }

    /// Reads what ``json`` gave.
    ///
    /// - Throws: `invalidArgument`, with what is wrong in the text.
    public init(json: String) throws(TriremeError) {
        do throws(TriremeError) {
            guard case .object(let top) = try SettingsTree(json: json), case .string(Self.format) = top["format"],
                case .object(let table) = top["types"], let version = top["version"]?.number
            else { throw SchemaReader.refusal("it needs \"format\": \"\(Self.format)\", \"version\" and \"types\"") }
            var reader = SchemaReader(table)
            let nodes = try reader.nodes(of: Role.allCases.map { ("\($0)", top["\($0)"]) })
            guard
                let schema = ServiceSchema(
                    Stored(
                        nodes: nodes, version: version, transactionsVersion: top["transactionsVersion"]?.number,
                        movesVersion: top["movesVersion"]?.number, streamsVersion: top["streamsVersion"]?.number))
            else { throw SchemaReader.refusal("no Swift type has this form") }
            self = schema.with(migratedVersions: top["migrations"]?.items.compactMap(\.number) ?? [])
                .with(zeroFields: reader.zeroFields).with(
                    acceptedPaths: top["acceptedChanges"]?.items.compactMap(\.text) ?? [])
        } catch {
            throw TriremeError(
                .invalidArgument,
                "the text is no schema (\(error.message)): save what ServiceSchema.json gives, unchanged",
                cause: error)
        }
    }
}

private let standardTypes: [String: TypeLayout.Node] = {
    var types: [String: TypeLayout.Node] = [
        "Float": .init(.float, size: 4), "Double": .init(.float, size: 8), "Duration": .init(.duration, size: 16),
        "Bool": .init(.bool), "String": .init(.string), "Character": .init(.character), "Void": .init(.structure),
        "Never": .init(.enumeration),
    ]
    for bytes in [1, 2, 4, 8, 16] as [UInt32] {
        types["Int\(8 * bytes)"] = .init(.signed, size: bytes)
        types["UInt\(8 * bytes)"] = .init(.unsigned, size: bytes)
    }
    return types
}()
private let keys: [TypeLayout.Kind: String] = [
    .structure: "fields", .enumeration: "cases", .optional: "optional", .array: "array", .set: "set",
    .dictionary: "dictionary", .inlineArray: "inlineArray",
]

private struct SchemaWriter {
    private let layout: TypeLayout
    /// Types with a name stand in a table, and all others where they are used.
    private var names: [Int: String] = [:]

    init(_ layout: TypeLayout) {
        self.layout = layout
        var uses = standardTypes.mapValues { _ in 1 }
        for (index, node) in layout.nodes.enumerated().dropFirst() where !node.name.isEmpty {
            uses[node.name, default: 0] += 1
            names[index] = uses[node.name] == 1 ? node.name : "\(node.name)#\(uses[node.name] ?? 0)"
        }
        guard isTooLargeToInline else { return }
        for (index, node) in layout.nodes.enumerated()
        where names[index] != nil || !node.members.isEmpty || !node.retired.isEmpty {
            names[index] = "\(String(node.name.unicodeScalars.prefix(100)))#\(index)"
        }
    }

    /// A schema from another process may have types without a name that contain themselves, or repeat a long text at each use.
    private var isTooLargeToInline: Bool {
        let (depthMaximum, bytesMaximum, bytesOfItem) = (32, 1 << 20, 16)
        var references: [Int] = layout.nodes.map { _ in bytesMaximum }
        func bytes(ofForm type: Int) -> Int {
            let node = layout.nodes[type]
            let items =
                node.members.map { $0.name.utf8.count + references[Int($0.type)] } + node.retired.map(\.utf8.count)
            return min(bytesMaximum, items.reduce(0) { $0 + $1 + bytesOfItem })
        }
        for _ in 0..<depthMaximum where references.contains(bytesMaximum) {
            references = references.indices.map { names[$0]?.utf8.count ?? bytes(ofForm: $0) }
        }
        return names.keys.reduce(bytes(ofForm: 0)) { $0 + bytes(ofForm: $1) } >= bytesMaximum
    }

    var table: JSON {
        .object(names.sorted { $0.value < $1.value }.map { .init(name: $0.value, value: form(of: $0.key)) })
    }
    func reference(to type: Int) -> JSON { names[type].map(JSON.string) ?? form(of: type) }

    private func form(of type: Int) -> JSON {
        var (node, kind) = (layout.nodes[type], layout.kind(of: type))
        node.name = ""
        // In a schema from another process, a plain type may have parts that mean nothing.
        if keys[kind] == nil { node = .init(kind, size: [.bool, .string, .character].contains(kind) ? 0 : node.size) }
        if let standard = standardTypes.first(where: { $0.value == node }) { return .string(standard.key) }
        let inner = node.members.map { reference(to: Int($0.type)) }
        let content: JSON =
            switch kind {
            case .structure, .enumeration:
                .array(zip(node.members, inner).map { member($0, $1, isCase: kind == .enumeration) })
            case .dictionary: .array(inner)
            default: inner.first ?? .string("Void")
            }
        var form = [JSON.Member(name: keys[kind] ?? "", value: content)]
        if kind == .inlineArray { form.append(.init(name: "count", value: .integer(Int(node.size)))) }
        if !node.retired.isEmpty { form.append(.init(name: "retired", value: .array(node.retired.map(JSON.string)))) }
        if let fields = layout.zeroFields[type] {
            form.append(.init(name: "addedAsZero", value: .array(fields.map(JSON.string))))
        }
        return .object(form)
    }
    private func member(_ member: TypeLayout.Member, _ type: JSON, isCase: Bool) -> JSON {
        var all = [JSON.Member(name: "name", value: .string(member.name))]
        if isCase { all.append(.init(name: "hash", value: .integer(Int(member.code)))) }
        if member.isAdded { all.append(.init(name: "added", value: .bool(true))) }
        return .object(all + [.init(name: "type", value: type)])
    }
}

private struct SchemaReader {
    private let table: [String: SettingsTree]
    private var indexes: [String: Int] = [:]
    /// The types in the order of their indexes, from 1 on.
    private var found: [(name: String, form: SettingsTree)] = []
    private(set) var zeroFields: [Int: [String]] = [:]

    init(_ table: [String: SettingsTree]) { self.table = table }
    static func refusal(_ reason: String) -> TriremeError { TriremeError(.invalidArgument, reason.printable) }

    mutating func nodes(of roles: [(name: String, type: SettingsTree?)]) throws(TriremeError) -> [TypeLayout.Node] {
        var nodes = [TypeLayout.Node(.structure)]
        for (name, type) in roles { nodes[0].members.append(.init(name: name, type: try index(of: type, in: name))) }
        while nodes.count <= found.count {
            let (name, form) = found[nodes.count - 1]
            nodes.append(try node(form, in: name.isEmpty ? "a type" : name))
            if case .object(let parts) = form {
                zeroFields[nodes.count - 1] = parts["addedAsZero"]?.items.compactMap(\.text)
            }
            nodes[nodes.count - 1].name = String(name.prefix { $0 != "#" })
        }
        return nodes
    }

    private mutating func index(of type: SettingsTree?, in place: String) throws(TriremeError) -> Int {
        guard let type else { throw Self.refusal("\(place) lacks a type") }
        guard case .string(let name) = type, let form = table[name] else {
            found.append(("", type))
            return found.count
        }
        if indexes[name] == nil { found.append((name, form)) }
        indexes[name] = indexes[name] ?? found.count
        return indexes[name] ?? 0
    }

    private mutating func node(_ form: SettingsTree, in place: String) throws(TriremeError) -> TypeLayout.Node {
        if case .string(let name) = form {
            guard let node = standardTypes[name] else { throw Self.refusal("\"types\" lacks \(name)") }
            return node
        }
        guard case .object(let parts) = form, case let kinds = keys.filter({ parts[$0.value] != nil }),
            kinds.count == 1,
            let (kind, key) = kinds.first
        else { throw Self.refusal("\(place) needs one of \(keys.values.sorted().joined(separator: ", "))") }
        var node = TypeLayout.Node(
            kind, size: UInt32(clamping: parts["count"]?.number ?? 0),
            retired: parts["retired"]?.items.compactMap(\.text) ?? [])
        let hasNames = kind == .structure || kind == .enumeration
        for item in hasNames || kind == .dictionary ? parts[key]?.items ?? [] : [parts[key] ?? .none] {
            guard hasNames else {
                node.members.append(.init(type: try index(of: item, in: place)))
                continue
            }
            guard case .object(let member) = item, let name = member["name"]?.text else {
                throw Self.refusal("one of the \(key) of \(place) lacks a name")
            }
            let isAdded = if case .bool(true) = member["added"] { true } else { false }
            node.members.append(.init(name: name, type: try index(of: member["type"], in: name), isAdded: isAdded))
        }
        return node
    }
}

extension SettingsTree {
    fileprivate var number: Int? { if case .int(let number) = self { number } else { nil } }
    fileprivate var text: String? { if case .string(let text) = self { text } else { nil } }
    fileprivate var items: [SettingsTree] { if case .array(let items) = self { items } else { [] } }
}
