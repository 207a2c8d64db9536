// A quorum system in the few bytes that a members entry has for it (docs/internals/disk-format.md#roles-and-quorums).

/// A ``QuorumPlan`` as a plain value. All zeros stand for the quorums that the cluster was founded with.
public struct QuorumCode: Equatable, Sendable {
    /// One word for each seat: a members entry stores it in the place of that lane's digest.
    public static let capacity: Int = 8 * Limits.members

    package var words = InlineArray<15, UInt64>(repeating: 0)

    public static var founding: QuorumCode { QuorumCode() }
    package init() {}

    /// - Throws: where the plan needs more than ``capacity`` bytes.
    public init(_ plan: QuorumPlan) throws(QuorumError) {
        var encoder = Encoder()
        encoder.put(plan)
        guard encoder.bytes.count <= Self.capacity else {
            throw QuorumError(
                "quorums: these rules take \(encoder.bytes.count) bytes, and a running cluster can change to rules of \(Self.capacity) "
                    + "at most: say them with fewer parts, or found a new cluster with them")
        }
        for (place, byte) in encoder.bytes.enumerated() { self[place] = byte }
    }

    /// `nil` for ``founding``, and for bytes that are no plan.
    public var plan: QuorumPlan? {
        var decoder = Decoder(code: self)
        return decoder.takePlan()
    }

    package subscript(place: Int) -> UInt8 {
        get { UInt8(truncatingIfNeeded: words[place / 8] >> (8 * (place % 8))) }
        set { words[place / 8] ^= UInt64(self[place] ^ newValue) << (8 * (place % 8)) }
    }

    /// Bytes up to the last one that is not zero.
    package var count: Int { (0..<Self.capacity).last { self[$0] != 0 }.map { $0 + 1 } ?? 0 }

    public static func == (a: Self, b: Self) -> Bool { a.words.indices.allSatisfy { a.words[$0] == b.words[$0] } }
}

/// What follows each tag is a list of numbers, with seven bits in a byte.
private enum Tag: Int {
    case absent = 0
    case sizes = 1
    case rules = 2
    case atLeast = 3
    case weight = 4
    case nested = 5
}

private struct Encoder {
    private(set) var bytes: [UInt8] = []

    mutating func put(_ plan: QuorumPlan) {
        switch plan {
        case .sizes(let phase1, let classic, let fast): put(.sizes, [phase1, classic, fast])
        case .rules(let phase1, let classic, let fast):
            put(.rules, [])
            for rule in [phase1, classic, fast] { put(rule: rule) }
        }
    }

    private mutating func put(rule: QuorumRule?) {
        guard let rule else { return put(.absent, []) }
        switch rule {
        case .atLeast(let least, let members): put(.atLeast, [least, Int(members.bits)])
        case .weight(let least, let weights): put(.weight, [least, weights.count] + weights)
        case .some(let least, let rules):
            put(.nested, [least, rules.count])
            for rule in rules { put(rule: rule) }
        }
    }

    private mutating func put(_ tag: Tag, _ numbers: [Int]) {
        for number in [tag.rawValue] + numbers {
            var rest = UInt32(clamping: number)
            while rest >= 0x80 {
                bytes.append(UInt8(truncatingIfNeeded: rest) | 0x80)
                rest >>= 7
            }
            bytes.append(UInt8(rest))
        }
    }
}

private struct Decoder {
    let code: QuorumCode
    var place: Int = 0
    var hasFailed: Bool = false

    mutating func takePlan() -> QuorumPlan? {
        var plan: QuorumPlan?
        switch Tag(rawValue: take()) {
        case .sizes?: plan = .sizes(phase1: take(), classic: take(), fast: take())
        case .rules?:
            let (phase1, classic, fast) = (takeRule(), takeRule(), takeRule())
            plan = classic.map { .rules(phase1: phase1, classic: $0, fast: fast) }
        default: break
        }
        return hasFailed ? nil : plan
    }

    private mutating func takeRule() -> QuorumRule? {
        switch Tag(rawValue: take()) {
        case .absent?: return nil
        case .atLeast?: return .atLeast(take(), of: MemberSet(bits: UInt16(clamping: take())))
        case .weight?: return .weight(take(), of: (0..<takeCount()).map { _ in take() })
        case .nested?: return QuorumRule.some(take(), of: (0..<takeCount()).compactMap { _ in takeRule() })
        default:
            hasFailed = true
            return nil
        }
    }

    /// Each element takes a byte at least.
    private mutating func takeCount() -> Int {
        let count = take()
        if count > QuorumCode.capacity - place { hasFailed = true }
        return hasFailed ? 0 : count
    }

    private mutating func take() -> Int {
        var number = 0
        for shift in stride(from: 0, through: 28, by: 7) where place < QuorumCode.capacity {
            let byte = code[place]
            place += 1
            number |= Int(byte & 0x7F) << shift
            if byte < 0x80 { return number }
        }
        hasFailed = true
        return 0
    }
}
