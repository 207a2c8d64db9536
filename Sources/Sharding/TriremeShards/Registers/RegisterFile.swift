// The file `registers` in a host's data directory: a header, and then a log of its keeper's records (docs/internals/disk-format.md#shards).
import Glibc
import Trireme

/// One thread at a time uses it.
package final class RegisterFile {
    package static let name: String = "registers"
    private static let heading: [UInt8] = Array("trireme-registers/1\n".utf8)
    private static let headerBytes: Int = heading.count + 36
    private static let headers: Wire<Header> = TransactionCoding.wire()
    private static let batches: Wire<[RegisterKeeper.Record]> = TransactionCoding.wire()

    private struct Header {
        let cluster: (high: UInt64, low: UInt64)
        /// That of the host's directory.
        let incarnation: UInt64
        /// The file was durable up to here. So a bad batch before this place is damage, and one after it a torn write ◆.
        let length: UInt64
    }

    let path: String
    private let cluster: ClusterID
    /// -1 until the file was written whole, and after a write has failed.
    private var descriptor: Int32 = -1
    private var length: Int = 0
    private var lengthToCompact: Int = 0
    private let origin: DirectoryOrigin
    /// Whether the file was copied here, until ``claim()``.
    private(set) var isCopied: Bool

    package init(in dataDirectory: String, of cluster: ClusterID) {
        (path, self.cluster) = ("\(dataDirectory)/\(Self.name)", cluster)
        origin = DirectoryOrigin(in: dataDirectory, votes: Self.name)
        isCopied = origin.isCopied
    }
    deinit { close() }

    /// `nil` where the host has none of this cluster. A damaged one is of no incarnation, and has the records before the damage.
    package func read() throws(TriremeError) -> (incarnation: UInt64?, records: [RegisterKeeper.Record])? {
        guard let bytes = try SmallFile(path: path).read(), let first = Self.checked(bytes.prefix(Self.headerBytes))
        else { return nil }
        let newer = TriremeError(.unsupportedVersion, "\(path) is of a newer release: start that one")
        guard first.starts(with: Self.heading),
            let header = try? Self.headers.decode(Array(first[Self.heading.count...]))
        else { throw newer }
        var (rest, records) = (bytes[Self.headerBytes...], [RegisterKeeper.Record]())
        while case let count = rest.prefix(4).reversed().reduce(0, { $0 << 8 | Int($1) }), count > 0,
            rest.count >= count + 8,
            let batch = Self.checked(rest.prefix(count + 8))
        {
            guard let decoded = try? Self.batches.decode(Array(batch[4...])) else { throw newer }
            records += decoded
            rest = rest.dropFirst(count + 8)
        }
        guard header.cluster == (cluster.high, cluster.low) else { return nil }
        return (rest.startIndex >= header.length ? header.incarnation : nil, records)
    }

    /// Returns whether all that the keeper holds is durable.
    package func store(_ keeper: inout RegisterKeeper, incarnation: UInt64) -> Bool {
        let records = keeper.takeRecords()
        if descriptor >= 0, length < lengthToCompact {
            guard !records.isEmpty else { return true }
            let batch = Self.batch(records)
            if pwrite(descriptor, batch, batch.count, length) == batch.count, fdatasync(descriptor) == 0 {
                length += batch.count
                // It needs no sync of its own: a stale header only misses damage in the newest batch.
                if pwrite(descriptor, header(incarnation), Self.headerBytes, 0) == Self.headerBytes { return true }
            }
        }
        close()
        let batch = keeper.allRecords.flatMap { Self.batch([$0]) }
        (length, lengthToCompact) = (Self.headerBytes + batch.count, 1 << 20 + 3 * batch.count)
        if !isCopied { origin.release() }
        if SmallFile(path: path).write(header(incarnation) + batch) { descriptor = open(path, O_WRONLY | O_CLOEXEC) }
        if !isCopied { origin.claim() }
        return descriptor >= 0
    }

    /// The other keepers have checked the copy, so the next start takes it for the original.
    func claim() { if exchange(&isCopied, with: false) { origin.claim() } }

    /// Gives a host of a new cluster the registers of a backup. Returns whether they are durable.
    package func restore(_ contents: RegisterContents) -> Bool {
        var keeper = RegisterKeeper(Keeper(host: 0, number: 0))
        keeper.install(contents, epoch: 0)
        return store(&keeper, incarnation: 0)
    }

    func close() { if descriptor >= 0 { Glibc.close(exchange(&descriptor, with: -1)) } }

    private func header(_ incarnation: UInt64) -> [UInt8] {
        let header = Header(cluster: (cluster.high, cluster.low), incarnation: incarnation, length: UInt64(length))
        return DirectoryFile.summed(Self.heading + Self.headers.encode(header))
    }
    private static func batch(_ records: [RegisterKeeper.Record]) -> [UInt8] {
        let bytes = batches.encode(records)
        return DirectoryFile.summed(withUnsafeBytes(of: UInt32(bytes.count).littleEndian, Array.init) + bytes)
    }
    private static func checked(_ bytes: ArraySlice<UInt8>) -> [UInt8]? { DirectoryFile.checked(Array(bytes)) }
}
