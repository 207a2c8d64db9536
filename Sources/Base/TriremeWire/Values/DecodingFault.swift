// Why bytes do not decode. The data path asks for none of this.

/// Collects the reason and the place while the decoder returns from a failure.
struct DecodingFault {
    enum Reason {
        case truncated, notUTF8, notOneCharacter, duplicateKey, unequalKey, refused, tooDeep
        case trailing(Int)
        case notZeroOrOne(UInt8)
        case notZero(UInt8)
        case unknownCase(UInt32)
        case count(Int)
    }

    var reason = Reason.truncated
    var leftBytes = 0
    /// The parts of the path, innermost first.
    var path: [String] = []

    var isTooDeep: Bool { if case .tooDeep = reason { true } else { false } }

    func place(in root: String) -> String {
        root + path.suffix(24).reversed().joined() + (path.count > 24 ? "…" : "")
    }

    var explanation: String {
        switch reason {
        case .truncated: "the bytes end before the value does"
        case .trailing(let count): "\(count) more \(count == 1 ? "byte follows" : "bytes follow") the value"
        case .notZeroOrOne(let byte): "the byte is \(byte), and must be 0 or 1"
        case .notZero(let byte): "the byte is \(byte), and must be 0"
        case .unknownCase(let code): "no case has the hash 0x\(String(code, radix: 16))"
        case .count(let count): "the count is \(count), and too few bytes follow for that"
        case .notUTF8: "the text is not UTF-8"
        case .notOneCharacter: "the text is not exactly one character"
        case .duplicateKey: "two keys are equal"
        case .unequalKey: "a key is not equal to itself, as with NaN"
        case .refused: "the type refuses this value"
        case .tooDeep: "the value nests more than \(Nesting.limit) levels deep"
        }
    }
}
