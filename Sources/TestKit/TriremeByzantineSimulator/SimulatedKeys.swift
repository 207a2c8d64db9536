// Stands for SHA-256 and Ed25519 at a thousandth of their cost. No simulated liar tries to break it: each signs only with its own keys.
import TriremeByzantineCore

package final class SimulatedKeys: SigningKeys {
    private let member: Int

    package init(of member: Int) { self.member = member }

    static func mix(_ value: UInt64) -> UInt64 {
        let word = (value ^ value >> 32) &* 0x9E37_79B9_7F4A_7C15
        return (word ^ word >> 29) &* 0xBF58_476D_1CE4_E5B9
    }

    package func hash(_ words: [UInt64], _ bytes: ArraySlice<UInt8>) -> Hash {
        var (low, high) = (UInt64(words.count), UInt64(bytes.count))
        for word in words { (low, high) = (Self.mix(low ^ word) &+ 1, high &* 0x100_0000_01B3 &+ low) }
        for byte in bytes { (low, high) = (Self.mix(low ^ UInt64(byte)) &+ 1, high &* 0x100_0000_01B3 &+ low) }
        return Hash(low, high, 0, 0)
    }

    package func sign(_ message: Hash) -> Signature { Self.signature(message, member) }
    package func verify(_ signature: Signature, of message: Hash, by member: Int) -> Bool {
        signature == Self.signature(message, member)
    }
    private static func signature(_ message: Hash, _ member: Int) -> Signature {
        Signature(message, Hash(UInt64(member), 1, 0, 0))
    }
}
