// An encrypted backup: a header, and then the bytes of a plain backup in authenticated chunks (docs/internals/disk-format.md).
import CTrireme
import TriremeCore

///     +0  u32 magic "TRME"   +6  u16 number of the secret     +16  salt (32)
///     +4  u16 version        +8  its fingerprint (8 digits)   +48  u32 checksum
///
/// The checksum only tells a damaged header from a wrong key. The tag of every chunk authenticates the header.
struct EncryptionHeader {
    static let magic: UInt32 = 0x454D_5254  // "TRME"
    static let byteCount: Int = 52
    private static let version: UInt16 = 1
    private static let fingerprintRange: Range<Int> = 8..<16
    private static let saltRange: Range<Int> = 16..<48

    let bytes: [UInt8]

    var number: UInt16 { bytes.withUnsafeBytes { $0.baseAddress!.get(UInt16.self, at: 6) } }
    var fingerprint: String { String(decoding: bytes[Self.fingerprintRange], as: UTF8.self) }
    var salt: [UInt8] { Array(bytes[Self.saltRange]) }
    var secretName: String { "secret \(number) (fingerprint \(fingerprint))" }

    /// The header of a new file, with a new salt.
    init(_ secret: any BackupSecret) {
        var bytes = [UInt8](repeating: 0, count: Self.fingerprintRange.lowerBound)
        bytes += Array(secret.fingerprint.utf8) + secret.drawSalt(bytes: Self.saltRange.count) + [0, 0, 0, 0]
        precondition(bytes.count == Self.byteCount)
        bytes.withUnsafeMutableBytes {
            let base = $0.baseAddress!
            base.put(Self.magic, at: 0)
            base.put(Self.version, at: 4)
            base.put(secret.number, at: 6)
            base.put(trm_crc32c(0, base, Self.saltRange.upperBound), at: Self.saltRange.upperBound)
        }
        self.bytes = bytes
    }

    /// - Parameter bytes: the first ``byteCount`` of a file that begins with ``magic``, or all that it has.
    init(_ bytes: [UInt8], of place: BackupPlace) throws(StorageError) {
        guard bytes.count == Self.byteCount else { throw place.damaged("it ends early") }
        let (version, checksum) = bytes.withUnsafeBytes {
            ($0.baseAddress!.get(UInt16.self, at: 4), $0.baseAddress!.get(UInt32.self, at: Self.saltRange.upperBound))
        }
        guard checksum == trm_crc32c(0, bytes, Self.saltRange.upperBound) else {
            throw place.damaged("its header does not match its checksum")
        }
        guard version == Self.version else {
            throw StorageError(
                .version,
                "\(place) is an encrypted backup of version \(version), and this release reads version \(Self.version): use the release that wrote it"
            )
        }
        // Messages quote the fingerprint.
        guard bytes[Self.fingerprintRange].allSatisfy("0123456789abcdef".utf8.contains) else {
            throw place.damaged("its header has no fingerprint")
        }
        self.bytes = bytes
    }
}

/// Every chunk but the last has ``textBytes`` of text. The last has less, or none.
private enum Chunk {
    static let textBytes: Int = 65_536
    static let tagBytes: Int = 16

    static func allocate() -> UnsafeMutableRawBufferPointer {
        .allocate(byteCount: textBytes + tagBytes, alignment: 16)
    }

    /// A chunk decrypts only at its own place, and only the last one decrypts as the last.
    static func nonce(_ index: UInt64, isLast: Bool) -> UInt64 { index << 1 | (isLast ? 1 : 0) }
}

/// Takes the bytes of a plain backup in their order, and hands on those of an encrypted one.
final class BackupEncryptor {
    typealias Output = (UnsafeRawBufferPointer) throws(StorageError) -> Void

    let header: EncryptionHeader
    private let cipher: any BackupCipher
    private let chunk: UnsafeMutableRawBufferPointer = Chunk.allocate()
    private var filled: Int = 0
    private var index: UInt64 = 0

    init(_ keys: BackupKeys) {
        header = EncryptionHeader(keys.newest)
        cipher = keys.newest.backupCipher(salt: header.salt)
    }
    deinit { chunk.deallocate() }

    func write(_ bytes: UnsafeRawBufferPointer, at offset: UInt64, to output: Output) throws(StorageError) {
        precondition(offset == index * UInt64(Chunk.textBytes) + UInt64(filled), "a backup is encrypted in order")
        var done = 0
        while done < bytes.count {
            let count = min(bytes.count - done, Chunk.textBytes - filled)
            (chunk.baseAddress! + filled).copyMemory(from: bytes.baseAddress! + done, byteCount: count)
            filled += count
            done += count
            if filled == Chunk.textBytes { try flush(isLast: false, to: output) }
        }
    }

    func finish(to output: Output) throws(StorageError) { try flush(isLast: true, to: output) }

    private func flush(isLast: Bool, to output: Output) throws(StorageError) {
        let bytes = UnsafeMutableRawBufferPointer(rebasing: chunk[..<(filled + Chunk.tagBytes)])
        header.bytes.withUnsafeBytes { cipher.encrypt(bytes, nonce: Chunk.nonce(index, isLast: isLast), header: $0) }
        index += 1
        filled = 0
        try output(UnsafeRawBufferPointer(bytes))
    }
}

/// Takes the bytes after the header of an encrypted backup. It hands on only bytes that it has authenticated.
final class BackupDecryptor {
    /// Fills the buffer, unless the file ends first. Returns how many bytes there were.
    typealias Input = (UnsafeMutableRawBufferPointer) throws(StorageError) -> Int

    let header: EncryptionHeader
    private let place: BackupPlace
    private let cipher: any BackupCipher
    private let chunk: UnsafeMutableRawBufferPointer
    private var unread: Range<Int> = 0..<0
    private var index: UInt64 = 0
    private var hasEnded: Bool = false

    init(_ header: EncryptionHeader, of place: BackupPlace) throws(StorageError) {
        guard let keys = place.keys else {
            throw StorageError(
                .settings, "\(place) is encrypted with \(header.secretName): name its key file with \(.key)")
        }
        cipher = try keys.secret(for: header, of: place).backupCipher(salt: header.salt)
        self.header = header
        self.place = place
        // Last, since an initializer that throws does not run deinit.
        chunk = Chunk.allocate()
    }
    deinit { chunk.deallocate() }

    /// The next bytes of the plain backup. Returns how many there were.
    func read(into: UnsafeMutableRawBufferPointer, from input: Input) throws(StorageError) -> Int {
        var got = 0
        while got < into.count, !(unread.isEmpty && hasEnded) {
            if unread.isEmpty { try readChunk(from: input) }
            let count = min(into.count - got, unread.count)
            (into.baseAddress! + got).copyMemory(from: chunk.baseAddress! + unread.lowerBound, byteCount: count)
            unread = unread.dropFirst(count)
            got += count
        }
        return got
    }

    private func readChunk(from input: Input) throws(StorageError) {
        let count = try input(chunk)
        guard count >= Chunk.tagBytes else { throw place.damaged("it ends early") }
        let isLast = count < chunk.count
        let bytes = UnsafeMutableRawBufferPointer(rebasing: chunk[..<count])
        let isAuthentic = header.bytes.withUnsafeBytes {
            cipher.decrypt(bytes, nonce: Chunk.nonce(index, isLast: isLast), header: $0)
        }
        guard isAuthentic else {
            throw place.damaged(
                "its encrypted chunk \(index) was changed" + (isLast ? ", cut or extended" : " or moved"))
        }
        index += 1
        unread = 0..<count - Chunk.tagBytes
        hasEnded = isLast
    }
}
