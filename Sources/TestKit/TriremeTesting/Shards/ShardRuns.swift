// The simulated clusters of one seed, as the shards of one cluster.
import Trireme

/// Each shard has a virtual time of its own, which catches up with the others' before the shard is used.
final class ShardRuns {
    private let runs: [Run]
    /// A session for each shard, so that no step is executed twice.
    private var sessions: [Int: SimulatedSession<Never>] = [:]
    /// The shards begin with equal shares of the ranges.
    let atlas: ShardAtlas

    init(_ runs: [Run]) throws {
        let shards: [ShardMap.Entry] = runs.indices.map { shard in
            let own = KeyRanges((0..<KeyRange.count).filter { $0 * runs.count / KeyRange.count == shard })
            return ShardMap.Entry(id: shard, cluster: runs[shard].cluster, ranges: own.spans, addresses: [])
        }
        (self.runs, atlas) = (runs, ShardAtlas(try ShardMap(cluster: runs[0].cluster, shards: shards)))
    }

    var seed: UInt64 { runs[0].log.referee.seed }
    /// In microseconds since 1970.
    var wallClock: UInt64 { runs.map(\.log.wallClock).max() ?? 0 }

    func synchronize(_ shard: Int) throws {
        let lag: UInt64 = wallClock - runs[shard].log.wallClock
        if lag > 0 { try runs[shard].advance(microseconds: lag, isNoted: false) }
    }

    /// The other shards follow when they are used next.
    func pass(_ duration: Duration) throws {
        try synchronize(0)
        try runs[0].advance(microseconds: duration.microseconds, isNoted: false)
    }

    func submit(_ command: [UInt8], to shard: Int) throws -> [UInt8] {
        try synchronize(shard)
        let session: SimulatedSession<Never> = try sessions[shard] ?? runs[shard].openSession(idle: nil)
        sessions[shard] = session
        return try session.send(bytes: command, deadline: nil) { $0 }.reply()
    }

    func read(_ query: [UInt8], _ strength: ReadStrength, of shard: Int) throws -> [UInt8] {
        try synchronize(shard)
        return try runs[shard].answer(query, strength, at: nil)
    }
}
