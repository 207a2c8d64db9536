// A cluster whose state is large for its indexes and its log (PROTOCOL §8).
import Testing
import TriremeCore
import TriremeRuntime
import TriremeSimulator

@Suite struct LargeSnapshotTests {
    private let ms: UInt64 = 1_000_000

    private func world(segments: Int) throws -> World {
        var scenario = Scenario(seed: 4, quorums: try .standard(members: 3))
        (scenario.isUpgraded, scenario.healAtNanoseconds) = (true, .max / 8)
        (scenario.segments, scenario.segmentBytes, scenario.snapshotPaddingBytes) = (segments, 4 << 20, 17 << 20)
        (scenario.batchIndexCapacity, scenario.workload.intervalNanoseconds) = (256, 2 * ms)
        let world = World(scenario, factory: EngineParticipant.maker())
        for member in 0..<3 { world.setClock(of: member, offBy: 0) }
        world.begin()
        world.run(until: world.now + 100 * ms)
        return world
    }
    private func reports(_ world: World) -> [ReplicaReport] { (0..<3).compactMap { world.participant($0)?.report() } }

    @Test func aStartReplaysMoreThanTheIndexesHadRoomFor() throws {
        let world = try world(segments: 24)
        for _ in 0..<100
        where !reports(world).allSatisfy({ $0.snapshotSlot > 0 && $0.executedSlot > $0.snapshotSlot + 1_500 }) {
            world.run(until: world.now + 50 * ms)
        }
        let before = reports(world)
        #expect(before.allSatisfy { $0.executedSlot > $0.snapshotSlot + 1_500 })
        world.stopAll(days: 0)
        world.run(until: world.now + 4_500 * ms)
        #expect(reports(world).map { $0.executedSlot > before[0].executedSlot + 100 } == [true, true, true])
        #expect(world.result().violation == nil)
    }

    @Test func membersTakeTurns() throws {
        let world = try world(segments: 32)
        // Nobody knows the size of the first one.
        var (slots, endedAt) = ([UInt64](repeating: 0, count: 3), [UInt64]())
        for _ in 0..<1_000 where endedAt.count < 3 {
            world.run(until: world.now + 10 * ms)
            for (member, report) in reports(world).enumerated() where report.snapshotSlot != slots[member] {
                if exchange(&slots[member], with: report.snapshotSlot) > 0 { endedAt.append(world.now) }
            }
        }
        // By the clock, one takes 17 MiB / (64 MiB/s).
        #expect(endedAt.count == 3 && zip(endedAt, endedAt.dropFirst()).allSatisfy { $1 - $0 >= 250 * ms })
        #expect(world.result().violation == nil)
    }
}
