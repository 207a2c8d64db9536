// Random bytes, hashes and comparisons for code that handles secrets.
import CTriremeCrypto
import TriremeCore

package enum Cryptography {
    package static let hashBytes: Int = Int(TRM_HASH_BYTES)
    package static let tagBytes: Int = Int(TRM_TAG_BYTES)

    /// Bytes that nobody can predict.
    package static func randomBytes(_ count: Int) -> [UInt8] {
        var bytes = [UInt8](repeating: 0, count: count)
        trm_unpredictable_bytes(&bytes, count)
        return bytes
    }

    /// The time depends on the lengths alone.
    package static func areEqual(_ one: [UInt8], _ other: [UInt8]) -> Bool {
        one.count == other.count && trm_equal_secrets(one, other, one.count)
    }

    /// SHA-256 of two pieces, one after the other. It writes ``hashBytes``.
    package static func sha256(
        _ first: UnsafeRawBufferPointer, _ second: UnsafeRawBufferPointer, into hash: UnsafeMutableRawPointer
    ) {
        trm_sha256(first.baseAddress, first.count, second.baseAddress, second.count, hash)
    }

    /// SHA-1 in hexadecimal digits, by which Redis clients name scripts and nodes. It protects nothing.
    package static func sha1Text(_ message: UnsafeRawBufferPointer) -> String {
        var hash = [UInt8](repeating: 0, count: TRM_SHA1_BYTES)
        trm_sha1(message.baseAddress, message.count, &hash)
        return Hexadecimal.text(hash)
    }

    /// HMAC-SHA-256.
    package static func hmac(key: [UInt8], _ message: [UInt8]) -> [UInt8] {
        var hash = [UInt8](repeating: 0, count: hashBytes)
        trm_hmac_sha256(key, key.count, message, message.count, &hash)
        return hash
    }

    /// PBKDF2 with HMAC-SHA-256: a hash that takes long on purpose.
    package static func pbkdf2(_ password: [UInt8], salt: [UInt8], rounds: UInt32) -> [UInt8] {
        precondition(rounds > 0)
        var hash = [UInt8](repeating: 0, count: hashBytes)
        trm_pbkdf2_sha256(password, password.count, salt, salt.count, rounds, &hash)
        return hash
    }
}

/// Bytes as lower-case hexadecimal digits, and back.
package enum Hexadecimal {
    package static func text(_ bytes: some Sequence<UInt8>) -> String {
        bytes.map { $0.hex() }.joined()
    }

    /// Nil unless the text is an even number of digits.
    package static func bytes(_ text: some StringProtocol) -> [UInt8]? {
        let digits = text.compactMap { $0.isASCII ? $0.hexDigitValue : nil }
        guard digits.count == text.count, digits.count % 2 == 0 else { return nil }
        return stride(from: 0, to: digits.count, by: 2).map { UInt8(digits[$0] << 4 | digits[$0 + 1]) }
    }
}
