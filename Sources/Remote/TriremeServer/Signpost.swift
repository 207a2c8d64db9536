// Whether a port serves a client that has authenticated, and what it tells one that it does not serve. The listener's thread.
import Trireme
import TriremeClientProtocol

struct Signpost {
    /// `nil` at a host's own port.
    let served: ServedReplica?
    /// `nil` in a cluster without shards, and for a shard that a program listens for by itself.
    let directory: ShardDirectory?
    /// Only at a host's own port.
    var registers: (any RegisterDesk)?

    /// The goodbye of a replica whose shard was removed.
    var removal: TriremeError? {
        served?.shard.flatMap { directory?.ofFile.wasRemoved($0) == true ? .removed(shard: $0) : nil }
    }

    /// Returns whether the connection may send requests. Otherwise it has got its answer, and is leaving.
    func admits(_ connection: Connection) -> Bool {
        do throws(TriremeError) {
            switch connection.purpose {
            case .map: connection.leave(with: .map(try map()))
            case .registers:
                guard registers == nil else { return true }
                throw TriremeError(
                    .invalidConfiguration,
                    "this port serves no registers: name the clientPort of a host in a cluster with shards")
            // A client that does not name the shard has not chosen it by a key ◆.
            case .anyCluster where served == nil || served?.shard != nil: throw .needsRouter
            case .cluster(let wanted) where served == nil || (served?.shard != nil && served?.cluster != wanted):
                throw redirect(connection, to: wanted)
            case .anyCluster, .cluster:
                if let removal { throw removal }
                do { try served?.prepare() } catch { throw TriremeError(.unavailable, error.message) }
                return true
            }
        } catch {
            connection.dismiss(error)
        }
        return false
    }

    private func map() throws(TriremeError) -> ShardMap {
        if var map = directory?.map {
            map.home = directory?.home
            return map
        }
        guard let served, served.shard == nil else {
            throw TriremeError(
                .invalidConfiguration, "this port serves one shard, and has no shard map: name a host's clientPort")
        }
        served.bulletin.refresh()
        return try .whole(served.cluster, members: served.bulletin.members)
    }

    /// Sends the addresses of the shard that the client wants, and returns its goodbye.
    private func redirect(_ connection: Connection, to wanted: ClusterID) -> TriremeError {
        guard let entry = directory?.shard(with: wanted) else {
            if let map = directory?.ofFile,
                let gone = map.removed.first(where: { $0.clusterID(in: map.cluster) == wanted })
            {
                return .removed(shard: gone.id)
            }
            guard wanted != directory?.cluster else { return .needsRouter }
            return TriremeError(
                .wrongCluster,
                "it has no shard with the ID \(wanted), so its clusterID or its ranges differ from the client's map: give all hosts "
                    + "the same cluster file, and make a new client")
        }
        connection.send(.members(entry.addresses.enumerated().map { MemberAddress(id: UInt32($0), address: $1) }))
        return TriremeError(.unavailable, "shard \(entry.id) is not at this port")
    }
}

extension TriremeError {
    fileprivate static let needsRouter: TriremeError = TriremeError(
        .invalidConfiguration,
        "this cluster has shards, and the client does not route by key: use RemoteShards in Swift, or TRIREME_BY_KEY in C (by_key in Python)"
    )
}
