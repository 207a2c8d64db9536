// What the running shards of a host know together, at one moment.

package struct HostedShards {
    private let host: Int
    private let file: Configuration
    private let replicas: [Int: ReplicaHost]

    /// - Parameter replicas: by shard.
    package init(of host: Int, in file: Configuration, replicas: [Int: ReplicaHost]) {
        (self.host, self.file, self.replicas) = (host, file, replicas)
    }

    /// The cluster file, with the members that this host's shards have now.
    package var configurationInForce: Configuration {
        var file = file
        for (shard, replica) in replicas.sorted(by: { $0.key < $1.key }) {
            guard case let inForce = replica.configurationInForce, let known = try? file.ofShard(shard) else {
                continue
            }
            // A replica knows the members that were added only by their addresses as numbers.
            let isKnown =
                inForce.members.map(\.id) == known.members.map(\.id)
                && known.members.contains { HostName.isNeeded($0.address) }
            if inForce.epoch > known.epoch || inForce.epoch == known.epoch && !isKnown {
                file.update(shard: shard, to: inForce, model: host)
            }
        }
        return file.withAbsolutePaths
    }

    /// Why some shard would not go on without a host; `nil` where all would.
    package func refusalToStop(host other: Int) throws(TriremeError) -> String? {
        let file = configurationInForce
        guard file.member(other) != nil else { return "\(other) is not a host; the hosts are \(file.memberIDs)" }
        for shard in file.shards {
            guard let seat = shard.seat(of: other) else { continue }
            guard let replica = replicas[shard.id], !replica.hasEnded else {
                // Stopping a host takes nothing from a shard that does not run there.
                if other == host { continue }
                return "host \(other) has shard \(shard.id), which does not run here: ask host \(other) itself"
            }
            guard let refusal = try replica.refusalToStop(seat.id) else { continue }
            let hosts = shard.members.map { "member \($0.id) is host \($0.host)" }.joined(separator: ", ")
            return "shard \(shard.id) (\(hosts)): \(refusal)"
        }
        return nil
    }
}
