// The backups of all shards of a cluster: a directory with one file for each shard, and the list set.json, which is written last.
import CTrireme
import FoundationEssentials
import Glibc
import TriremeStorage

package struct BackupSet: Codable, Sendable {
    package struct Part: Codable, Sendable {
        package let shard: Int
        package let ranges: [ClosedRange<Int>]
        package let slot: UInt64
        /// The shard's time at that slot, in microseconds since 1970.
        package let timestamp: UInt64
        package let checksum: UInt32
    }

    package static let plainFormat: String = "trireme-backup-set/1"
    /// A release without registers refuses such a set, and does not silently leave them out.
    package static let registersFormat: String = "trireme-backup-set/2"

    package let format: String
    package let clusterID: String
    package let shards: [Part]
    /// As the cluster file has them. A release without removals finds that the shards lack ranges, and refuses the set.
    package let removedShards: [String]?
    /// The checksum of the file `registers`; `nil` where the cluster has never used any.
    package let registers: UInt32?
    /// Whether the files are proved to be of one moment. Earlier releases ignore it, and their sets lack it.
    package let isOneMoment: Bool?
    package var removed: [RemovedShard] { removedShards?.compactMap(RemovedShard.init) ?? [] }

    package static func file(ofShard shard: Int, in directory: String) -> String {
        "\(directory)/\(ShardDisks.name(shard))"
    }
    package static func list(in directory: String) -> String { directory + "/set.json" }

    // MARK: Writing

    /// - Parameter copies: describes the file of each shard.
    package init(
        of cluster: Configuration, copies: [Int: BackupDescription], registers: UInt32? = nil, isOneMoment: Bool = false
    ) throws {
        // A single file is of one moment, however it was made.
        self.isOneMoment = isOneMoment || cluster.shards.count == 1 && registers == nil
        (format, self.registers) = (registers == nil ? Self.plainFormat : Self.registersFormat, registers)
        clusterID = "\(cluster.clusterID)"
        removedShards = cluster.removedShards.isEmpty ? nil : cluster.removedShards.map(\.description)
        shards = try cluster.shards.map { shard in
            guard let found = copies[shard.id] else { preconditionFailure("shard \(shard.id) was not copied") }
            try Self.checkOwner(found, is: shard, of: cluster.clusterID)
            return Part(
                shard: shard.id, ranges: shard.ranges, slot: found.slot, timestamp: found.timestamp,
                checksum: found.checksum)
        }
    }

    package func write(to directory: String) throws {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.prettyPrinted, .sortedKeys, .withoutEscapingSlashes]
        let path = Self.list(in: directory)
        try Backup.checkNew(path)
        guard SmallFile(path: path).write(Array(try encoder.encode(self)) + [10]), trm_directory_sync(directory) == 0
        else { throw Self.failure("\(path) cannot be written") }
    }

    /// Makes a set's directory under another name, and renames it when `fill` has written the files. A failure leaves nothing behind.
    package static func writeDirectory(_ name: String, fill: (_ partial: String) throws -> BackupSet) throws {
        let target = String(name.dropLast(name.reversed().prefix { $0 == "/" }.count))
        let partial = "\(target).partial-\(getpid())"
        try Backup.checkNew(target)
        guard mkdir(partial, 0o700) == 0 else { throw failure("\(partial) cannot be made") }
        do {
            try fill(partial).write(to: partial)
            try Backup.checkNew(target)
            guard rename(partial, target) == 0, trm_directory_sync(target + "/..") == 0 else {
                throw failure("\(target) cannot be made")
            }
        } catch {
            empty(partial)
            rmdir(partial)
            throw error
        }
    }

    package static func empty(_ directory: String) {
        for entry in (try? DirectoryEntries.names(in: directory)) ?? [] { unlink("\(directory)/\(entry)") }
    }

    private static func failure(_ what: String) -> TriremeError {
        TriremeError(.storage, "\(what) (\(String(cString: strerror(errno))))")
    }

    /// A shard's ID covers its number and its ranges.
    package static func checkOwner(_ found: BackupDescription, is shard: Configuration.Shard, of cluster: ClusterID)
        throws
    {
        guard found.owner.cluster != "\(shard.clusterID(in: cluster))" else { return }
        throw TriremeError(
            .invalidArgument,
            "the file \(ShardDisks.name(shard.id)) is not a backup of shard \(shard.id) of the cluster \(cluster) with these ranges: use the "
                + "files of one cluster, each under its shard's name")
    }
}
