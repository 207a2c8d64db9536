// Tells a member without a directory under which types its cluster was founded, since every signature and link covers those.
import TriremeByzantineCore
import TriremeCore

/// The token is the founding types' hash, masked with the hash of the shared types. So a program whose commands, events or state differ comes
/// to other terms, and nobody hears it. A false token does no more harm than that.
enum JoinToken {
    private static let digits: Int = 64

    static func text(foundingTypes: Hash, sharedTypes: Hash) -> String {
        zip(foundingTypes.words, sharedTypes.words).map { ($0 ^ $1).hex() }.joined()
    }

    static func foundingTypes(from text: String, sharedTypes: Hash) throws(TriremeError) -> Hash {
        let found: [Character] = text.filter { !$0.isWhitespace && $0 != "\u{FEFF}" }
        let values: [Int] = found.filter(\.isASCII).compactMap(\.hexDigitValue)
        guard found.count == digits, values.count == digits else {
            throw TriremeError(
                .invalidArgument,
                "joinToken is \"\(String(text.prefix(80)).printable)\", and \(digits) hexadecimal digits are needed: copy status.joinToken of a running member"
            )
        }
        func word(_ place: Int) -> UInt64 {
            values[16 * place..<16 * place + 16].reduce(0) { $0 << 4 | UInt64($1) } ^ sharedTypes.words[place]
        }
        return Hash(word(0), word(1), word(2), word(3))
    }
}
