// Rewrites a value that another release stored into the bytes that this release would have stored. `ValueDecoder` then checks them.

struct Migration: ~Copyable {
    enum Fault: Error { case malformed, truncated, tooDeep, unknownField, unknownCase, noZero }

    private let matches: [SchemaMatch]
    private var input = UnsafeRawBufferPointer(start: nil, count: 0)
    private var offset = 0
    private var levelsLeft = 0
    /// Where the fields of the open structs are in the output, in this release's order.
    private var ranges: [Range<Int>] = []
    private(set) var output = WireBuffer()
    /// The parts of the path to a fault, innermost first.
    private(set) var path: [String] = []

    init(matches: [SchemaMatch]) { self.matches = matches }

    /// Replaces the output by the value with which the input begins. Returns that one's bytes in the input.
    mutating func run(_ input: UnsafeRawBufferPointer, match: Int, isItem: Bool, levels: Int) throws(Fault) -> Int {
        (self.input, offset, levelsLeft, output.count) = (input, 0, levels, 0)
        ranges.removeAll(keepingCapacity: true)
        path.removeAll(keepingCapacity: true)
        try isItem ? rewriteItem(match) : rewrite(match)
        return offset
    }

    /// Rewrites a whole value, an element or a key, which all take at least one byte.
    private mutating func rewriteItem(_ match: Int) throws(Fault) {
        if matches[match].stored.leastBytes == 0 { guard try take(1).allSatisfy({ $0 == 0 }) else { throw .malformed } }
        if matches[match].current.leastBytes == 0 { output.append(UInt8(0)) }
        try rewrite(match)
    }

    private mutating func rewrite(_ match: Int) throws(Fault) {
        switch matches[match].stored.kind {
        case .unsigned, .signed, .float, .duration, .bool: try copy(matches[match].stored.leastBytes)
        case .string, .character: try copy(Int(try copyWord()))
        case .structure: try rewriteFields(match)
        default: try rewriteNested(match)
        }
    }

    private mutating func rewriteNested(_ match: Int) throws(Fault) {
        guard levelsLeft > 0 else { throw .tooDeep }
        levelsLeft -= 1
        defer { levelsLeft += 1 }
        switch matches[match].stored.kind {
        case .enumeration:
            guard let part = matches[match].cases[try copyWord()] else { throw .malformed }
            guard matches[match].parts[part].current != nil else { throw fail(.unknownCase, match, part) }
            try rewrite(part: part, of: match)
        case .optional:
            if try copy(1)[0] != 0 { try rewrite(part: 0, of: match) }
        case .inlineArray:
            for _ in 0..<matches[match].count { try rewrite(part: 0, of: match) }
        default:
            let hasValues = matches[match].stored.kind == .dictionary
            for _ in 0..<(try copyWord()) {
                try rewrite(part: 0, of: match, isItem: true)
                if hasValues { try rewrite(part: 1, of: match) }
            }
        }
    }

    private mutating func rewrite(part: Int, of match: Int, isItem: Bool = false) throws(Fault) {
        let inner = matches[match].parts[part].current!.match
        do { try isItem ? rewriteItem(inner) : rewrite(inner) } catch { throw fail(error, match, part) }
    }

    private mutating func rewriteFields(_ match: Int) throws(Fault) {
        let start = output.count
        let first = ranges.count
        ranges.append(contentsOf: repeatElement(0..<0, count: matches[match].fields.count))
        for part in 0..<matches[match].parts.count {
            guard let member = matches[match].parts[part].current?.member else {
                try skipZero(part: part, of: match)
                continue
            }
            let fieldStart = output.count
            try rewrite(part: part, of: match)
            ranges[first + member] = fieldStart..<output.count
        }
        try arrangeFields(of: match, from: start, firstRange: first)
    }

    private mutating func skipZero(part: Int, of match: Int) throws(Fault) {
        if let dropped = matches[match].parts[part].dropped {
            let end = output.count
            try rewrite(dropped)
            output.count = end
            return
        }
        let stored = matches[match].parts[part].stored
        guard stored.hasZero, try take(stored.leastBytes).allSatisfy({ $0 == 0 }) else {
            throw fail(.unknownField, match, part)
        }
    }

    /// Adds the fields that the snapshot lacks, and puts all into this release's order.
    private mutating func arrangeFields(of match: Int, from start: Int, firstRange: Int) throws(Fault) {
        var isInOrder = true
        var next = start
        for member in 0..<matches[match].fields.count {
            if !matches[match].fields[member].isStored {
                let facts = matches[match].fields[member].facts
                guard facts.hasZero else {
                    path.append(matches[match].fields[member].path)
                    throw .noZero
                }
                ranges[firstRange + member] = output.count..<output.count + facts.leastBytes
                output.extend(by: facts.leastBytes).initializeMemory(
                    as: UInt8.self, repeating: 0, count: facts.leastBytes)
            }
            isInOrder = isInOrder && ranges[firstRange + member].lowerBound == next
            next = ranges[firstRange + member].upperBound
        }
        if !isInOrder { output.arrange(ranges[firstRange...], from: start) }
        ranges.removeLast(ranges.count - firstRange)
    }

    private mutating func take(_ count: Int) throws(Fault) -> UnsafeRawBufferPointer {
        guard count <= input.count - offset else { throw .truncated }
        defer { offset += count }
        return UnsafeRawBufferPointer(rebasing: input[offset..<offset + count])
    }

    @discardableResult
    private mutating func copy(_ count: Int) throws(Fault) -> UnsafeRawBufferPointer {
        let bytes = try take(count)
        output.append(bytes.baseAddress, count: count)
        return bytes
    }

    private mutating func copyWord() throws(Fault) -> UInt32 { try copy(4).loadUnaligned(as: UInt32.self) }

    private mutating func fail(_ fault: Fault, _ match: Int, _ part: Int) -> Fault {
        path.append(matches[match].parts[part].path)
        return fault
    }
}

extension Migration.Fault {
    func sentence(at place: String) -> String {
        switch self {
        case .malformed, .truncated, .tooDeep:
            "the snapshot does not fit its own schema at \(place); restore from another copy"
        case .unknownField:
            "the snapshot has a value in \(place), a field that this release lacks; run a release that has the field, "
                + "or, in a restored backup, lose that value: declare the field as .retired, and set Configuration.acceptsLossyRestore"
        case .unknownCase: "the snapshot has \(place), a case that this release lacks; run a release that has the case"
        case .noZero: "the snapshot lacks \(place), whose type has no zero value; make the new field optional"
        }
    }
}
