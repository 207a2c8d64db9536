// Reads a backup from its first byte to its last, so a pipe serves as well as a file.
import Glibc
import TriremeCore

/// Where a backup is read from, or written to.
public enum BackupPlace: Sendable, CustomStringConvertible {
    case file(String)
    /// The caller closes it.
    case stream(Int32, name: String)

    public var description: String {
        switch self {
        case .file(let name), .stream(_, let name): name
        }
    }
}

/// The first page: a snapshot's header, and in its last bytes the partitions and their complement, which no checksum covers.
struct BackupHeader {
    private static let partitionsOffset = Limits.pageBytes - 8
    let owner: LogIdentity
    let file: SnapshotFile
    let partitions: Int

    func encode(to page: UnsafeMutableRawBufferPointer) {
        SnapshotHeader.encode(file, owner, to: page.baseAddress!)
        page.storeBytes(of: UInt16(partitions).littleEndian, toByteOffset: Self.partitionsOffset, as: UInt16.self)
        page.storeBytes(
            of: (~UInt16(partitions)).littleEndian, toByteOffset: Self.partitionsOffset + 2, as: UInt16.self)
    }
}

extension BackupHeader {
    init(_ file: SnapshotFile, _ superblock: Superblock) {
        self.init(owner: superblock.identity, file: file, partitions: Int(superblock.quorums?.partitions ?? 1))
    }
    /// It changes the page.
    init?(_ page: UnsafeMutableRawBufferPointer) {
        let partitions = UInt16(littleEndian: page.load(fromByteOffset: Self.partitionsOffset, as: UInt16.self))
        let complement = UInt16(littleEndian: page.load(fromByteOffset: Self.partitionsOffset + 2, as: UInt16.self))
        page.storeBytes(of: 0, toByteOffset: Self.partitionsOffset, as: UInt64.self)
        guard partitions == ~complement, let (owner, file) = SnapshotHeader.decode(page.baseAddress!),
            file.blockBytes == LogOptions().snapshotBlockBytes,
            max(file.description.slot, file.description.lengthBytes) < 1 << 62
        else { return nil }
        self.init(owner: owner, file: file, partitions: Int(partitions))
    }
}

final class BackupReader {
    private let place: BackupPlace
    private let descriptor: Int32

    init(_ place: BackupPlace) throws(StorageError) {
        self.place = place
        switch place {
        case .file(let path): descriptor = open(path, O_RDONLY | O_CLOEXEC)
        case .stream(let given, _): descriptor = fcntl(given, F_DUPFD_CLOEXEC, 0)
        }
        guard descriptor >= 0 else { throw StorageError(.io, "\(place) cannot be read (\(reason(-errno)))") }
    }
    deinit { close(descriptor) }

    func damaged(_ what: String) -> StorageError {
        StorageError(.damaged, "\(place) is a damaged backup: \(what); take another copy of it, or another backup")
    }

    /// The next bytes. Returns how many there were.
    func read(into: UnsafeMutableRawBufferPointer) throws(StorageError) -> Int {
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

    func header() throws(StorageError) -> BackupHeader {
        let page = UnsafeMutableRawBufferPointer.allocate(byteCount: Limits.pageBytes, alignment: Limits.pageBytes)
        defer { page.deallocate() }
        let got = try read(into: page)
        guard got >= 4, UInt32(littleEndian: page.load(as: UInt32.self)) == SnapshotHeader.magic else {
            let found = got == 0 ? "is empty" : "is not a backup, or its beginning is damaged"
            throw StorageError(
                .damaged, "\(place) \(found): name what trireme backup has written, and unpack it if it is compressed")
        }
        guard got == page.count, let header = BackupHeader(page) else {
            throw damaged(got == page.count ? "its header does not match its checksum" : "it ends early")
        }
        return header
    }
}
