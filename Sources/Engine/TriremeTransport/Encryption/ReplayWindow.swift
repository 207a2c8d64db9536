// Which counters of one sender were accepted, so that none is accepted twice. Its size is fixed.

package struct ReplayWindow {
    private static let words: UInt64 = 512
    /// A message may be overtaken by so many: more than a full socket holds at an MTU of 1,500. A later one is refused, and repaired.
    package static let reach: UInt64 = (words - 1) * 64

    /// A ring with one bit for each counter.
    private var bits: [UInt64] = [UInt64](repeating: 0, count: Int(Self.words))
    private let floor: UInt64
    /// Above all that were accepted.
    private var next: UInt64

    /// Counters below `floor` are never new.
    package init(from floor: UInt64) {
        self.floor = floor
        next = floor
    }

    package func isNew(_ counter: UInt64) -> Bool {
        guard counter < next else { return true }
        return counter >= floor && next - counter <= Self.reach
            && bits[Self.word(counter / 64)] & 1 << (counter % 64) == 0
    }

    /// Only for a new counter of an authenticated message.
    package mutating func accept(_ counter: UInt64) {
        if counter >= next {
            let (first, end) = (next / 64 + (next % 64 == 0 ? 0 : 1), counter / 64 + 1)
            for word in first..<min(end, first + Self.words) { bits[Self.word(word)] = 0 }
            next = counter == .max ? counter : counter + 1
        }
        bits[Self.word(counter / 64)] |= 1 << (counter % 64)
    }

    private static func word(_ number: UInt64) -> Int { Int(number % words) }
}
