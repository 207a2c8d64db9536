// Subscribers merge the events of several shards, through the production journals, merge and cursor.
import Testing
import TriremeCore
import TriremeSimulator

@Suite struct ShardedMixTests {
    private func run(_ seed: UInt64) -> RunResult {
        Mix.sharded.scenario(seed: seed).run(factory: EngineParticipant.maker())
    }

    @Test func subscribersGetOneOrderThroughFaultsAndWrongClocks() {
        var situations = Situations()
        // Some situations are rare, and each change of the engine moves them to other seeds.
        for seed in [14, 16, 36] + Array(4...100) as [UInt64]
        where Situations.ofShards.contains(where: { situations[keyPath: $0.1] == 0 }) || situations.installs == 0 {
            let result = run(seed)
            #expect(result.violation == nil)
            situations.add(result.situations)
        }
        for (name, count) in Situations.ofShards { #expect(situations[keyPath: count] > 0, "\(name)") }
        #expect(situations.crashes > 0 && situations.partitions > 0 && situations.installs > 0)
    }

    @Test func aSeedIsTheSameRunEveryTime() { #expect(run(36).traceHash == run(36).traceHash) }

    /// Shard 0 has events at the times 10 and 30, and shard 1 at 10 and 20. A delivery is a shard and an event's number.
    @Test(
        arguments: [
            ([[0, 0], [1, 0], [1, 1], [0, 1]], nil), ([[1, 0]], "before one of shard 0"),
            ([[0, 0], [1, 1]], "where event 0 is next"), ([[0, 0], [0, 0]], "where event 1 is next"),
            ([[0, 0], [1, 0], [0, 1]], "before one of shard 1"),
        ] as [([[Int]], String?)])
    func theCheckerTakesOnlyTheSortedOrder(deliveries: [[Int]], complaint: String?) {
        let referee = Referee(seed: 1, queue: EventQueue())
        let times: [[UInt64]] = [[10, 30], [10, 20]]
        let shards = times.map { times in
            let events = EmittedEvents(referee: referee)
            for (number, time) in times.enumerated() { events.emit(number, slot: time, time: time, by: ReplicaID(0)) }
            return events
        }
        var check = MergeCheck("it", shards: [0: shards[0], 1: shards[1]], referee: referee)
        for delivery in deliveries {
            let time = times[delivery[0]][delivery[1]]
            check.deliver(delivery[1], slot: time, time: time, from: delivery[0])
        }
        if let complaint {
            #expect(referee.violation?.sentence.contains(complaint) == true)
        } else {
            #expect(referee.violation == nil && check.firstUnfinished() == nil)
        }
    }
}
