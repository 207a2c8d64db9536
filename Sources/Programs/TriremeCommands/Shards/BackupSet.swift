// Reads and checks the backup of all shards of a cluster, for `trireme backup verify`, `collect` and `trireme restore`.
import CTrireme
import FoundationEssentials
import Glibc
import Trireme
import TriremeRuntime
import TriremeShards
import TriremeStorage
import TriremeTerminal

extension BackupSet {
    package static func isDirectory(_ path: String) -> Bool {
        var facts = stat()
        return path != "-" && stat(path, &facts) == 0 && facts.st_mode & S_IFMT == S_IFDIR
    }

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

    /// What a reader has to know of a set that is not of one moment.
    var skewWarning: String? {
        guard isOneMoment != true, shards.count > 1 || registers != nil else { return nil }
        return "the files may be of different moments, so this backup may have a write and lack an earlier one"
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
}
