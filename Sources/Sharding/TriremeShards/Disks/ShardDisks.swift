import Glibc
// Where a host keeps the directories of its shards.
import TriremeCore
import TriremePlacement

package struct ShardDisks {
    /// The disks, or the data directory where the host lists none.
    private let roots: [String]
    /// The listed disks that are not directories.
    private let absent: [String]
    /// The paths of the shards' directories that are there.
    private let found: [Int: [String]]

    /// - Throws: where the host has data that this configuration would leave behind ◆.
    package init(of host: Configuration.Member, dataDirectory: String, _ whole: Configuration) throws(TriremeError) {
        guard !dataDirectory.isEmpty else {
            throw TriremeError(.dataDirectory, "the data directory is \"\"; a path is needed, such as /var/lib/trireme")
        }
        roots = host.disks.isEmpty ? [dataDirectory] : host.disks
        absent = host.disks.filter { access($0 + "/.", F_OK) != 0 && [ENOENT, ENOTDIR].contains(errno) }
        var (found, seen) = ([Int: [String]](), Set<[UInt64]>())
        for root in roots + [dataDirectory] {
            var facts = stat()
            guard stat(root, &facts) == 0, seen.insert([UInt64(facts.st_dev), UInt64(facts.st_ino)]).inserted else {
                continue
            }
            guard access(root + "/superblock", F_OK) != 0, access(root + "/memory", F_OK) != 0 else {
                throw TriremeError(
                    .dataDirectory,
                    "\(root) is the directory of one replica, and a host with shards keeps one for each shard in it: name the directory "
                        + "above a shard's, or move the files of a cluster without shards into \(root)/shard-0")
            }
            for (shard, path) in Self.directories(in: root) { found[shard, default: []].append(path) }
        }
        let removed = whole.removedShards.map(\.id)
        if let (shard, paths) = found.filter({ whole.shard($0.key) == nil && !removed.contains($0.key) }).min(by: {
            $0.key < $1.key
        }) {
            throw TriremeError(
                .dataDirectory,
                "\(paths[0]) has the data of shard \(shard), which the configuration does not list; a shard keeps its id and its ranges "
                    + "for ever: list it again, or move that directory away if it is of another cluster")
        }
        self.found = found
    }

    /// The shards that have a directory in `root`, by rising number.
    package static func directories(in root: String) -> [(shard: Int, path: String)] {
        DiskDevice.names(in: root).compactMap { name in
            guard let shard = Int(name.dropFirst("shard-".count)), name == Self.name(shard) else { return nil }
            return (shard, root + "/" + name)
        }.sorted { $0.0 < $1.0 }
    }
    package static func name(_ shard: Int) -> String { "shard-\(shard)" }

    /// A shard stays on the disk where its directory is, whatever the configuration says by now.
    ///
    /// - Parameter place: among the shards of this host.
    package func directory(of shard: Configuration.Shard, place: Int) -> String {
        found[shard.id]?.first ?? roots[shard.disk ?? place % roots.count] + "/" + Self.name(shard.id)
    }

    /// Why that directory must not be used.
    func refusal(of shard: Int, at directory: String) -> TriremeError? {
        if let disk = absent.first(where: { directory == $0 + "/" + Self.name(shard) }) {
            return TriremeError(
                .dataDirectory,
                "\(disk), which is to hold \(Self.name(shard)), is not a directory. If its disk is not mounted, mount it. "
                    + "Otherwise make the directory, or correct disks in the \(.clusterFile)", cause: PassingCause())
        }
        guard let paths = found[shard], paths.count > 1 else { return nil }
        return TriremeError(
            .dataDirectory,
            "it has two directories, \(paths[0]) and \(paths[1]): move away the one that it did not run in last")
    }
}
