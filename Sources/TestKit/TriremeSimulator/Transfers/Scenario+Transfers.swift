// The transfers mix, and what its runs have met.

package struct TransferCounts: Sendable {
    var committed: Int = 0
    var aborted: Int = 0
    var forgotten: Int = 0
    var unknown: Int = 0
    var movedRanges: Int = 0
    var killedHosts: Int = 0
    var finished: Int = 0
    var locked: Int = 0
    var waits: Int = 0
    var redirected: Int = 0
    var moves: Int = 0
    var streams: Int = 0
    var lateChanges: Int = 0
    var pipelines: Int = 0
    var refusedMoves: Int = 0
    var abandonedMoves: Int = 0
    var kills: Int = 0
    var partitions: Int = 0
    var backups: Int = 0
}

extension Situations {
    package nonisolated(unsafe) static let ofTransfers: [(name: String, count: WritableKeyPath<Situations, Int>)] = [
        ("transactions committed", \.transfers.committed), ("transactions aborted", \.transfers.aborted),
        ("votes forgotten", \.transfers.forgotten), ("commits by a finisher", \.transfers.finished),
        ("commands at a lock", \.transfers.locked), ("commands redirected", \.transfers.redirected),
        ("moves", \.transfers.moves), ("hand-overs refused", \.transfers.refusedMoves),
        ("moves abandoned", \.transfers.abandonedMoves), ("shards restarted", \.transfers.kills),
        ("prepares in a queue", \.transfers.waits), ("shards cut off", \.transfers.partitions),
        ("backups in a pause", \.transfers.backups), ("moves in a stream", \.transfers.streams),
        ("pieces in a freeze", \.transfers.lateChanges), ("pipelines", \.transfers.pipelines),
        ("outcomes unknown", \.transfers.unknown), ("ranges moved by Mover", \.transfers.movedRanges),
        ("hosts killed", \.transfers.killedHosts),
    ]
}

extension Scenario {
    static func transfers(seed: UInt64) -> Scenario {
        var scenario = standard(seed: seed)
        scenario.runsTransfers = true
        return scenario
    }
}
