// Patterns of KEYS and SCAN: `*`, `?`, `[a-c]`, `[^a]`, and a backslash before what is meant as it stands.

/// A view of a pattern. The time of a match grows with the pattern's length times the text's, whatever the pattern.
struct KeyValuePattern {
    private let pattern: UnsafeRawBufferPointer
    init(_ pattern: UnsafeRawBufferPointer) { self.pattern = pattern }

    func matches(_ text: UnsafeRawBufferPointer) -> Bool {
        var (at, place) = (0, 0)
        /// Behind the last `*`, and how much of the text that one has taken.
        var (star, taken) = (-1, 0)
        while place < text.count {
            if at < pattern.count, pattern[at] == UInt8(ascii: "*") {
                at += 1
                (star, taken) = (at, place)
            } else if let next = match(text[place], at) {
                at = next
                place += 1
            } else if star >= 0 {
                // It takes one byte more.
                taken += 1
                (at, place) = (star, taken)
            } else {
                return false
            }
        }
        while at < pattern.count, pattern[at] == UInt8(ascii: "*") { at += 1 }
        return at == pattern.count
    }

    /// Where the pattern goes on if what stands there takes this byte.
    private func match(_ byte: UInt8, _ start: Int) -> Int? {
        guard start < pattern.count else { return nil }
        switch pattern[start] {
        case UInt8(ascii: "?"): return start + 1
        case UInt8(ascii: "["): return matchSet(byte, start + 1)
        case UInt8(ascii: "\\") where start + 1 < pattern.count: return pattern[start + 1] == byte ? start + 2 : nil
        default: return pattern[start] == byte ? start + 1 : nil
        }
    }
    /// A set that does not end ends with the pattern.
    private func matchSet(_ byte: UInt8, _ start: Int) -> Int? {
        var at = start
        let isInverted = at < pattern.count && pattern[at] == UInt8(ascii: "^")
        if isInverted { at += 1 }
        var isFound = false
        while at < pattern.count, pattern[at] != UInt8(ascii: "]") {
            if pattern[at] == UInt8(ascii: "\\"), at + 1 < pattern.count {
                isFound = isFound || pattern[at + 1] == byte
                at += 2
            } else if at + 2 < pattern.count, pattern[at + 1] == UInt8(ascii: "-") {
                let (one, other) = (pattern[at], pattern[at + 2])
                isFound = isFound || (min(one, other)...max(one, other)).contains(byte)
                at += 3
            } else {
                isFound = isFound || pattern[at] == byte
                at += 1
            }
        }
        return isFound != isInverted ? min(at + 1, pattern.count) : nil
    }
}
