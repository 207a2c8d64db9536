// The key of a member that the others need not trust, and the file that `trireme keygen --member` writes.
import CTriremeCrypto
import TriremeConfiguration

/// An Ed25519 key, which checks the member's signatures, and then an X25519 key, with which each other member agrees on a secret.
package struct MemberPublicKey: Hashable, Sendable, CustomStringConvertible {
    package let bytes: [UInt8]

    fileprivate init(bytes: [UInt8]) { self.bytes = bytes }
    /// From 128 hexadecimal digits. Blanks do not count, since a mail may have wrapped the line.
    package init?(_ text: String) {
        guard let bytes = Hexadecimal.bytes(text.filter { !$0.isWhitespace }), bytes.count == 64 else { return nil }
        self.bytes = bytes
    }

    package var description: String { Hexadecimal.text(bytes) }

    /// - Parameters:
    ///   - signature: 64 bytes.
    ///   - hash: 32 bytes.
    package func verifies(_ signature: UnsafeRawPointer, of hash: UnsafeRawPointer) -> Bool {
        trm_ed25519_verify(bytes, hash, signature)
    }
}

/// Printing it shows no secret.
package struct MemberKey: Sendable, CustomStringConvertible {
    private static let heading: String = "trireme-member-key/1"

    package let publicKey: MemberPublicKey
    private let seed: [UInt8]
    private let signing: [UInt8]
    private let agreeing: [UInt8]

    package init(seed: [UInt8] = Cryptography.randomBytes(32)) {
        let agreeing = Cryptography.hmac(key: seed, Array("trireme key agreement".utf8))
        var signing = [UInt8](repeating: 0, count: 64)
        var (verifying, agreed) = ([UInt8](repeating: 0, count: 32), [UInt8](repeating: 0, count: 32))
        trm_ed25519_pair(Cryptography.hmac(key: seed, Array("trireme signatures".utf8)), &verifying, &signing)
        trm_x25519_public(agreeing, &agreed)
        (self.seed, self.signing, self.agreeing) = (seed, signing, agreeing)
        publicKey = MemberPublicKey(bytes: verifying + agreed)
    }

    package init(path: String) throws(TriremeError) {
        let file = Self.file(path)
        let words = try file.read().split(whereSeparator: \.isNewline).flatMap { line in
            line.prefix { $0 != "#" }.split { $0.isWhitespace || $0 == "\u{FEFF}" }
        }
        guard words.first?.lowercased() == Self.heading else {
            throw file.refusal(
                "is not a member's key, which begins with \(Self.heading): name the file that trireme keygen --member wrote"
            )
        }
        guard let seed = Hexadecimal.bytes(words.dropFirst().joined()), seed.count == 32 else {
            throw file.refusal(
                "lacks its 64 hexadecimal digits: copy the file again, as trireme keygen --member wrote it")
        }
        self.init(seed: seed)
    }

    package var description: String { "the key of \(publicKey)" }

    package func create(at path: String) throws(TriremeError) {
        try Self.file(path).create(
            "# The key of one member of a Trireme cluster. Give it to nobody.\n\(Self.heading) \(Hexadecimal.text(seed))\n"
        )
    }

    /// - Parameters:
    ///   - hash: 32 bytes.
    ///   - signature: takes 64 bytes.
    package func sign(_ hash: UnsafeRawPointer, into signature: UnsafeMutableRawPointer) {
        trm_ed25519_sign(signing, hash, signature)
    }

    /// A secret that only this member and the other one can compute; `nil` where the other key is unfit for that.
    package func secret(with other: MemberPublicKey, purpose: [UInt8]) -> Secret? {
        var shared = [UInt8](repeating: 0, count: 32)
        guard trm_x25519(agreeing, Array(other.bytes[32...]), &shared) else { return nil }
        return Secret(number: 1, cipher: .aes, bytes: Cryptography.hmac(key: shared, purpose))
    }

    private static func file(_ path: String) -> SecretFile {
        SecretFile(path, kind: "the member's key file", remedy: "name the file that trireme keygen --member wrote")
    }
}
