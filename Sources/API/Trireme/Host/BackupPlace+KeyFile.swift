// Gives the storage's encrypted backups their secrets and their cipher.
import TriremeStorage

#if Encryption
    import TriremeEncryption
    import TriremeTransport
#endif

extension BackupPlace {
    package func pooled(in folder: String?) throws(TriremeError) -> BackupPlace {
        guard folder != "" else {
            throw TriremeError(.invalidArgument, "the pool's path is empty: name a folder, or leave the pool out")
        }
        return folder.map { .pooled(self, $0) } ?? self
    }

    /// The same place for a backup that is encrypted with this key file; with `nil`, for a plain one.
    package func encrypted(withKeyFile path: String?) throws(TriremeError) -> BackupPlace {
        guard let path else { return self }
        #if Encryption
            let remedy = "name the key file of your backups; a new one from trireme keygen reads no earlier backup"
            return .encrypted(self, BackupKeys(try KeyFile(path: path, remedy: remedy), path: path))
        #else
            throw TriremeError(
                .invalidConfiguration,
                "the key file \(path.printable) cannot be used, since this build cannot encrypt: add the trait \"Encryption\" to the dependency on Trireme"
            )
        #endif
    }
}

#if Encryption
    extension BackupKeys {
        /// - Parameter path: for messages.
        package init(_ file: KeyFile, path: String) {
            self.init(file.secrets.map(KeyFileSecret.init), path: path.printable)
        }
    }

    private struct KeyFileSecret: BackupSecret {
        let secret: Secret

        var number: UInt16 { secret.number }
        var fingerprint: String { secret.fingerprint }
        func drawSalt(bytes: Int) -> [UInt8] { Cryptography.randomBytes(bytes) }
        func backupCipher(salt: [UInt8]) -> any BackupCipher {
            ChunkCipher(key: secret.key(salt: salt, purpose: "trireme backup"))
        }
    }

    private struct ChunkCipher: BackupCipher {
        let key: any MessageKey

        func encrypt(_ chunk: UnsafeMutableRawBufferPointer, nonce: UInt64, header: UnsafeRawBufferPointer) {
            key.encrypt(chunk, nonce: nonce, open: header)
        }
        func decrypt(_ chunk: UnsafeMutableRawBufferPointer, nonce: UInt64, header: UnsafeRawBufferPointer) -> Bool {
            key.decrypt(chunk, nonce: nonce, open: header)
        }
    }
#endif
