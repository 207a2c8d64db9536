// The core's hashes and signatures: SHA-256 and Ed25519. Both types of the core are their bytes in memory, on a little-endian machine.
import TriremeByzantineCore
import TriremeEncryption

package final class ClusterKeys: SigningKeys, Sendable {
    private let publicKeys: [MemberPublicKey]
    /// `nil` for somebody who only checks signatures.
    private let own: MemberKey?

    package init(_ publicKeys: [MemberPublicKey], own: MemberKey?) { (self.publicKeys, self.own) = (publicKeys, own) }

    /// Covers the cluster's ID and its members' keys, and not their addresses. So a member can move.
    package func identity(of cluster: ClusterID) -> Hash {
        hash(.cluster, [cluster.high, cluster.low], bytes: publicKeys.flatMap(\.bytes)[...])
    }

    package func hash(_ words: [UInt64], _ bytes: ArraySlice<UInt8>) -> Hash {
        var hash = Hash.zero
        ([UInt64(words.count)] + words).withUnsafeBytes { words in
            bytes.withUnsafeBytes { Cryptography.sha256(words, $0, into: &hash) }
        }
        return hash
    }

    package func sign(_ message: Hash) -> Signature {
        guard let own else { preconditionFailure("only a member signs") }
        var (message, signature) = (message, Signature(.zero, .zero))
        own.sign(&message, into: &signature)
        return signature
    }

    package func verify(_ signature: Signature, of message: Hash, by member: Int) -> Bool {
        var (message, signature) = (message, signature)
        return publicKeys[member].verifies(&signature, of: &message)
    }
}
