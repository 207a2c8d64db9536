// The list of files with which a snapshot of a state on disk begins (docs/internals/disk-format.md#state-files). Pure.
import CTrireme
import TriremeCore

/// Each file is cut into blocks with a checksum each. The blocks of all files are numbered in a row.
package struct FileManifest: Equatable, Sendable {
    package struct File: Equatable, Sendable {
        /// Random. Names identify nothing, since a database uses them again for other contents.
        package var id: UInt128
        package var partition: Int
        package var name: String
        package var length: UInt64
        package var checksums: [UInt32]

        package init(id: UInt128, partition: Int, name: String, length: UInt64, checksums: [UInt32]) {
            (self.id, self.partition, self.name, self.length, self.checksums) = (id, partition, name, length, checksums)
        }

        /// The name under which a data directory or a pool keeps it.
        package var storedName: String { id.hex() }
    }
    /// One block of a file.
    package struct Block: Sendable {
        package let file: File
        package let index: Int
        package let offset: UInt64
        package let bytes: Int

        package var isLast: Bool { index + 1 == file.checksums.count }

        package func matches(_ memory: UnsafeRawPointer) -> Bool {
            trm_crc32c(0, memory, bytes) == file.checksums[index]
        }
    }

    /// "TRMFILE" and 0xFF. Any other snapshot begins with a length, which is never so large.
    fileprivate static let mark: UInt64 = 0xFF45_4C49_464D_5254
    fileprivate static let headerBytes: Int = 16
    /// Enough for 60 TiB of files.
    package static let bytesMaximum: Int = 256 << 20
    private static let version: UInt32 = 1

    package let blockBytes: Int
    /// Oldest first, since those are the least likely to be replaced during a transfer.
    package let files: [File]
    /// Of all files.
    package let bytes: UInt64
    /// The number of each file's first block, and then the count of all.
    private let firstBlocks: [UInt64]

    package init(blockBytes: Int, files: [File]) {
        (self.blockBytes, self.files, bytes) = (blockBytes, files, files.reduce(0) { $0 + $1.length })
        firstBlocks = files.reduce(into: [0]) { $0.append($0[$0.count - 1] + UInt64($1.checksums.count)) }
    }

    package var blockCount: UInt64 { firstBlocks[files.count] }
    package func blocks(ofFile place: Int) -> Range<UInt64> { firstBlocks[place]..<firstBlocks[place + 1] }

    package func block(_ number: UInt64) -> Block {
        precondition(number < blockCount, "the files have no such block")
        var (low, high) = (0, files.count)
        while high - low > 1 {
            let middle = (low + high) / 2
            if firstBlocks[middle] <= number { low = middle } else { high = middle }
        }
        return block(Int(number - firstBlocks[low]), of: files[low])
    }
    package func block(_ index: Int, of file: File) -> Block {
        let offset = UInt64(index) * UInt64(blockBytes)
        return Block(
            file: file, index: index, offset: offset, bytes: Int(min(UInt64(blockBytes), file.length - offset)))
    }

    // MARK: Its bytes

    package var encoded: [UInt8] {
        var body: [UInt8] = []
        body.append(number: Self.version)
        body.append(number: UInt32(blockBytes))
        body.append(number: UInt32(files.count))
        for file in files {
            body.append(number: file.id)
            body.append(number: file.length)
            body += [UInt8(file.partition), UInt8(file.name.utf8.count)] + file.name.utf8
            for checksum in file.checksums { body.append(number: checksum) }
        }
        var header: [UInt8] = []
        header.append(number: Self.mark)
        header.append(number: UInt64(body.count))
        return header + body
    }

    /// The bytes may come from a peer or a backup, so no name leads out of its folder ◆.
    fileprivate init(decoding body: UnsafeRawBufferPointer) throws(StorageError) {
        var reader = WireReader(body)
        let (version, blockBytes, count) = (
            reader.take(UInt32.self), reader.take(UInt32.self), reader.take(UInt32.self)
        )
        guard version == Self.version else {
            throw StorageError(
                .version,
                "the snapshot's list of files has version \(version), and this release reads version \(Self.version): use the release that wrote it"
            )
        }
        guard blockBytes > 0, blockBytes < 1 << 24, Int(blockBytes) % Limits.pageBytes == 0 else {
            throw Self.malformed("has blocks of \(blockBytes) bytes")
        }
        var (files, ids, paths) = ([File](), Set<UInt128>(), Set<[UInt8]>())
        while files.count < count {
            let id = UInt128(reader.take(UInt64.self)) | UInt128(reader.take(UInt64.self)) << 64
            let (length, partition) = (reader.take(UInt64.self), reader.take(UInt8.self))
            let spelling = (0..<reader.take(UInt8.self)).map { _ in reader.take(UInt8.self) }
            let blocks = length == 0 ? 0 : (length - 1) / UInt64(blockBytes) + 1
            guard !reader.failed, blocks <= body.count / 4 else { throw Self.malformed("ends early") }
            guard let name = String(validating: spelling, as: UTF8.self), !["", ".", ".."].contains(name),
                !spelling.contains(0), !spelling.contains(UInt8(ascii: "/"))
            else { throw Self.malformed("has a name that is no plain file name") }
            guard ids.insert(id).inserted, paths.insert([partition] + spelling).inserted else {
                throw Self.malformed("has a file twice")
            }
            let checksums = (0..<blocks).map { _ in reader.take(UInt32.self) }
            files.append(File(id: id, partition: Int(partition), name: name, length: length, checksums: checksums))
        }
        guard reader.isComplete else { throw Self.malformed("has a wrong length") }
        self.init(blockBytes: Int(blockBytes), files: files)
    }

    fileprivate static func malformed(_ what: String) -> StorageError {
        StorageError(
            .damaged, "the snapshot's list of files \(what): take another member's snapshot, or another backup")
    }
}

/// Takes the manifest off the front of a snapshot that comes in pieces.
package struct ManifestReader {
    /// `nil` once it is known whether the snapshot has one.
    private var gathered: [UInt8]?
    package private(set) var manifest: FileManifest?

    /// - Parameter level: the snapshot's cluster version. In an older one, any bytes may come first.
    package init(level: UInt8) { gathered = level >= Versions.fileLevel ? [] : nil }

    /// Returns what the piece has after the manifest; `nil` while that is not whole. A snapshot's first piece has at least eight bytes.
    package mutating func take(_ piece: UnsafeRawBufferPointer, isLast: Bool) throws(StorageError)
        -> UnsafeRawBufferPointer?
    {
        guard var bytes = gathered.take() else { return piece }
        if bytes.isEmpty, piece.count < 8 || piece.loadUnaligned(as: UInt64.self) != FileManifest.mark { return piece }
        var rest = piece[...]
        while case let missing = try Self.missing(from: bytes), missing > 0 {
            guard !rest.isEmpty else {
                if isLast { throw FileManifest.malformed("ends early") }
                gathered = bytes
                return nil
            }
            bytes += UnsafeRawBufferPointer(rebasing: rest.prefix(missing))
            rest = rest.dropFirst(missing)
        }
        manifest = try bytes.span.bytes.withUnsafeBytes { (all) throws(StorageError) in
            try FileManifest(decoding: UnsafeRawBufferPointer(rebasing: all[FileManifest.headerBytes...]))
        }
        return UnsafeRawBufferPointer(rebasing: rest)
    }

    private static func missing(from bytes: [UInt8]) throws(StorageError) -> Int {
        guard bytes.count >= FileManifest.headerBytes else { return FileManifest.headerBytes - bytes.count }
        let length = bytes.withUnsafeBytes { $0.loadUnaligned(fromByteOffset: 8, as: UInt64.self) }
        guard length <= FileManifest.bytesMaximum else { throw FileManifest.malformed("has \(length) bytes") }
        return FileManifest.headerBytes + Int(length) - bytes.count
    }
}

extension [UInt8] {
    fileprivate mutating func append(number: some FixedWidthInteger & BitwiseCopyable) {
        Swift.withUnsafeBytes(of: number.littleEndian) { self += $0 }
    }
}
