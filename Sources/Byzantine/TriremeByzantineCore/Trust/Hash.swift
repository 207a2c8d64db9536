// Hashes and signatures as plain values. The core computes neither: its host does, through ``SigningKeys``.

/// The 32 bytes of a SHA-256.
package struct Hash: Hashable, Sendable, BitwiseCopyable {
    package static let zero: Hash = Hash(0, 0, 0, 0)

    private var a: UInt64
    private var b: UInt64
    private var c: UInt64
    private var d: UInt64

    package init(_ a: UInt64, _ b: UInt64, _ c: UInt64, _ d: UInt64) { (self.a, self.b, self.c, self.d) = (a, b, c, d) }

    package var words: [UInt64] { [a, b, c, d] }
}

/// The 64 bytes of an Ed25519 signature.
package struct Signature: Equatable, Sendable, BitwiseCopyable {
    private var first: Hash
    private var second: Hash

    package init(_ first: Hash, _ second: Hash) { (self.first, self.second) = (first, second) }
}

/// One member's private key, and the public keys of all. Every call is deterministic.
package protocol SigningKeys: AnyObject {
    /// Hashes the number of words, the words, and then the bytes.
    func hash(_ words: [UInt64], _ bytes: ArraySlice<UInt8>) -> Hash
    func sign(_ message: Hash) -> Signature
    func verify(_ signature: Signature, of message: Hash, by member: Int) -> Bool
}

/// The first word of everything that is hashed, so that no hash of one kind passes for one of another. Stored data has these: only add cases.
package enum HashPurpose: UInt64 {
    case claim = 1
    case batch, block, lock, piece, checkpoint, cluster, types
}

extension SigningKeys {
    package func hash(_ purpose: HashPurpose, _ words: [UInt64], bytes: ArraySlice<UInt8> = []) -> Hash {
        hash([purpose.rawValue] + words, bytes)
    }
}
