// The hosts that can give the states of all shards for one backup.
import Dispatch
import Synchronization
import Trireme
import TriremeShards
import TriremeTerminal

/// Its work on a shard runs on a thread of its own, with a link of its own.
final class ShardSources: @unchecked Sendable {
    private let file: Configuration
    private let asked: (id: Int, link: any ReplicaLink)
    private let credentials: RemoteCredentials
    /// It guards `earlier`, so that the user's secret is asked for once.
    private let linking: DispatchQueue = DispatchQueue(label: "trireme-links")
    private var earlier: RemoteReplica?
    /// Hosts that have failed to give a shard. They are asked last, since each may cost a timeout.
    private let failed: Mutex<Set<Int>> = Mutex([])
    /// By shard, the host at which the last work has succeeded.
    private let chosen: Mutex<[Int: Int]> = Mutex([:])

    /// It refuses a cluster with shards that it cannot reach, and asks for the user's secret where it needs one.
    ///
    /// - Parameter link: to the host that the operator has named.
    init(_ file: Configuration, asked link: any ReplicaLink, _ credentials: RemoteCredentials) throws {
        (self.file, asked, self.credentials, earlier) = (
            file, (try link.hostStatus().host, link), credentials, link as? RemoteReplica
        )
        for shard in file.shards where !hosts(of: shard).contains(asked.id) {
            guard let other = hosts(of: shard).first else {
                throw CLIError(
                    "host \(asked.id) does not run shard \(shard.id), and another host gives a backup only with tls and usersFile in the cluster file: "
                        + "set those, or back up each shard on one of its hosts with --shard, and run trireme backup collect with --accept-skew"
                )
            }
            _ = try? self.link(to: shard.id, at: other)
        }
    }

    /// The host that was named comes first.
    private func hosts(of shard: Configuration.Shard) -> [Int] {
        let (failed, reachesOthers) = (failed.withLock { $0 }, file.tls != nil && file.usersFile != nil)
        func rank(_ host: Int) -> Int { failed.contains(host) ? 2 : host == asked.id ? 0 : 1 }
        return shard.members.filter { $0.role != .witness && ($0.host == asked.id || reachesOthers) }.map(\.host).sorted
        { rank($0) < rank($1) }
    }

    func host(of shard: Int) -> Int? { chosen.withLock { $0[shard] } }
    func noteFailure(of host: Int) { failed.withLock { _ = $0.insert(host) } }

    /// Does the work for all shards side by side, each at the first of its hosts at which it succeeds.
    func eachShard<Value: Sendable>(
        _ work: @escaping @Sendable (_ shard: Int, _ host: Int, any ReplicaLink) throws -> Value
    ) throws -> [Int: Value] {
        let shards = Dictionary(uniqueKeysWithValues: file.shards.map { ($0.id, $0) })
        return try sideBySide(shards, atOnce: SetCapture.copiesAtOnce) { [self] in
            try first(of: hosts(of: $1), shard: $0, work)
        }
    }

    private func first<Value>(of hosts: [Int], shard: Int, _ work: (Int, Int, any ReplicaLink) throws -> Value) throws
        -> Value
    {
        var refusals: [String] = []
        for host in hosts {
            if let last = refusals.last { Terminal.complain("shard \(shard): \(last); asking host \(host)") }
            do {
                let value = try work(shard, host, try link(to: shard, at: host))
                chosen.withLock { $0[shard] = host }
                return value
            } catch {
                guard !Interruption.isPending else { throw SnapshotCopier.Interrupted() }
                refusals.append("host \(host): \(error)")
                noteFailure(of: host)
            }
        }
        throw CLIError("no host gives shard \(shard) (\(refusals.joined(separator: "; ")))")
    }

    private func link(to shard: Int, at host: Int) throws -> any ReplicaLink {
        try linking.sync {
            guard host != asked.id else { return try asked.link.link(toShard: shard) }
            guard let address = file.member(host)?.reachableAdminAddress else {
                throw CLIError("it has no adminAddress that this machine reaches")
            }
            try credentials.check(for: RemoteAddress(address))
            let link = try credentials.link(to: RemoteAddress(address), like: earlier)
            earlier = link
            return link.link(toShard: shard)
        }
    }
}
