// What stays of a shard that was removed (PROTOCOL §22).
import TriremeBasics

/// Other shards and stale routers may still name the shard, so everybody has to learn where its ranges went.
package struct RemovedShard: Sendable, Equatable, LosslessStringConvertible {
    package let id: Int
    /// The ranges with which it was founded.
    package let ranges: KeyRanges
    /// Its last entries for all ranges that it ever had.
    package let runs: [RangePlaces.Run]
    /// The positions of the last entries of its feeds, as text; `nil` for a feed without any.
    package let lastEvent: String?
    package let lastCommand: String?

    package init(id: Int, ranges: KeyRanges, runs: [RangePlaces.Run], lastEvent: String?, lastCommand: String?) {
        (self.id, self.ranges, self.runs, self.lastEvent, self.lastCommand) = (id, ranges, runs, lastEvent, lastCommand)
    }

    /// Files and messages have this form, so it never changes.
    package var description: String {
        let places = runs.map { "\($0.first):\($0.last):\($0.shard):\($0.epoch)" }.joined(separator: ",")
        return "\(id) \(ranges) \(runs.isEmpty ? "-" : places) \(lastEvent ?? "-") \(lastCommand ?? "-")"
    }

    package init?(_ description: String) {
        let words = description.split(separator: " ").map { $0 == "-" ? nil : String($0) }
        guard words.count == 5, let id = words[0].flatMap(Int.init), Configuration.Shard.ids.contains(id),
            let ranges = try? KeyRanges(words: words[1] ?? "")
        else { return nil }
        var runs: [RangePlaces.Run] = []
        for word in words[2]?.split(separator: ",") ?? [] {
            let numbers = word.split(separator: ":").compactMap { UInt32($0) }
            guard numbers.count == 4, numbers[0] <= numbers[1], numbers[1] < KeyRange.count else { return nil }
            runs.append(RangePlaces.Run(Int(numbers[0])...Int(numbers[1]), shard: Int(numbers[2]), epoch: numbers[3]))
        }
        self.init(id: id, ranges: ranges, runs: runs, lastEvent: words[3], lastCommand: words[4])
    }

    package func clusterID(in cluster: ClusterID) -> ClusterID {
        Configuration.Shard(id: id, hosts: [], ranges: ranges.spans).clusterID(in: cluster)
    }
}

extension ShardMap {
    /// The map in which the ranges of removed shards are where those have left them.
    ///
    /// - Parameter founding: the remaining shards, with their founding ranges.
    package init(cluster: ClusterID, founding: [Entry], removed: [RemovedShard]) throws(TriremeError) {
        guard !removed.isEmpty else {
            try self.init(cluster: cluster, shards: founding)
            return
        }
        guard zip(founding, founding.dropFirst()).allSatisfy({ $0.id < $1.id }) else {
            throw TriremeError(.invalidConfiguration, "shards: their ids must rise in the order of the list")
        }
        let gone = removed.map { Entry(id: $0.id, cluster: cluster, ranges: $0.ranges.spans, addresses: []) }
        var places = RangePlaces()
        places.merge(removed.flatMap(\.runs))
        let all = try ShardMap(cluster: cluster, shards: (founding + gone).sorted { $0.id < $1.id }).applying(places)
        try self.init(
            cluster: cluster, shards: all.shards.filter { entry in !gone.contains { $0.id == entry.id } },
            removed: removed)
    }

    package func wasRemoved(_ id: Int) -> Bool { removed.contains { $0.id == id } }

    /// Whether this map knows of all shards and removals that the other one does.
    package func follows(_ earlier: ShardMap) -> Bool {
        earlier.removed.allSatisfy { wasRemoved($0.id) }
            && earlier.shards.allSatisfy { self[$0.id]?.cluster == $0.cluster || wasRemoved($0.id) }
    }
}

extension TriremeError {
    /// The request was not executed.
    package static func removed(shard: Int) -> TriremeError {
        TriremeError(.wrongCluster, Cause.shardRemoved.refusal(after: "shard \(shard) "))
    }
    package var isShardRemoval: Bool { code == .wrongCluster && sentence.cause == .shardRemoved }
}
