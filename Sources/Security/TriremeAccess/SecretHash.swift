// What the users file keeps of a secret.
import TriremeEncryption

/// Nobody can guess a generated secret, so a fast hash protects it. A chosen secret gets a slow hash.
package struct SecretHash: Sendable {
    /// OWASP's number for PBKDF2 with HMAC-SHA-256.
    package static let defaultRounds: UInt32 = 600_000
    package static let secretBytesMaximum: Int = 512
    private static let roundsMaximum: UInt32 = 5_000_000
    private static let saltBytes: Int = 16

    /// 0 for a fast hash.
    let rounds: UInt32
    let salt: [UInt8]
    let digest: [UInt8]

    /// - Parameter rounds: 0 for a secret from ``generateSecret()``.
    package init(of secret: [UInt8], rounds: UInt32) {
        self.rounds = rounds
        salt = Cryptography.randomBytes(Self.saltBytes)
        digest = Self.digest(of: secret, salt: salt, rounds: rounds)
    }

    /// A hash that no secret matches.
    init(decoyWithRounds rounds: UInt32) {
        self.rounds = rounds
        salt = Cryptography.randomBytes(Self.saltBytes)
        digest = Cryptography.randomBytes(Cryptography.hashBytes)
    }

    package static func generateSecret() -> String { Hexadecimal.text(Cryptography.randomBytes(32)) }

    static func digest(of secret: [UInt8], salt: [UInt8], rounds: UInt32) -> [UInt8] {
        rounds == 0 ? Cryptography.hmac(key: salt, secret) : Cryptography.pbkdf2(secret, salt: salt, rounds: rounds)
    }

    func matches(_ secret: [UInt8]) -> Bool {
        Cryptography.areEqual(Self.digest(of: secret, salt: salt, rounds: rounds), digest)
    }

    /// `hmac-sha256:SALT:HASH` or `pbkdf2-sha256:ROUNDS:SALT:HASH`.
    var text: String {
        (rounds == 0 ? "hmac-sha256" : "pbkdf2-sha256:\(rounds)")
            + ":\(Hexadecimal.text(salt)):\(Hexadecimal.text(digest))"
    }

    init?(text: Substring) {
        let parts = text.split(separator: ":", omittingEmptySubsequences: false)
        if parts.count == 3, parts[0] == "hmac-sha256" {
            rounds = 0
        } else if parts.count == 4, parts[0] == "pbkdf2-sha256", let number = UInt32(parts[1]),
            (1...Self.roundsMaximum).contains(number)
        {
            rounds = number
        } else {
            return nil
        }
        guard let salt = Hexadecimal.bytes(parts[parts.count - 2]), salt.count == Self.saltBytes,
            let digest = Hexadecimal.bytes(parts[parts.count - 1]), digest.count == Cryptography.hashBytes
        else { return nil }
        self.salt = salt
        self.digest = digest
    }
}
