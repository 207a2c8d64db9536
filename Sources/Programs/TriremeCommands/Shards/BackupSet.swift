// The backups of all shards of a cluster: a directory with one file for each shard, and the list set.json, which is written last.
import CTrireme
import FoundationEssentials
import Glibc
import Trireme
import TriremeRuntime
import TriremeShards
import TriremeStorage
import TriremeTerminal

package struct BackupSet: Codable, Sendable {
    package struct Part: Codable, Sendable {
        package let shard: Int
        package let ranges: [ClosedRange<Int>]
        package let slot: UInt64
        /// The shard's time at that slot, in microseconds since 1970.
        package let timestamp: UInt64
        package let checksum: UInt32
    }

    private static let plainFormat: String = "trireme-backup-set/1"
    /// A release without registers refuses such a set, and does not silently leave them out.
    private static let registersFormat: String = "trireme-backup-set/2"

    private let format: String
    package let clusterID: String
    package let shards: [Part]
    /// As the cluster file has them. A release without removals finds that the shards lack ranges, and refuses the set.
    private let removedShards: [String]?
    /// The checksum of the file `registers`; `nil` where the cluster has never used any.
    private let registers: UInt32?
    var removed: [RemovedShard] { removedShards?.compactMap(RemovedShard.init) ?? [] }

    package static func file(ofShard shard: Int, in directory: String) -> String {
        "\(directory)/\(ShardDisks.name(shard))"
    }
    private static func list(in directory: String) -> String { directory + "/set.json" }

    static func isDirectory(_ path: String) -> Bool {
        var facts = stat()
        return path != "-" && stat(path, &facts) == 0 && facts.st_mode & S_IFMT == S_IFDIR
    }

    // MARK: Writing

    /// - Parameter backup: describes the file of a shard.
    package init(
        of cluster: Configuration, registers: UInt32? = nil, backup: (Configuration.Shard) throws -> BackupDescription
    ) throws {
        (format, self.registers) = (registers == nil ? Self.plainFormat : Self.registersFormat, registers)
        clusterID = "\(cluster.clusterID)"
        removedShards = cluster.removedShards.isEmpty ? nil : cluster.removedShards.map(\.description)
        shards = try cluster.shards.map { shard in
            let found = try backup(shard)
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
        else { throw CLIError("\(path) cannot be written (\(String(cString: strerror(errno))))") }
    }

    // MARK: Reading

    /// Reads the list, and refuses one that lacks a shard.
    package init(in directory: String) throws {
        let path = Self.list(in: directory)
        guard let bytes = try SmallFile(path: path).read() else {
            throw CLIError(
                "\(directory) has no set.json, so it is not a whole backup of a cluster with shards: name another directory, or run trireme "
                    + "backup collect on files that you have made one by one")
        }
        guard let set = try? JSONDecoder().decode(Self.self, from: Data(bytes)),
            set.format == (set.registers == nil ? Self.plainFormat : Self.registersFormat),
            let cluster = ClusterID(set.clusterID)
        else { throw CLIError("\(path) is damaged, or of a newer release: name another backup") }
        do {
            _ = try ShardMap(
                cluster: cluster,
                founding: set.shards.map { .init(id: $0.shard, cluster: cluster, ranges: $0.ranges, addresses: []) },
                removed: set.removed)
        } catch {
            throw CLIError("\(path) does not list a whole cluster (\(error.message)): name another backup")
        }
        self = set
    }

    /// Reads a shard's whole file.
    package static func check(shard: Int, in directory: String, key: String?, pool: String? = nil) throws
        -> BackupDescription
    {
        let path = file(ofShard: shard, in: directory)
        guard access(path, F_OK) == 0 else {
            throw CLIError("\(path) is missing, and a cluster needs the backups of all its shards: put it there")
        }
        var progress = ByteProgress()
        return try Backup.check(BackupPlace.file(path).encrypted(withKeyFile: key).pooled(in: pool)) {
            progress.tell("reading", $0, of: $1)
        }
    }

    func readRegisters(in directory: String, key: String?) throws -> RegisterContents? {
        guard let registers else { return nil }
        let file = RegisterBackup(in: directory, keyFile: key)
        guard let found = try file.read(), found.checksum == registers else {
            throw CLIError("\(file.path) is missing, or of another backup than set.json: use the files of one backup")
        }
        guard found.contents.cluster == clusterID else {
            throw CLIError(
                "\(file.path) is of the cluster \(found.contents.cluster.printable), and the shards of \(clusterID): use the files of one cluster"
            )
        }
        return found.contents
    }

    /// Reads the files of all shards, and refuses one that is missing, damaged, or of another set.
    package func verify(in directory: String, key: String?, pool: String? = nil) throws {
        for part in shards {
            let found = try Self.check(shard: part.shard, in: directory, key: key, pool: pool)
            try Self.checkOwner(found, is: .init(id: part.shard, hosts: [], ranges: part.ranges), of: cluster)
            // ◆ Hosts with different files of one shard would begin it with different states.
            guard found.checksum == part.checksum && found.slot == part.slot else {
                throw CLIError(
                    "\(Self.file(ofShard: part.shard, in: directory)) is of another backup than set.json (it has slot \(found.slot), and the list "
                        + "says \(part.slot)): use the files of one backup")
            }
            // No key protects the list, and its times are printed.
            guard found.timestamp == part.timestamp else {
                throw CLIError(
                    "set.json has another time for shard \(part.shard) than its file, which is of \(utcText(microseconds: found.timestamp)): "
                        + "somebody has changed the list, so check that this is the backup that you want, and make a new list with trireme backup collect"
                )
            }
        }
        _ = try readRegisters(in: directory, key: key)
    }

    /// Refuses the file of a cluster that cannot begin with this set.
    package func check(founding new: Configuration) throws {
        // ◆ With other ranges a key would be looked for in a shard that does not have it.
        let old = shards.map { Configuration.Shard(id: $0.shard, hosts: [], ranges: $0.ranges) }
        guard new.shards.map({ $0.clusterID(in: cluster) }) == old.map({ $0.clusterID(in: cluster) }),
            new.removedShards == removed
        else {
            let listed = shards.map { part in
                "shard \(part.shard) has "
                    + (part.ranges.isEmpty
                        ? "[]" : part.ranges.map { "[\($0.lowerBound), \($0.upperBound)]" }.joined(separator: ", "))
            }
            throw CLIError(
                "the new cluster's file has other shards or ranges than the backup, in which \(listed.joined(separator: "; ")): write these "
                    + "into it" + (removedShards == nil ? "" : ", and copy removedShards from set.json"))
        }
        try new.checkFounds()
        // ◆ So hosts that begin with different sets are unknown senders to each other, and none can found a shard empty.
        let identity = LogIdentity(clusterLow: new.clusterID.low, clusterHigh: new.clusterID.high, replica: .init(0))
        guard identity.beginsWithBackup, UInt32(truncatingIfNeeded: new.clusterID.low) == checksum,
            new.clusterID != cluster
        else {
            throw CLIError(
                "the new cluster's clusterID does not belong to this backup: write \"clusterID\": \"\(drawClusterID())\" into its file, the "
                    + "same at every host. Each run draws another one, and any of them will do")
        }
    }

    package func drawClusterID() -> String { LogIdentity.drawCluster(backupChecksum: checksum) }

    private var cluster: ClusterID { ClusterID(clusterID) ?? ClusterID(high: 0, low: 0) }

    /// Of all files. A new cluster's clusterID ends with it, so never change how it is made.
    private var checksum: UInt32 {
        let words =
            shards.flatMap { [UInt64($0.shard), $0.slot, UInt64($0.checksum)].map(\.littleEndian) }
            + (registers.map { [UInt64($0).littleEndian] } ?? [])
        return words.withUnsafeBytes { trm_crc32c(0, $0.baseAddress!, $0.count) }
    }

    /// A shard's ID covers its number and its ranges.
    private static func checkOwner(_ found: BackupDescription, is shard: Configuration.Shard, of cluster: ClusterID)
        throws
    {
        guard found.owner.cluster != "\(shard.clusterID(in: cluster))" else { return }
        throw CLIError(
            "the file \(ShardDisks.name(shard.id)) is not a backup of shard \(shard.id) of the cluster \(cluster) with these ranges: use the "
                + "files of one cluster, each under its shard's name")
    }
}
