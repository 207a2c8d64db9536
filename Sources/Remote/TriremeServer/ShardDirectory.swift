// The shard map that a host hands out. Any thread.
import Synchronization
import Trireme
import TriremeClientProtocol

/// It has the addresses of the cluster file. For a shard on this host it has those that the shard's members have announced.
final class ShardDirectory: Sendable {
    private struct Local {
        weak var replica: Replica?
        let address: String
    }

    private let stored: Mutex<ShardMap>
    private let locals: Mutex<[Int: Local]> = Mutex([:])

    /// The home shard of this host's site.
    let home: Int?

    init(_ map: ShardMap, home: Int?) {
        stored = Mutex(map)
        self.home = home
    }

    var ofFile: ShardMap {
        get { stored.withLock { $0 } }
        set { stored.withLock { $0 = newValue } }
    }

    var cluster: ClusterID { ofFile.cluster }
    func add(_ replica: Replica, shard: Int, at address: String) {
        locals.withLock { $0[shard] = Local(replica: replica, address: address) }
    }

    // Other addresses cannot make a map invalid.
    var map: ShardMap {
        let map = ofFile
        return (try? ShardMap(cluster: map.cluster, shards: map.shards.map(updated), removed: map.removed)) ?? map
    }
    func shard(with cluster: ClusterID) -> ShardMap.Entry? {
        ofFile.shards.first { $0.cluster == cluster }.map(updated)
    }

    private func updated(_ entry: ShardMap.Entry) -> ShardMap.Entry {
        guard let local = locals.withLock({ $0[entry.id] }), let replica = local.replica, !replica.hasEnded else {
            return entry
        }
        let report = replica.host.board.report
        let members = Bulletin.members(in: report, of: replica.host, ownAddress: local.address)
        let announced = members.filter { report.members[Int($0.id)].role != .witness }.map(\.address)
        var entry = entry
        // A member that was not heard yet may be at any address of the file.
        let unheard =
            announced.isEmpty || announced.contains("") ? entry.addresses.filter { !announced.contains($0) } : []
        entry.addresses = announced.filter { !$0.isEmpty } + unheard
        return entry
    }
}
