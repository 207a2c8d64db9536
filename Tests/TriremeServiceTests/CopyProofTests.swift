// Which copies of two shards make a whole cluster. Every pair of moments is restored, and the proof has to say what the keys say.
import Testing
import Trireme
import TriremeKeyValue

@Suite struct CopyProofTests: HandShards {
    let shards = [HandShard(), HandShard()]

    init() { for shard in shards { shard.version = 6 } }

    private func proof(_ copies: [[UInt8]], removed: [RemovedShard] = []) throws -> CopyProof {
        CopyProof(
            try copies.enumerated().map { id, bytes in
                var reader = SnapshotReader(bytes)
                let format = try reader.read(UInt32.self)
                let facts =
                    KeyValueShard.hasPrefix(format: format)
                    ? try KeyValueShard.facts(format: format, reader.read([UInt8].self)) : CopyFacts()
                return CopyProof.Shard(id, founding: KeyRanges(spans: [8_192 * id...8_192 * id + 8_191]), facts: facts)
            }, removed: removed)
    }

    /// Finishes what is prepared, as the hosts do.
    private func restored(_ copies: [[UInt8]]) throws -> [HandShard] {
        let new = [HandShard(), HandShard()]
        for (shard, bytes) in zip(new, copies) {
            var reader = SnapshotReader(bytes, version: 6)
            try shard.machine.restore(from: &reader)
            (shard.version, shard.now) = (6, 100_000)
        }
        for shard in new {
            for header in try TransactionCoding.backlogs.decode(
                shard.read(TransactionCoding.Encoder().encode(.backlog))
            ).prepared {
                var count = VoteCount(header)
                for member in 0..<2 { count.note(try new[member].send(count.question(for: member)), from: member) }
                for (member, step) in count.lastSteps { try new[member].send(step) }
            }
        }
        return new
    }

    @Test func itFindsExactlyTheCopiesWithHalfOfATransaction() throws {
        var copies = try shards.map { [try $0.snapshot] }
        func copy() throws { for id in 0..<2 { copies[id].append(try shards[id].snapshot) } }
        for value in 1...3 {
            _ = try spread(encode(.setMany, ["bar", "\(value)", "foo", "\(value)"]), between: copy)
            try copy()
            guard value < 3 else { continue }
            for (id, shard) in shards.enumerated() {
                shard.now += 6_000
                let backlog = try TransactionCoding.backlogs.decode(
                    shard.read(TransactionCoding.Encoder().encode(.backlog)))
                var sweep = TransactionSweep(of: backlog, before: shard.now * 1_000)
                sweep.asked = [1 - id]
                try shard.send(.forget(sweep))
            }
            try copy()
        }
        var wholes = 0
        for first in copies[0] {
            for second in copies[1] {
                let new = try restored([first, second])
                let isWhole = new[0].run(.get, ["bar"]) == new[1].run(.get, ["foo"])
                #expect(try proof([first, second]).isWhole == isWhole)
                wholes += isWhole ? 1 : 0
            }
        }
        #expect((copies[0].count + 1..<copies[0].count * copies[1].count).contains(wholes))
    }

    @Test func itNamesRangesThatAreInNoCopyOrInTwo() throws {
        shards[0].run(.set, ["bar", "1"])
        var moments = [try shards.map { try $0.snapshot }]
        func copy() throws { moments.append(try shards.map { try $0.snapshot }) }
        try HandStream(["bar"], in: shards).finish(frozen: copy, voted: copy)
        try copy()
        try HandStream(["bar"], in: shards, from: 1, to: 0).finish()
        try copy()
        func verdict(_ first: Int, _ second: Int) throws -> String {
            let proof = try proof([moments[first][0], moments[second][1]])
            return "\(proof.missing) \(proof.disputed)"
        }
        for (first, second) in [(0, 0), (0, 1), (2, 1), (1, 2), (2, 2), (3, 2), (2, 3), (4, 4), (4, 0)] {
            #expect(try verdict(first, second) == "none none", "\(first) \(second)")
        }
        #expect(try [verdict(3, 1), verdict(3, 4)] == ["5061 none", "5061 none"])
        #expect(try [verdict(1, 3), verdict(4, 3), verdict(0, 4)] == ["none 5061", "none 5061", "none 5061"])
    }

    @Test func copiesHaveToBeLaterThanTheRemovalOfAShardWithKeys() throws {
        func removed(_ id: Int, _ ranges: [Int]) -> RemovedShard {
            RemovedShard(id: id, ranges: KeyRanges(ranges), runs: [], lastEvent: nil, lastCommand: nil)
        }
        let gone = [removed(2, [7]), removed(3, [])]
        // The first shard may know the removed one's real name.
        try shards[0].send(.move(.name(shard: 2, .init(99))))
        try shards[1].send(.move(RemovalMark(of: 2).step))
        #expect(try proof(shards.map { try $0.snapshot }, removed: gone).early.map { [$0, $1] } == [[0, 2]])
        try shards[0].send(.move(RemovalMark(of: 2).step))
        #expect(try proof(shards.map { try $0.snapshot }, removed: gone).isWhole)
    }

    @Test func aPauseProvesCopiesOfAClusterThatHasOnceLostHalfOfATransaction() throws {
        let before = try shards[1].snapshot
        _ = try spread(encode(.setMany, ["bar", "1", "foo", "1"]))
        let new = try restored([shards[0].snapshot, before])
        try new[0].send(.pause(.init(1), microseconds: 1_000_000))
        #expect(try proof(new.map { try $0.snapshot }).torn.map { [$0, $1] } == [[0, 1]])
        try new[1].send(.pause(.init(1), microseconds: 1_000_000))
        #expect(try proof(new.map { try $0.snapshot }).isWhole)
    }
}
