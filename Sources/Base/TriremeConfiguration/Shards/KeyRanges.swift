// A set of ranges of keys. It stands in logs and snapshots, so its stored properties never change.

/// Some of the 16,384 ranges.
public struct KeyRanges: Sendable, Hashable, CustomStringConvertible {
    private struct Span: Hashable { var first: UInt16, last: UInt16 }
    /// Rising, and with gaps between them.
    private var stored: [Span] = []

    /// Numbers outside 0 to 16,383 are left out.
    @inlinable public init(_ ranges: some Sequence<Int>) { self.init(spans: ranges.map { $0...$0 }) }

    /// The spans may overlap, and be in any order.
    public init(spans: [ClosedRange<Int>]) {
        for span in spans.sorted(by: { $0.lowerBound < $1.lowerBound }) where span.overlaps(0..<KeyRange.count) {
            let (first, last) = (UInt16(max(0, span.lowerBound)), UInt16(min(KeyRange.count - 1, span.upperBound)))
            if let end = stored.last?.last, first <= end + 1 {
                stored[stored.count - 1].last = max(end, last)
            } else {
                stored.append(Span(first: first, last: last))
            }
        }
    }

    /// - Throws: `invalidArgument` for a number that is not a range's.
    package init(checking ranges: some Sequence<Int>) throws(TriremeError) {
        var all: [Int] = []
        for range in ranges {
            guard (0..<KeyRange.count).contains(range) else {
                throw TriremeError(
                    .invalidArgument, "there is no range \(range); ranges go from 0 to \(KeyRange.count - 1)")
            }
            all.append(range)
        }
        self.init(all)
    }

    /// Reads ``description``.
    package init(words: some StringProtocol) throws(TriremeError) {
        var spans: [ClosedRange<Int>] = []
        for word in words == "none" ? [] : words.split(separator: ",", omittingEmptySubsequences: false) {
            let ends = word.split(separator: "-", omittingEmptySubsequences: false).map { end in
                Int(String(end.drop(while: \.isWhitespace).reversed().drop(while: \.isWhitespace).reversed()))
            }
            guard ends.count <= 2, let first = ends[0], let last = ends[ends.count - 1], first <= last,
                last < KeyRange.count
            else {
                throw TriremeError(
                    .invalidArgument,
                    "\"\(String(word.prefix(40)).printable)\" names no ranges: give numbers from 0 to \(KeyRange.count - 1), or rising pairs of them, such as 0-99,200"
                )
            }
            spans.append(first...last)
        }
        self.init(spans: spans)
    }

    /// Whether the key falls into one of the ranges.
    public func contains(_ key: ShardKey) -> Bool { contains(range: key.range) }

    /// Whether the range is one of them.
    public func contains(range: Int) -> Bool {
        let place = stored.count(before: { Int($0.last) >= range })
        return place < stored.count && Int(stored[place].first) <= range
    }

    package func overlaps(_ other: KeyRanges) -> Bool { !intersection(other).isEmpty }
    package func union(_ other: KeyRanges) -> KeyRanges { KeyRanges(spans: spans + other.spans) }
    package func intersection(_ other: KeyRanges) -> KeyRanges { complement.union(other.complement).complement }
    package func subtracting(_ other: KeyRanges) -> KeyRanges { complement.union(other).complement }
    private var complement: KeyRanges {
        let gaps = zip([-1] + spans.map(\.upperBound), spans.map(\.lowerBound) + [KeyRange.count])
        return KeyRanges(spans: gaps.filter { $0 + 1 < $1 }.map { $0 + 1...$1 - 1 })
    }

    /// The ranges as pairs of a first and a last one, in rising order.
    public var spans: [ClosedRange<Int>] { stored.map { Int($0.first)...Int($0.last) } }
    /// The numbers of the ranges, in rising order.
    public var all: [Int] { Array(spans.joined()) }
    /// How many ranges there are.
    public var count: Int { spans.reduce(0) { $0 + $1.count } }
    /// Whether there is none.
    public var isEmpty: Bool { stored.isEmpty }

    /// Such as "0-99,200", or "none".
    public var description: String {
        isEmpty
            ? "none"
            : stored.map { $0.first == $0.last ? "\($0.first)" : "\($0.first)-\($0.last)" }.joined(separator: ",")
    }
    /// The same, cut short for a message.
    package var brief: String {
        stored.count <= 8
            ? description : "\(KeyRanges(spans.prefix(6).joined())) and \(spans.dropFirst(6).joined().count) more"
    }

    /// False for decoded bytes that no initializer makes. Ask this before anything else.
    package var isWellFormed: Bool {
        stored.allSatisfy { $0.first <= $0.last && $0.last < KeyRange.count }
            && zip(stored, stored.dropFirst()).allSatisfy { $0.last < $1.first }
    }
}

extension Array {
    /// A binary search, where `isAtOrAfter` holds for all elements from some place on.
    func count(before isAtOrAfter: (Element) -> Bool) -> Int {
        var (low, high) = (0, count)
        while low < high {
            let middle = (low + high) / 2
            if isAtOrAfter(self[middle]) { high = middle } else { low = middle + 1 }
        }
        return low
    }
}
