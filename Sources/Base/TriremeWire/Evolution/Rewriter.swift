// One pass over a value's bytes, from one of its two forms to the other (``Grammar``). The bytes may be anything.

/// A function that returns false has found no value, and leaves the output undefined.
struct Rewriter {
    enum Direction: Equatable {
        case split
        case join(Grammar.Strangers)
    }
    /// An added field that is set. The bytes before it on the wire, its name and its depth tell it from every other one.
    private struct Entry {
        var offset: UInt32
        var key: UInt32
        var bytes: Range<Int>

        var rank: UInt64 { UInt64(offset) << 32 | UInt64(key) }
    }
    private static var entryHeaderBytes: Int { 12 }

    private let grammar: Grammar
    private let direction: Direction
    private let input: UnsafeRawBufferPointer
    private let output: UnsafeMutablePointer<WireBuffer>
    private let outputStart: Int
    private let firstDepth: Int
    private var depth: Int
    private(set) var offset: Int = 0
    /// By rising rank when joining. Their bytes are in the input then, and in `values` when splitting.
    private var entries: [Entry] = []
    private var nextEntry: Int = 0
    private var usedEntries: Int = 0
    private var values: [UInt8] = []

    init(
        _ input: UnsafeRawBufferPointer, of grammar: Grammar, _ direction: Direction,
        into output: UnsafeMutablePointer<WireBuffer>, depth: Int
    ) {
        (self.input, self.grammar, self.direction, self.output) = (input, grammar, direction, output)
        (outputStart, firstDepth, self.depth) = (output.pointee.count, depth, depth)
    }

    // MARK: Whole values

    /// The first pass finds where the trailer begins. Only a value that has one needs a second pass.
    static func join(
        _ wire: UnsafeRawBufferPointer, as record: Int, of grammar: Grammar, _ strangers: Grammar.Strangers,
        into output: UnsafeMutablePointer<WireBuffer>, depth: Int
    ) -> Bool {
        var first = Rewriter(wire, of: grammar, .join(strangers), into: output, depth: depth)
        var second = first
        guard depth == 0 ? first.rewrite(item: record) : first.rewrite(record) else { return false }
        guard first.offset < wire.count else { return true }
        output.pointee.count = first.outputStart
        guard second.readTrailer(from: first.offset), depth == 0 ? second.rewrite(item: record) : second.rewrite(record)
        else { return false }
        return strangers == .drop || second.usedEntries == second.entries.count
    }

    private mutating func readTrailer(from start: Int) -> Bool {
        var next = start
        while next < input.count {
            guard input.count - next >= Self.entryHeaderBytes else { return false }
            let (offset, key, length) = input.loadUnaligned(fromByteOffset: next, as: (UInt32, UInt32, UInt32).self)
            next += Self.entryHeaderBytes
            guard Int(length) <= input.count - next, Int(offset) <= start else { return false }
            let entry = Entry(offset: offset, key: key, bytes: next..<next + Int(length))
            guard entries.last.map({ $0.rank < entry.rank }) != false else { return false }
            entries.append(entry)
            next = entry.bytes.upperBound
        }
        return true
    }

    mutating func split(_ record: Int, isItem: Bool) -> Bool {
        guard isItem ? rewrite(item: record) : rewrite(record) else { return false }
        entries.sort { $0.rank < $1.rank }
        for entry in entries {
            output.pointee.append(entry.offset)
            output.pointee.append(entry.key)
            output.pointee.append(UInt32(truncatingIfNeeded: entry.bytes.count))
            values[entry.bytes].withUnsafeBytes { output.pointee.append($0.baseAddress, count: $0.count) }
        }
        return entries.isEmpty || output.pointee.count <= UInt32.max
    }

    // MARK: Parts

    /// A whole value, an element or a key takes at least one byte in either form.
    mutating func rewrite(item record: Int) -> Bool {
        let (onWire, inPlace) = grammar.records[record].isEmpty
        if direction == .split ? inPlace : onWire { guard take(1)?[0] == 0 else { return false } }
        if direction == .split ? onWire : inPlace { output.pointee.append(UInt8(0)) }
        return rewrite(record)
    }

    private mutating func rewrite(_ record: Int) -> Bool {
        for step in grammar.records[record].steps {
            switch step {
            case .copy(let count): guard copy(count) != nil else { return false }
            case .flag: guard copyFlag() != nil else { return false }
            case .text:
                guard let bytes = copyWord().flatMap({ copy(Int($0)) }),
                    (try? UTF8Span(validating: bytes.assumingMemoryBound(to: UInt8.self).span)) != nil
                else { return false }
            default: guard rewrite(nested: step) else { return false }
            }
        }
        return true
    }

    /// The decoder has the exact limit of depth, which is never above this one.
    private mutating func rewrite(nested step: Grammar.Step) -> Bool {
        guard depth <= Nesting.limit + 1 else { return false }
        depth += 1
        defer { depth -= 1 }
        switch step {
        case .cases(let cases):
            guard let code = copyWord(), let match = cases.first(where: { $0.code == code }) else { return false }
            return rewrite(match.record)
        case .optional(let record): return copyFlag().map { !$0 || rewrite(record) } ?? false
        case .list(let element, let value):
            guard let count = copyWord() else { return false }
            if value == nil, grammar.records[element].steps.count == 1,
                case .copy(let bytes) = grammar.records[element].steps[0]
            {
                return copy(Int(count) * bytes) != nil
            }
            return (0..<count).allSatisfy { _ in rewrite(item: element) && value.map { rewrite($0) } != false }
        case .repeated(let record, let count): return (0..<count).allSatisfy { _ in rewrite(record) }
        case .added(let name, let record):
            let key = name &+ UInt32(depth - firstDepth - 1)
            guard case .join(let strangers) = direction else { return moveToTrailer(record, key: key) }
            return takeFromTrailer(record, key: key, strangers)
        case .copy, .flag, .text: return false
        }
    }

    private mutating func moveToTrailer(_ record: Int, key: UInt32) -> Bool {
        guard let flag = take(1) else { return false }
        guard flag[0] != 0 else { return true }
        let (end, start) = (output.pointee.count, values.count)
        var inner = Rewriter(.init(rebasing: input[offset...]), of: grammar, .split, into: output, depth: depth)
        guard inner.split(record, isItem: false) else { return false }
        offset += inner.offset
        values += UnsafeRawBufferPointer(rebasing: output.pointee.bytes[end...])
        output.pointee.count = end
        entries.append(
            Entry(offset: UInt32(truncatingIfNeeded: end - outputStart), key: key, bytes: start..<values.count))
        return true
    }

    private mutating func takeFromTrailer(_ record: Int, key: UInt32, _ strangers: Grammar.Strangers) -> Bool {
        while nextEntry < entries.count, entries[nextEntry].offset < offset { nextEntry += 1 }
        let entry = entries[nextEntry...].prefix { [offset] in $0.offset == offset }.first { $0.key == key }
        output.pointee.append(UInt8(entry == nil ? 0 : 1))
        guard let entry else { return true }
        usedEntries += 1
        return Self.join(
            .init(rebasing: input[entry.bytes]), as: record, of: grammar, strangers, into: output, depth: depth)
    }

    // MARK: Bytes

    private mutating func take(_ count: Int) -> UnsafeRawBufferPointer? {
        guard count <= input.count - offset else { return nil }
        defer { offset += count }
        return UnsafeRawBufferPointer(rebasing: input[offset..<offset + count])
    }
    private mutating func copy(_ count: Int) -> UnsafeRawBufferPointer? {
        guard let bytes = take(count) else { return nil }
        output.pointee.append(bytes.baseAddress, count: count)
        return bytes
    }
    private mutating func copyWord() -> UInt32? { copy(4)?.loadUnaligned(as: UInt32.self) }
    private mutating func copyFlag() -> Bool? { copy(1).flatMap { $0[0] <= 1 ? $0[0] == 1 : nil } }
}
