// `trireme restore` of one host of a new cluster with shards.
import Glibc
import Trireme
import TriremeShards
import TriremeStorage
import TriremeTerminal

package struct SetRestore {
    private let configuration: Configuration
    private let host: Int
    private let data: String

    package init(_ configuration: Configuration, host: Int, data: String) {
        (self.configuration, self.host, self.data) = (configuration, host, data)
    }

    /// Checks the whole set and all directories before it writes anything.
    ///
    /// - Parameter only: restores this shard alone.
    package func restore(
        from directory: String, only: Int? = nil, key: String? = nil, pool: String? = nil,
        accepting loss: AcceptedLoss = AcceptedLoss()
    ) throws {
        guard BackupSet.isDirectory(directory) else {
            throw CLIError(
                "the new cluster has shards, and \(directory) is not a directory: name the one that trireme backup has written without --shard"
            )
        }
        let set = try BackupSet(in: directory)
        try set.check(founding: configuration)
        let parts = try HostPlan(configuration, host: host, dataDirectory: data).parts.filter {
            only ?? $0.shard == $0.shard
        }
        guard !parts.isEmpty else {
            throw CLIError(
                only.map { configuration.absence(ofShard: $0, at: host) } ?? "host \(host) has no shard to restore")
        }
        try parts.forEach(checkIsNew)
        try set.verify(in: directory, key: key, pool: pool)
        try SetProof(set, in: directory, key: key).check(accepting: loss)
        if let warning = set.skewWarning { Terminal.complain("trireme restore: \(warning)") }
        try DirectoryEntries.makeDirectories(data)
        // A host that has run may have votes in that file.
        if let registers = try set.readRegisters(in: directory, key: key),
            try DirectoryFile(in: data, of: configuration.clusterID).read()?.directory == nil,
            !RegisterFile(in: data, of: configuration.clusterID).restore(registers)
        {
            throw CLIError("\(data)/\(RegisterFile.name) cannot be written (\(String(cString: strerror(errno))))")
        }
        for part in parts {
            var progress = ByteProgress()
            let place = try BackupPlace.file(BackupSet.file(ofShard: part.shard, in: directory)).encrypted(
                withKeyFile: key
            ).pooled(in: pool)
            do {
                let found = try ReplicaHost.restore(
                    part.configuration, replica: part.member, dataDirectory: part.directory, from: place,
                    set: (set.shards.first { $0.shard == part.shard }?.checksum, configuration.clusterID)
                ) { progress.tell("writing the state", $0, of: $1) }
                Terminal.say("shard \(part.shard): \(part.directory) begins with the state at slot \(found.slot)")
            } catch {
                throw CLIError(
                    "shard \(part.shard): \(error); then restore it, and each later shard of this host, with --shard")
            }
        }
    }

    private func checkIsNew(_ part: HostPlan.Part) throws {
        if let refusal = part.refusal { throw part.explain(refusal) }
        // A backup knows none of the votes that this host has cast since.
        if let record = try HostDirectory.record(at: data), record[part.shard]?.stage == .started {
            throw CLIError(
                "shard \(part.shard) has run in \(data): for a new cluster name an empty directory; if its disk was lost, start the host with --join; to finish an interrupted restore, give --shard"
            )
        }
        let stage = try DirectoryStage(of: part.directory)
        guard stage != .restoring, stage.refusalOfFormat(part.directory) != nil else { return }
        throw CLIError(
            "\(part.directory) is not empty: name an empty directory, or finish an interrupted restore with --shard for each shard that it has not restored"
        )
    }
}
