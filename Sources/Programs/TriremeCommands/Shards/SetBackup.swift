// `trireme backup` of a whole cluster with shards. The directory gets its name when every shard is in it.
import CTrireme
import Glibc
import Trireme
import TriremeShards
import TriremeStorage
import TriremeTerminal

struct SetBackup {
    let copier: SnapshotCopier
    let key: String?
    let pool: String?
    let credentials: RemoteCredentials
    /// The host that the operator has named.
    let host: any ReplicaLink
    /// Its admin address, unless it is on this machine.
    let address: String?
    let loss: AcceptedLoss

    func write(to name: String) throws {
        guard name != "-" else {
            throw CLIError("a backup of all shards is a directory: name a new one, or one shard with --shard")
        }
        let target = String(name.dropLast(name.reversed().prefix { $0 == "/" }.count))
        let (file, skipped) = try shardsToCopy()
        let sources = try ShardSources(file, asked: host, credentials)
        // From here on a signal lets this process remove what it has written.
        Interruption.hold()
        let partial = "\(target).partial-\(getpid())"
        guard mkdir(partial, 0o700) == 0 else {
            throw CLIError("\(partial) cannot be made (\(String(cString: strerror(errno))))")
        }
        do {
            let set =
                try copy(file, skipped, from: sources, to: partial, pausesBriefly: true)
                ?? copyAgain(file, skipped, from: sources, to: partial)
            // ◆ This host may lack a shard, or be wrong in thinking that no other one runs transactions.
            let proof = try SetProof(set, in: partial, key: key)
            guard proof.lastOwner < file.nextShardID else {
                throw CLIError(
                    "keys have moved to shard \(proof.lastOwner), which the host did not know: try again, or ask another host"
                )
            }
            try proof.check(accepting: copier.allowsStale ? .everything : loss)
            try set.write(to: partial)
            try Backup.checkNew(target)
            guard rename(partial, target) == 0, trm_directory_sync(target + "/..") == 0 else {
                throw CLIError("\(target) cannot be made (\(String(cString: strerror(errno))))")
            }
        } catch {
            Self.empty(partial)
            rmdir(partial)
            throw CLIError("\(error); no backup was written")
        }
        Terminal.say(
            "\(target) has all \(file.shards.count) shards\(skipped.isEmpty ? "" : " that answer, with all keys")")
    }

    /// The set lists a shard as removed if it does not answer and owns no range. The proof finds out if it has one after all ◆.
    private func shardsToCopy() throws -> (file: Configuration, skipped: [Int]) {
        let answer = copier.allowsStale ? nil : try? host.ask("dispensable")
        var file = try ClusterFile.parse(try host.ask("file").utf8)
        let skipped = (answer ?? "").split(separator: "\t").compactMap { RemovedShard(String($0)) }.filter {
            file.shard($0.id) != nil
        }
        for shard in skipped {
            Terminal.complain(
                "shard \(shard.id) does not answer and owns no range, so the backup has neither that shard nor its events"
            )
            file.shards.removeAll { $0.id == shard.id }
            file.removedShards.append(shard)
        }
        return (file, skipped.map(\.id))
    }

    /// - Parameter pausesBriefly: transactions go on once all snapshots have begun. Otherwise they wait until all are copied.
    /// - Returns: `nil` where a copy may be of a time after that short pause ◆.
    private func copy(
        _ file: Configuration, _ skipped: [Int], from sources: ShardSources, to directory: String, pausesBriefly: Bool
    )
        throws -> BackupSet?
    {
        let pause =
            copier.allowsStale
            ? nil
            : try BackupPause(
                address.map { try credentials.link(to: RemoteAddress($0), like: host as? RemoteReplica) } ?? host,
                skipping: skipped)
        defer { try? pause?.end() }
        let (copier, key, pool) = (copier, key, pool)
        @Sendable func place(of shard: Int) throws -> BackupPlace {
            try BackupPlace.file(BackupSet.file(ofShard: shard, in: directory)).encrypted(withKeyFile: key).pooled(
                in: pool)
        }
        var copies: [Int: (host: Int, value: BackupDescription)]
        if pausesBriefly, pause?.isHolding == true {
            let begun = try sources.eachShard { _, link in
                let request = try copier.request(at: link)
                return (request, try copier.awaitBegin(of: request, at: link))
            }
            if begun.values.allSatisfy({ $0.value.1 != nil }) { try pause?.end() }
            do {
                copies = try sources.eachShard(at: begun.mapValues(\.host)) { shard, link in
                    try copier.copy(begun[shard]?.value.0 ?? "", from: link, to: place(of: shard))
                }
            } catch let error where !(error is SnapshotCopier.Interrupted) {
                Terminal.complain("\(error)")
                return nil
            }
            guard pause?.isHolding == true || copies.allSatisfy({ $1.value.slot <= begun[$0]?.value.1 ?? 0 }) else {
                return nil
            }
        } else {
            copies = try sources.eachShard { try copier.copy(from: $1, to: place(of: $0)) }
        }
        try pause?.end()
        let registers = RegisterBackup(in: directory, keyFile: key)
        do {
            if let contents = try RegisterCopier(host: host, allowsStale: copier.allowsStale).contents() {
                try registers.write(contents)
                Terminal.say("registers: \(contents.values.count)")
            }
        } catch let error as CLIError where copier.allowsStale {
            Terminal.complain("this backup has no registers, since \(error)")
        }
        return try BackupSet(of: file, registers: try registers.read()?.checksum) { shard in
            guard let (host, found) = copies[shard.id] else { throw CLIError("shard \(shard.id) was not copied") }
            Terminal.say(
                "shard \(shard.id): the state at slot \(found.slot), \(Format.grouped(found.totalBytes)) bytes, from host \(host)"
            )
            return found
        }
    }

    private func copyAgain(_ file: Configuration, _ skipped: [Int], from sources: ShardSources, to directory: String)
        throws -> BackupSet
    {
        Terminal.complain(
            "a snapshot was replaced or lost before it was copied: beginning again, and transactions wait until all are copied"
        )
        Self.empty(directory)
        guard let set = try copy(file, skipped, from: sources, to: directory, pausesBriefly: false) else {
            throw SnapshotCopier.Interrupted()
        }
        return set
    }

    private static func empty(_ directory: String) {
        for entry in (try? DirectoryEntries.names(in: directory)) ?? [] { unlink("\(directory)/\(entry)") }
    }
}
