// Reads a backup from its first byte to its last, so a pipe serves as well as a file.
import Glibc
import TriremeCore

/// Where a backup is read from, or written to.
public enum BackupPlace: Sendable, CustomStringConvertible {
    case file(String)
    /// The caller closes it.
    case stream(Int32, name: String)
    /// A file or a stream whose backup is encrypted with these keys.
    indirect case encrypted(BackupPlace, BackupKeys)
    /// A backup whose state's files are in this folder.
    indirect case pooled(BackupPlace, String)

    public var description: String {
        switch self {
        case .file(let name), .stream(_, let name): name
        case .encrypted(let place, _), .pooled(let place, _): place.description
        }
    }

    /// The descriptor of a stream; `nil` for a file.
    package var stream: Int32? {
        switch self {
        case .file: nil
        case .stream(let descriptor, _): descriptor
        case .encrypted(let place, _), .pooled(let place, _): place.stream
        }
    }

    var keys: BackupKeys? {
        switch self {
        case .file, .stream: nil
        case .encrypted(_, let keys): keys
        case .pooled(let place, _): place.keys
        }
    }
    var pool: String? {
        switch self {
        case .file, .stream: nil
        case .encrypted(let place, _): place.pool
        case .pooled(_, let folder): folder
        }
    }

    func damaged(_ what: String) -> StorageError {
        StorageError(.damaged, "\(self) is a damaged backup: \(what); take another copy of it, or another backup")
    }
}

/// The first page: a snapshot's header. No checksum covers its last bytes: the partitions, their complement, and the mark of feeds.
struct BackupHeader {
    private static let partitionsOffset = Limits.pageBytes - 8
    let owner: LogIdentity
    let file: SnapshotFile
    let partitions: Int
    /// Whether blocks of the feeds follow the snapshot.
    var hasFeeds: Bool = false
    /// "FEED"
    private static var feedsMark: UInt32 { 0x4445_4546 }

    func encode(to page: UnsafeMutableRawBufferPointer) {
        SnapshotHeader.encode(file, owner, to: page.baseAddress!)
        page.storeBytes(of: UInt16(partitions).littleEndian, toByteOffset: Self.partitionsOffset, as: UInt16.self)
        page.storeBytes(
            of: (~UInt16(partitions)).littleEndian, toByteOffset: Self.partitionsOffset + 2, as: UInt16.self)
        if hasFeeds { page.storeBytes(of: Self.feedsMark, toByteOffset: Self.partitionsOffset + 4, as: UInt32.self) }
    }
}

extension BackupHeader {
    init(_ file: SnapshotFile, _ superblock: Superblock, hasFeeds: Bool) {
        self.init(
            owner: superblock.identity, file: file, partitions: Int(superblock.quorums?.partitions ?? 1),
            hasFeeds: hasFeeds)
    }
    /// It changes the page.
    init?(_ page: UnsafeMutableRawBufferPointer) {
        let partitions = UInt16(littleEndian: page.load(fromByteOffset: Self.partitionsOffset, as: UInt16.self))
        let complement = UInt16(littleEndian: page.load(fromByteOffset: Self.partitionsOffset + 2, as: UInt16.self))
        let mark = page.load(fromByteOffset: Self.partitionsOffset + 4, as: UInt32.self)
        page.storeBytes(of: 0, toByteOffset: Self.partitionsOffset, as: UInt64.self)
        guard partitions == ~complement, mark == 0 || mark == Self.feedsMark,
            let (owner, file) = SnapshotHeader.decode(page.baseAddress!),
            file.blockBytes == LogOptions().snapshotBlockBytes,
            max(file.description.slot, file.description.lengthBytes) < 1 << 62
        else { return nil }
        self.init(owner: owner, file: file, partitions: Int(partitions), hasFeeds: mark != 0)
    }
}

final class BackupReader {
    let place: BackupPlace
    private let descriptor: Int32
    private var decryptor: BackupDecryptor?

    init(_ place: BackupPlace) throws(StorageError) {
        self.place = place
        descriptor = place.stream.map { fcntl($0, F_DUPFD_CLOEXEC, 0) } ?? open(place.description, O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else { throw StorageError(.io, "\(place) cannot be read (\(reason(-errno)))") }
    }
    deinit { close(descriptor) }

    /// The next bytes of the plain backup. Returns how many there were.
    func read(into: UnsafeMutableRawBufferPointer) throws(StorageError) -> Int {
        guard let decryptor else { return try readStored(into: into) }
        return try decryptor.read(into: into, from: readStored)
    }

    /// Exactly so many bytes. Memory grows only as they come, since the count is the backup's own word.
    func read(count: Int) throws(StorageError) -> [UInt8] {
        var bytes: [UInt8] = []
        while bytes.count < count {
            let (start, wanted) = (bytes.count, min(count - bytes.count, 1 << 20))
            bytes += repeatElement(0, count: wanted)
            let got = bytes.withUnsafeMutableBytes { memory in
                Result { () throws(StorageError) in try read(into: .init(rebasing: memory[start...])) }
            }
            guard try got.get() == wanted else { throw place.damaged("it ends early") }
        }
        return bytes
    }

    /// For an encrypted backup this also authenticates the last chunk.
    func checkEnd() throws(StorageError) {
        try Backup.withPage { (page) throws(StorageError) in
            guard try read(into: page) == 0 else { throw place.damaged("further bytes follow its end") }
        }
    }

    private func readStored(into: UnsafeMutableRawBufferPointer) throws(StorageError) -> Int {
        var got = 0
        while got < into.count {
            let count = Glibc.read(descriptor, into.baseAddress! + got, into.count - got)
            if count < 0 && errno == EINTR { continue }
            guard count >= 0 else { throw StorageError(.io, "\(place): reading failed (\(reason(-errno)))") }
            if count == 0 { break }
            got += count
        }
        return got
    }

    /// Of the secret with which it is encrypted.
    var fingerprint: String? { decryptor?.header.fingerprint }
    /// For a file of a pool, which is encrypted if its backup is.
    func beginDecrypting() throws(StorageError) {
        guard place.keys != nil else { return }
        decryptor = try BackupDecryptor(EncryptionHeader(read(count: EncryptionHeader.byteCount), of: place), of: place)
    }

    func header() throws(StorageError) -> BackupHeader {
        let page = UnsafeMutableRawBufferPointer.allocate(byteCount: Limits.pageBytes, alignment: Limits.pageBytes)
        defer { page.deallocate() }
        func magic(_ got: Int) -> UInt32? { got < 4 ? nil : UInt32(littleEndian: page.load(as: UInt32.self)) }
        var got = try read(into: .init(rebasing: page[..<EncryptionHeader.byteCount]))
        if magic(got) == EncryptionHeader.magic {
            decryptor = try BackupDecryptor(EncryptionHeader(Array(page[..<got]), of: place), of: place)
            got = 0
        } else if magic(got) == SnapshotHeader.magic, place.keys != nil {
            // Else anybody who can replace the file could have a state of their own restored.
            throw StorageError(
                .settings,
                "\(place) is not encrypted, so the key file cannot show who wrote it: if you trust the backup, read it without \(.key)"
            )
        }
        got += try read(into: .init(rebasing: page[got...]))
        guard magic(got) == SnapshotHeader.magic else {
            let found = got == 0 ? "is empty" : "is not a backup, or its beginning is damaged"
            throw StorageError(
                .damaged, "\(place) \(found): name what \(.backup) has written, and unpack it if it is compressed")
        }
        guard got == page.count, let header = BackupHeader(page) else {
            throw place.damaged(got == page.count ? "its header does not match its checksum" : "it ends early")
        }
        return header
    }
}
