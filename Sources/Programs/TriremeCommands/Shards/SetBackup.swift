// `trireme backup` of a whole cluster with shards. The directory gets its name when every shard is in it.
import CTrireme
import Glibc
import Trireme
import TriremeStorage
import TriremeTerminal

struct SetBackup {
    let copier: SnapshotCopier
    let key: String?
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
        let file = try ClusterFile.parse(try host.ask("file").utf8)
        // ◆ The backup would lack that shard, and seem whole.
        _ = try host.ask("knows-all")
        let asked = try host.hostStatus().host
        var sources = Sources(backup: self, file: file, asked: asked, earlier: host as? RemoteReplica)
        // From here on a signal lets this process remove what it has written.
        Interruption.hold()
        let partial = "\(target).partial-\(getpid())"
        guard mkdir(partial, 0o700) == 0 else {
            throw CLIError("\(partial) cannot be made (\(String(cString: strerror(errno))))")
        }
        do {
            let pause =
                copier.allowsStale
                ? nil
                : try BackupPause(
                    address.map { try credentials.link(to: RemoteAddress($0), like: host as? RemoteReplica) } ?? host)
            defer { try? pause?.end() }
            let set = try BackupSet(of: file) { shard in
                try sources.copy(shard, to: .file(BackupSet.file(ofShard: shard.id, in: partial)))
            }
            try pause?.end()
            _ = try host.ask("knows-all")
            // ◆ This host may be wrong in thinking that no other one runs transactions.
            try SetProof(set, in: partial, key: key).check(accepting: copier.allowsStale ? .everything : loss)
            try set.write(to: partial)
            try Backup.checkNew(target)
            guard rename(partial, target) == 0, trm_directory_sync(target + "/..") == 0 else {
                throw CLIError("\(target) cannot be made (\(String(cString: strerror(errno))))")
            }
        } catch {
            for entry in (try? DirectoryEntries.names(in: partial)) ?? [] { unlink("\(partial)/\(entry)") }
            rmdir(partial)
            throw CLIError("\(error); no backup was written")
        }
        Terminal.say("\(target) has all \(file.shards.count) shards")
    }

    /// The hosts that can give a shard's state.
    private struct Sources {
        let backup: SetBackup
        let file: Configuration
        let asked: Int
        /// Has the user's secret, which is asked for once.
        var earlier: RemoteReplica?
        /// Hosts that have failed to give a shard. They are asked last, since each may cost a timeout.
        var failed: Set<Int> = []

        var reachesOthers: Bool { file.tls != nil && file.usersFile != nil }

        /// Tries the host that was named first, and then the shard's other hosts.
        mutating func copy(_ shard: Configuration.Shard, to place: BackupPlace) throws -> BackupDescription {
            let place = try place.encrypted(withKeyFile: backup.key)
            let hosts = shard.members.filter { $0.role != .witness }.map(\.host)
            guard hosts.contains(asked) || reachesOthers else {
                throw CLIError(
                    "host \(asked) does not run shard \(shard.id), and another host gives a backup only with tls and usersFile in the cluster file: "
                        + "set those, or back up each shard on one of its hosts with --shard, and run trireme backup collect"
                )
            }
            var refusals: [String] = []
            func rank(_ host: Int) -> Int { failed.contains(host) ? 2 : host == asked ? 0 : 1 }
            for host in hosts.sorted(by: { rank($0) < rank($1) }) where host == asked || reachesOthers {
                if !refusals.isEmpty {
                    Terminal.complain("shard \(shard.id): \(refusals[refusals.count - 1]); asking host \(host)")
                }
                do {
                    let found = try backup.copier.copy(from: try link(to: shard.id, at: host), to: place)
                    Terminal.say(
                        "shard \(shard.id): the state at slot \(found.slot), \(Format.grouped(found.lengthBytes)) bytes, from host \(host)"
                    )
                    return found
                } catch {
                    guard !Interruption.isPending else { throw SnapshotCopier.Interrupted() }
                    refusals.append("host \(host): \(error)")
                    failed.insert(host)
                }
            }
            throw CLIError("no host gives shard \(shard.id) (\(refusals.joined(separator: "; ")))")
        }

        private mutating func link(to shard: Int, at host: Int) throws -> any ReplicaLink {
            guard host != asked else { return try backup.host.link(toShard: shard) }

            guard let address = file.member(host)?.reachableAdminAddress else {
                throw CLIError("it has no adminAddress that this machine reaches")
            }
            try backup.credentials.check(for: RemoteAddress(address))
            let link = try backup.credentials.link(to: RemoteAddress(address), like: earlier)
            earlier = link
            return link.link(toShard: shard)
        }
    }
}
