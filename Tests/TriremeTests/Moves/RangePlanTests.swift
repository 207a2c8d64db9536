// Sets of ranges, hints and plans.
import Testing
import TriremeShards

@Suite struct RangePlanTests {
    private func configuration(shards: Int) -> Configuration {
        var configuration = TestCluster(members: 3).configuration
        configuration.shards = Configuration.Shard.evenly(shards, over: [0, 1, 2])
        return configuration
    }

    @Test func rangesAreReadAsTheyAreWritten() throws {
        #expect(try KeyRanges(words: "200, 5-99,0 - 7,100").description == "0-100,200")
        #expect(try KeyRanges(words: "none").isEmpty && KeyRanges(words: "0-16383").count == 16_384)
        for words in ["", "1,", "-1", "5-2", "16384", "1-2-3", "1 2", "0..9", "99999999999999999999"] {
            #expect(throws: TriremeError.self, "\(words)") { try KeyRanges(words: words) }
        }
    }

    @Test func theNewestHintWinsInAnyOrder() {
        let runs = [
            RangePlaces.Run(0...9, shard: 1, epoch: 1), .init(5...6, shard: 2, epoch: 2),
            .init(8...11, shard: 3, epoch: 0),
        ]
        for order in [runs, runs.reversed()] {
            var places = RangePlaces()
            for run in order { places.merge([run]) }
            #expect((4...12).map { places[$0]?.shard } == [1, 2, 2, 1, 1, 1, 3, 3, nil])
            let isNews = places.merge(runs)
            #expect(!isNews)
        }
    }

    @Test(
        arguments: [(1, [], 8_192), (2, [], 5_461), (4, [0], 4_096), (3, [3], 0), (6, [1, 6], 2_731)]
            as [(Int, [Int], Int)])
    func aBalanceMovesNoMoreThanItHasTo(shards: Int, emptied: [Int], moved: Int) throws {
        let map = try configuration(shards: shards).addingShard(on: [0, 1, 2]).shardMap
        let moves = try map.movesToBalance(emptying: emptied)
        var places = RangePlaces()
        places.merge(moves.flatMap { move in move.ranges.spans.map { .init($0, shard: move.target, epoch: 1) } })
        #expect(moves.reduce(0) { $0 + $1.ranges.count } == moved)
        #expect(try map.applying(places).movesToBalance(emptying: emptied).isEmpty)
    }

    @Test func aRunningClusterOnlyGainsShardsWithoutRanges() throws {
        let present = configuration(shards: 2)
        let grown = try present.addingShard(on: [0, 1, 2])
        try grown.checkFollows(present)
        try grown.checkMayFound(added: 2, at: 0)
        var redrawn = present
        redrawn.shards = Configuration.Shard.evenly(3, over: [0, 1, 2])
        #expect(throws: TriremeError.self) { try redrawn.checkFollows(present) }
        #expect(throws: TriremeError.self) { try present.checkFollows(grown) }
        #expect(throws: TriremeError.self) { try grown.checkMayFound(added: 1, at: 0) }
        #expect(throws: TriremeError.self) { try grown.shardMap.movesToBalance(emptying: [0, 1, 2]) }
    }
}
