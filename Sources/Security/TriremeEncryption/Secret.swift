// One secret of a key file, and the keys that are derived from it.
import CTriremeCrypto
import TriremeTransport

package enum Cipher: String, CaseIterable, Sendable {
    case aes = "aes-256-gcm"
    /// For clusters in which some processor has no AES instructions.
    case chaCha = "chacha20-poly1305"

    /// The faster one on this processor.
    package static var preferred: Cipher { trm_has_aes() ? .aes : .chaCha }
}

/// It encrypts nothing itself. Each use derives a key with a purpose of its own. Printing it shows no bytes.
package final class Secret: SharedSecret, CustomStringConvertible, @unchecked Sendable {
    package static let byteCount: Int = 32

    package let number: UInt16
    package let cipher: Cipher
    /// Never written after `init`.
    fileprivate let bytes: UnsafeMutableRawBufferPointer

    package init(number: UInt16, cipher: Cipher, bytes: [UInt8] = Cryptography.randomBytes(Secret.byteCount)) {
        precondition(number > 0 && bytes.count == Self.byteCount)
        self.number = number
        self.cipher = cipher
        self.bytes = .allocate(byteCount: bytes.count, alignment: 8)
        self.bytes.copyBytes(from: bytes)
    }
    deinit {
        trm_erase(bytes.baseAddress!, bytes.count)
        bytes.deallocate()
    }

    package var description: String { "secret \(number)" }

    /// Eight digits by which operators compare secrets. They tell nothing of the bytes.
    package var fingerprint: String {
        Hexadecimal.text(hmac(Array("trireme fingerprint \(cipher.rawValue)".utf8)).prefix(4))
    }

    /// HMAC-SHA-256 with the secret as its key. Begin the message with words that name its purpose.
    package func hmac(_ message: [UInt8]) -> [UInt8] { Cryptography.hmac(key: Array(bytes), message) }

    /// For the key file alone.
    var digits: String { Hexadecimal.text(bytes) }

    package func isSame(as other: any SharedSecret) -> Bool {
        guard let other = other as? Secret, other.number == number, other.cipher == cipher else { return false }
        return trm_equal_secrets(bytes.baseAddress, other.bytes.baseAddress, bytes.count)
    }

    package func makeKey() -> any MessageKey { DerivedKey(self) }

    /// The key for one salt and one purpose, such as `"trireme backup"`.
    package func key(salt: [UInt8], purpose: String) -> any MessageKey {
        let key = makeKey()
        salt.withUnsafeBytes { salt in Array(purpose.utf8).withUnsafeBytes { key.derive(salt: salt, purpose: $0) } }
        return key
    }
}

private final class DerivedKey: MessageKey {
    private let secret: Secret
    private let key: OpaquePointer

    init(_ secret: Secret) {
        self.secret = secret
        key = trm_key_new(secret.cipher == .chaCha)!
    }
    deinit { trm_key_free(key) }

    func derive(salt: UnsafeRawBufferPointer, purpose: UnsafeRawBufferPointer) {
        trm_key_derive(
            key, secret.bytes.baseAddress!, secret.bytes.count, salt.baseAddress!, salt.count, purpose.baseAddress!,
            purpose.count)
    }

    func encrypt(
        nonce: UInt64, open: UnsafeRawBufferPointer, _ first: CipherPiece, _ second: CipherPiece,
        tag: UnsafeMutableRawPointer
    ) {
        trm_encrypt(key, nonce, open.baseAddress, open.count, trm_piece(first), trm_piece(second), tag)
    }

    func decrypt(nonce: UInt64, open: UnsafeRawBufferPointer, text: CipherPiece, tag: UnsafeRawPointer) -> Bool {
        trm_decrypt(key, nonce, open.baseAddress, open.count, trm_piece(text), tag)
    }
}

extension trm_piece {
    fileprivate init(_ piece: CipherPiece) { self.init(out: piece.target, in: piece.source, bytes: piece.count) }
}
