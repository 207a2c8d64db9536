// What an encrypted backup needs of a key file. The module Trireme provides it, so this module links no cryptographic library.

/// Authenticated encryption with the key of one file. A chunk is its text, followed by a tag of 16 bytes.
public protocol BackupCipher {
    /// Encrypts the text in place, and writes the tag. The tag covers `header` too.
    func encrypt(_ chunk: UnsafeMutableRawBufferPointer, nonce: UInt64, header: UnsafeRawBufferPointer)
    /// Decrypts the text in place. Returns false if anything was changed.
    func decrypt(_ chunk: UnsafeMutableRawBufferPointer, nonce: UInt64, header: UnsafeRawBufferPointer) -> Bool
}

/// One secret of a key file.
public protocol BackupSecret: Sendable {
    /// Its number in the key file.
    var number: UInt16 { get }
    /// Eight hexadecimal digits, as `trireme keygen` prints them.
    var fingerprint: String { get }
    /// Bytes that nobody can predict.
    func drawSalt(bytes: Int) -> [UInt8]
    /// The cipher for the backup that has this salt.
    func backupCipher(salt: [UInt8]) -> any BackupCipher
}

/// The secrets of a key file. The newest encrypts, and any of them decrypts.
public struct BackupKeys: Sendable {
    private let path: String
    private let secrets: [any BackupSecret]

    /// - Parameters:
    ///   - secrets: at least one; the newest is last.
    ///   - path: for messages.
    package init(_ secrets: [any BackupSecret], path: String) {
        precondition(!secrets.isEmpty)
        self.secrets = secrets
        self.path = path
    }

    var newest: any BackupSecret { secrets[secrets.count - 1] }

    /// The secret that a backup's header names.
    func secret(for header: EncryptionHeader, of place: BackupPlace) throws(StorageError) -> any BackupSecret {
        // The number is no part of the key, so a secret that got another number still serves.
        if let secret = secrets.first(where: { $0.fingerprint == header.fingerprint }) { return secret }
        let start = "\(place) is encrypted with \(header.secretName), and the key file \(path)"
        if let other = secrets.first(where: { $0.number == header.number }) {
            throw StorageError(
                .settings,
                "\(start) has another secret with that number (fingerprint \(other.fingerprint)): name the key file that the backup was made with"
            )
        }
        let numbers = secrets.map { "\($0.number)" }.joined(separator: ", ")
        let remedy =
            header.number < newest.number
            ? "name a copy of the key file from before that secret was removed" : "name a newer copy of the key file"
        throw StorageError(.settings, "\(start) lacks that secret (it has \(numbers)): \(remedy)")
    }
}
