// Reads a type's bytes without the type, and moves added fields between their places and the trailer (docs/reference/encoding.md#added-fields).

/// Which bytes a ``TypeLayout`` allows. Any thread may use it.
///
/// A value has two forms. *In place*, an added field is an optional like any other, which is what the encoder writes and the decoder reads.
/// *On the wire*, it takes no bytes, and one that is set follows the value in a trailer.
@usableFromInline package final class Grammar: Sendable {
    /// What to do with an added field that the type does not have.
    package enum Strangers { case refuse, drop }

    enum Step {
        case copy(Int)
        case flag, text
        /// The record of each case, by rising code.
        case cases([(code: UInt32, record: Int)])
        case optional(Int)
        case list(Int, value: Int?)
        case repeated(Int, count: Int)
        case added(key: UInt32, Int)

        var addedKey: UInt32? { if case .added(let key, _) = self { key } else { nil } }
    }
    /// The fields of a struct or a payload, or any other type alone.
    struct Record {
        var steps: [Step] = []
        /// Whether it has no bytes on the wire, and none in place.
        var isEmpty: (onWire: Bool, inPlace: Bool) = (true, true)
    }

    /// By the index of the type.
    let records: [Record]
    let root: Int
    /// Names an added field that no trailer could tell from its neighbor.
    let ambiguity: String?

    /// - Parameter keepsRetired: whether retired cases are valid.
    package init(_ layout: TypeLayout, keepsRetired: Bool = false) {
        var records = [Record](repeating: Record(), count: layout.nodes.count)
        var (open, seen, ambiguity) = ([layout.root], Set([layout.root]), String?.none)
        while let type = open.popLast() {
            var neighbors: Set<UInt32> = []
            for leaf in layout.leaves(of: type) {
                let node = layout.nodes[leaf.type]
                open += node.members.map { Int($0.type) }.filter { seen.insert($0).inserted }
                let step = Self.step(for: leaf, in: layout, keepsRetired: keepsRetired)
                let isEmpty = Self.isEmpty(leaf.type, in: layout)
                records[type].isEmpty.inPlace = records[type].isEmpty.inPlace && isEmpty.inPlace
                records[type].isEmpty.onWire = records[type].isEmpty.onWire && (isEmpty.onWire || leaf.isAdded)
                if let key = step.addedKey {
                    if !neighbors.insert(key).inserted { ambiguity = leaf.path }
                } else if !isEmpty.onWire {
                    neighbors = []
                } else if !isEmpty.inPlace {
                    ambiguity = leaf.path
                }
                if case .copy(let more) = step, case .copy(let bytes) = records[type].steps.last {
                    records[type].steps[records[type].steps.count - 1] = .copy(bytes + more)
                } else if !isEmpty.inPlace {
                    records[type].steps.append(step)
                }
            }
        }
        let isBlurred = records.contains { $0.steps.contains { Self.blursElements($0, records) } }
        (self.records, root) = (records, layout.root)
        self.ambiguity =
            ambiguity.map { "the added field \($0)" } ?? (isBlurred ? "an element's first field, which is added," : nil)
    }

    /// Whether an added field at the start of an element could be taken for one at the end of the element before.
    private static func blursElements(_ step: Step, _ records: [Record]) -> Bool {
        func keys(_ steps: some Sequence<Step>) -> Set<UInt32> {
            Set(steps.map(\.addedKey).prefix { $0 != nil }.compactMap(\.self))
        }
        func touch(_ first: Int, _ second: Int) -> Bool {
            !keys(records[first].steps.reversed()).isDisjoint(with: keys(records[second].steps))
        }
        return switch step {
        case .repeated(let record, _): records[record].steps.first?.addedKey != nil
        case .list(let key, let value?): touch(key, value) || touch(value, key)
        case .list(let element, nil): !records[element].isEmpty.onWire && touch(element, element)
        default: false
        }
    }

    private static func step(for leaf: TypeLayout.Leaf, in layout: TypeLayout, keepsRetired: Bool) -> Step {
        let node = layout.nodes[leaf.type]
        let inner = node.members.map { Int($0.type) }
        switch layout.kind(of: leaf.type) {
        case .bool: return .flag
        case .string, .character: return .text
        case .optional: return leaf.isAdded ? .added(key: caseCode(leaf.labels), inner[0]) : .optional(inner[0])
        case .array, .set: return .list(inner[0], value: nil)
        case .dictionary: return .list(inner[0], value: inner[1])
        case .inlineArray: return .repeated(inner[0], count: Int(node.size))
        case .enumeration:
            let cases = node.members.filter { keepsRetired || !node.retired.contains($0.name) }
            return .cases(cases.map { ($0.code, Int($0.type)) }.sorted { $0.0 < $1.0 })
        default: return .copy(Int(node.size))
        }
    }
    /// Only an inline array is a leaf that may have no bytes.
    private static func isEmpty(_ type: Int, in layout: TypeLayout) -> (onWire: Bool, inPlace: Bool) {
        guard layout.kind(of: type) == .inlineArray else { return (false, false) }
        guard layout.nodes[type].size > 0 else { return (true, true) }
        return layout.leaves(of: Int(layout.nodes[type].members[0].type)).reduce((true, true)) { all, leaf in
            let own = isEmpty(leaf.type, in: layout)
            return (all.0 && (own.onWire || leaf.isAdded), all.1 && own.inPlace)
        }
    }

    /// Replaces the buffer's bytes by the value in place. Returns whether the bytes are a value.
    func join(_ wire: UnsafeRawBufferPointer, _ strangers: Strangers, into buffer: inout WireBuffer) -> Bool {
        buffer.count = 0
        return withUnsafeMutablePointer(to: &buffer) { buffer in
            Rewriter.join(wire, as: root, of: self, strangers, into: buffer, depth: 0)
        }
    }
    /// Replaces the buffer's bytes by the value on the wire.
    func split(_ inPlace: UnsafeRawBufferPointer, into buffer: inout WireBuffer) -> Bool {
        buffer.count = 0
        return withUnsafeMutablePointer(to: &buffer) { buffer in
            var rewriter = Rewriter(inPlace, of: self, .split, into: buffer, depth: 0)
            return rewriter.split(root, isItem: true)
        }
    }

    /// Whether the bytes have the type's form. The type may still refuse a value, such as a set with two equal elements.
    @usableFromInline package func allows(_ bytes: UnsafeRawBufferPointer) -> Bool {
        var buffer = WireBuffer()
        return join(bytes, .refuse, into: &buffer)
    }
    /// The value without the added fields that the type does not have; `nil` if it has another case.
    package func trimmed(_ bytes: UnsafeRawBufferPointer) -> [UInt8]? {
        var inPlace = WireBuffer()
        return join(bytes, .drop, into: &inPlace) ? inPlace.withBytes(onWire) : nil
    }
    /// The value with its added fields in their places; `nil` if the bytes are none.
    package func inPlace(_ bytes: UnsafeRawBufferPointer) -> [UInt8]? { inPlace(bytes, strangers: .refuse) }
    package func inPlace(_ bytes: UnsafeRawBufferPointer, strangers: Strangers) -> [UInt8]? {
        var buffer = WireBuffer()
        return join(bytes, strangers, into: &buffer) ? buffer.withBytes { Array($0) } : nil
    }
    /// The reverse of ``inPlace(_:strangers:)``.
    package func onWire(_ inPlace: UnsafeRawBufferPointer) -> [UInt8]? {
        var wire = WireBuffer()
        return split(inPlace, into: &wire) ? wire.withBytes { Array($0) } : nil
    }
}
