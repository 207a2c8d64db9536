// Normalization Form C (Unicode Standard Annex 15), with the tables of Unicode 17.0. The runtime's changes with each toolchain.

struct NormalForm: Sendable {
    private typealias Mark = (scalar: UInt32, rank: UInt8)
    private enum Hangul {
        static let syllables: Range<UInt32> = 0xAC00..<0xD7A4
        static let leads: Range<UInt32> = 0x1100..<0x1113
        static let vowels: Range<UInt32> = 0x1161..<0x1176
        static let tails: Range<UInt32> = 0x11A8..<0x11C3
    }

    /// These are no marks themselves, and decompose into nothing else.
    private static let hiddenMarks: [UInt32] = [0xF73, 0xF75, 0xF81]

    static let frozen: NormalForm = NormalForm()

    /// By scalar: its combining class, and whether normalizing may replace it or join it to one before it.
    private var facts: [(rank: UInt8, mayChange: Bool)] = Array(repeating: (0, false), count: 0x30000)
    private var parts: [UInt32: [UInt32]] = [:]
    private var composites: [SIMD2<UInt32>: UInt32] = [:]

    private init() {
        func rows(_ table: StaticString) -> [[UInt32]] {
            table.withUTF8Buffer { bytes in
                bytes.split { $0 <= 32 }.map {
                    $0.split(separator: UInt8(ascii: ",")).compactMap {
                        UInt32(String(decoding: $0, as: UTF8.self), radix: 16)
                    }
                }
            }
        }
        for row in rows(UnicodeTables.classes) {
            for scalar in row[0]...row[1] { facts[Int(scalar)].rank = UInt8(row[2]) }
        }
        for scalar in [Hangul.vowels, Hangul.tails].joined() { facts[Int(scalar)].mayChange = true }
        let composed = rows(UnicodeTables.composed)
        for row in composed {
            (parts[row[0]], composites[SIMD2(row[1], row[2])], facts[Int(row[2])].mayChange) = (
                Array(row[1...]), row[0], true
            )
        }
        for row in composed where facts[Int(row[1])].mayChange { facts[Int(row[0])].mayChange = true }
        for row in rows(UnicodeTables.excluded) {
            (parts[row[0]], facts[Int(row[0])].mayChange) = (Array(row[1...]), true)
        }
    }

    private subscript(scalar: UInt32) -> (rank: UInt8, mayChange: Bool) {
        scalar < facts.count ? facts[Int(scalar)] : (0, false)
    }

    /// Returns `nil` for a text that is normal.
    ///
    /// - Parameter asSwift63: whether the marks of U+0F73, U+0F75 and U+0F81 stay behind those before them. The hashes of keys have that flaw for good.
    func respell(_ text: String, asSwift63: Bool) -> String? {
        var lastRank: UInt8 = 0
        let isNormal = text.unicodeScalars.allSatisfy { scalar in
            let (rank, mayChange) = self[scalar.value]
            return (exchange(&lastRank, with: rank) <= rank || rank == 0) && !mayChange
        }
        guard !isNormal else { return nil }
        var normal = ""
        normal.unicodeScalars.append(
            contentsOf: compose(decompose(text, asSwift63: asSwift63)).lazy.compactMap(Unicode.Scalar.init))
        return normal.utf8.elementsEqual(text.utf8) ? nil : normal
    }

    func longestRunOfMarks(in text: String) -> Int {
        var (run, longest) = (0, 0)
        for scalar in text.unicodeScalars {
            run = self[scalar.value].rank > 0 || Self.hiddenMarks.contains(scalar.value) ? run + 1 : 0
            longest = max(longest, run)
        }
        return longest
    }

    /// Hangul syllables stay whole, since they would compose again.
    private func decompose(_ text: String, asSwift63: Bool) -> [Mark] {
        var (all, marksFrom) = ([Mark](), 0)
        func sortMarks() {
            if all.count - marksFrom > 1 {
                let sorted = all[marksFrom...].enumerated().sorted {
                    ($0.element.rank, $0.offset) < ($1.element.rank, $1.offset)
                }
                all.replaceSubrange(marksFrom..., with: sorted.lazy.map(\.element))
            }
            marksFrom = all.count
        }
        func add(_ scalar: UInt32) {
            if scalar >= 0xC0, let inner = parts[scalar] { return inner.forEach(add) }
            let rank = self[scalar].rank
            if rank == 0 { sortMarks() }
            all.append((scalar, rank))
            if rank == 0 { marksFrom = all.count }
        }
        for scalar in text.unicodeScalars {
            if asSwift63, Self.hiddenMarks.contains(scalar.value) { sortMarks() }
            add(scalar.value)
        }
        sortMarks()
        return all
    }

    private func compose(_ marks: [Mark]) -> [UInt32] {
        var (all, starter, lastRank) = ([UInt32](), Int?.none, UInt8(0))
        for (scalar, rank) in marks {
            if let starter, starter == all.count - 1 || lastRank < rank, self[scalar].mayChange,
                let joined = composite(all[starter], scalar)
            {
                all[starter] = joined
                continue
            }
            (starter, lastRank) = (rank == 0 ? all.count : starter, rank)
            all.append(scalar)
        }
        return all
    }

    private func composite(_ first: UInt32, _ second: UInt32) -> UInt32? {
        let (start, endings) = (Hangul.syllables.lowerBound, UInt32(Hangul.tails.count + 1))
        if Hangul.leads.contains(first), Hangul.vowels.contains(second) {
            return start
                + ((first - Hangul.leads.lowerBound) * UInt32(Hangul.vowels.count) + second - Hangul.vowels.lowerBound)
                * endings
        }
        if Hangul.syllables.contains(first), (first - start) % endings == 0, Hangul.tails.contains(second) {
            return first + 1 + second - Hangul.tails.lowerBound
        }
        return composites[SIMD2(first, second)]
    }
}
