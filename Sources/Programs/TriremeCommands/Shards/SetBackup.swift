// `trireme backup` of a whole cluster with shards. The directory gets its name when every shard is in it.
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
        let (file, skipped) = try shardsToCopy()
        let sources = try ShardSources(file, asked: host, credentials)
        // From here on a signal lets this process remove what it has written.
        Interruption.hold()
        var warning: String?
        do {
            try BackupSet.writeDirectory(name) { partial in
                let set = try copy(file, from: cluster(sources, skipping: skipped, in: partial))
                // ◆ This host may lack a shard, or be wrong in thinking that no other one runs transactions.
                let proof = try SetProof(set, in: partial, key: key)
                guard proof.lastOwner < file.nextShardID else {
                    throw CLIError(
                        "keys have moved to shard \(proof.lastOwner), which the host did not know: try again, or ask another host"
                    )
                }
                try proof.check(accepting: copier.allowsStale ? .everything : loss)
                warning = set.skewWarning
                return set
            }
        } catch {
            throw CLIError("\(error); no backup was written")
        }
        if let warning { Terminal.complain("trireme backup: as accepted, \(warning)") }
        Terminal.say(
            "\(name) has all \(file.shards.count) shards\(skipped.isEmpty ? "" : " that answer, with all keys")"
                + (warning == nil ? ", as they were at one moment" : ""))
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

    private func cluster(_ sources: ShardSources, skipping skipped: [Int], in directory: String) -> LinkedCluster {
        LinkedCluster(
            shards: sources, copier: copier, registers: RegisterCopier(host: host, allowsStale: copier.allowsStale),
            directory: directory,
            beginPause: {
                try BackupPause(
                    address.map { try credentials.link(to: RemoteAddress($0), like: host as? RemoteReplica) } ?? host,
                    skipping: skipped)
            },
            place: { [key, pool] in
                try BackupPlace.file(BackupSet.file(ofShard: $0, in: directory)).encrypted(withKeyFile: key)
                    .pooled(in: pool)
            })
    }

    private func copy(_ file: Configuration, from cluster: LinkedCluster) throws -> BackupSet {
        let capture = try copier.allowsStale ? nil : captureMoment(of: cluster)
        let (copies, contents) = try capture.map { ($0.copies, $0.registers) } ?? copySeparately(from: cluster)
        let registers = RegisterBackup(in: cluster.directory, keyFile: key)
        if let contents {
            try registers.write(contents)
            Terminal.say("registers: \(contents.values.count)")
        }
        for (shard, found) in copies.sorted(by: { $0.key < $1.key }) {
            Terminal.say(
                "shard \(shard): the state at slot \(found.slot), \(Format.grouped(found.totalBytes)) bytes"
                    + (cluster.shards.host(of: shard).map { ", from host \($0)" } ?? ""))
        }
        return try BackupSet(
            of: file, copies: copies, registers: try registers.read()?.checksum, isOneMoment: capture != nil)
    }

    /// Returns `nil` where the shards have no common moment, and the operator has accepted that.
    private func captureMoment(of cluster: LinkedCluster) throws -> SetCapture? {
        do { return try SetCapture.take(of: cluster) } catch let error
            where error is SetCapture.NoMoment || error is LinkedCluster.EarlierRelease
        {
            guard loss.skew else {
                throw CLIError(
                    "\(error). With --accept-skew you get a backup that may have a write and lack an earlier one")
            }
            cluster.discardAttempt("\(error)")
            return nil
        }
    }

    /// Each shard takes its snapshot when it can. Transactions wait until all are copied, unless the copies may be stale.
    private func copySeparately(from cluster: LinkedCluster) throws -> ([Int: BackupDescription], RegisterContents?) {
        var copies: [Int: BackupDescription] = [:]
        func copyAll() throws {
            copies = try cluster.shards.eachShard { [copier, place = cluster.place] shard, _, link in
                try copier.copy(from: link, to: place(shard))
            }
        }
        if copier.allowsStale { try copyAll() } else { try cluster.pausingTransactions(copyAll) }
        do { return (copies, try cluster.registers.contents()) } catch let error as CLIError where copier.allowsStale {
            Terminal.complain("this backup has no registers, since \(error)")
            return (copies, nil)
        }
    }
}
