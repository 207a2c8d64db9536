// The file `registers` in a backup of all shards (docs/internals/disk-format.md#shards).
import Glibc

#if Encryption
    import TriremeEncryption
#endif

package struct RegisterBackup {
    /// The file's first byte.
    private static let plainMark: UInt8 = 0
    private static let encryptedMark: UInt8 = 1

    package let path: String
    private let keyFile: String?

    package init(path: String, keyFile: String?) { (self.path, self.keyFile) = (path, keyFile) }
    package init(in set: String, keyFile: String?) { self.init(path: set + "/registers", keyFile: keyFile) }

    package func write(_ contents: RegisterContents) throws(TriremeError) {
        guard access(path, F_OK) != 0 else { throw TriremeError(.invalidArgument, "\(path) exists: name a new file") }
        let bytes = try keyFile.map { (key) throws(TriremeError) in try Self.encrypt(contents.bytes, key) }
        guard SmallFile(path: path).write(DirectoryFile.summed(bytes ?? [Self.plainMark] + contents.bytes)) else {
            throw TriremeError(.storage, "\(path) cannot be written (\(String(cString: strerror(errno))))")
        }
    }

    /// `nil` where there is no such file.
    package func read() throws(TriremeError) -> (contents: RegisterContents, checksum: UInt32)? {
        guard let stored = try SmallFile(path: path).read() else { return nil }
        guard let bytes = DirectoryFile.checked(stored), bytes[0] <= Self.encryptedMark else {
            throw TriremeError(
                .storage,
                "\(path) is damaged, or is not a backup of registers: take one with trireme backup --registers")
        }
        // With a key, a plain file is refused. Else anybody who can replace the file could have registers of their own restored.
        var plain = bytes[0] == Self.plainMark ? Array(bytes[1...]) : nil
        if let keyFile { plain = try Self.decrypt(bytes, keyFile) }
        guard let contents = plain.flatMap(RegisterContents.init(bytes:)) else {
            throw TriremeError(
                .invalidArgument,
                "\(path) was written with another key, or with none: give --key as it was given to the backup")
        }
        return (contents, stored.suffix(4).reversed().reduce(0) { $0 << 8 | UInt32($1) })
    }

    #if Encryption
        private static let saltBytes: Int = 32
        private static let purpose: String = "trireme registers"

        private static func encrypt(_ plain: [UInt8], _ keyFile: String) throws(TriremeError) -> [UInt8] {
            let header = [encryptedMark] + Cryptography.randomBytes(saltBytes)
            let newest = try KeyFile(path: keyFile).secrets.sorted { $0.number > $1.number }[0]
            return header + newest.encrypted(plain, salt: header, purpose: purpose)
        }
        private static func decrypt(_ stored: [UInt8], _ keyFile: String) throws(TriremeError) -> [UInt8]? {
            let header = Array(stored.prefix(1 + saltBytes))
            return try KeyFile(path: keyFile).secrets.lazy.compactMap {
                $0.decrypted(stored[header.count...], salt: header, purpose: purpose)
            }.first
        }
    #else
        private static let noKeys: TriremeError = TriremeError(
            .invalidConfiguration,
            "a key file needs the trait Encryption: ask for traits: [\"Encryption\"] in Package.swift")
        private static func encrypt(_ plain: [UInt8], _ keyFile: String) throws(TriremeError) -> [UInt8] {
            throw noKeys
        }
        private static func decrypt(_ stored: [UInt8], _ keyFile: String) throws(TriremeError) -> [UInt8]? {
            throw noKeys
        }
    #endif
}
