// Five replicas, 5 ms from each other, under a steady load, in virtual time.
import TriremeCore
import TriremeSimulator

final class DistantSites {
    let world: World

    /// - Parameter rate: commands a second of all together.
    init(_ ordering: Ordering, rate: UInt64, _ change: (inout Scenario) -> Void) throws {
        var scenario = Scenario(seed: 4, quorums: try .standard(members: 5))
        scenario.geography = Geography(
            sites: Array(0..<5), siteRoundTrips: (0..<5).map { from in (0..<5).map { $0 == from ? 0 : 10_000_000 } },
            diskWrites: Array(repeating: 20_000, count: 5))
        (scenario.segments, scenario.segmentBytes, scenario.batchIndexCapacity) = (16, 16 << 20, 16_384)
        (scenario.windowBatches, scenario.retainedBatches, scenario.entryHistorySlots) = (16, 64, 65_536)
        (scenario.isUpgraded, scenario.gathering, scenario.ring) = (true, false, false)
        scenario.diskLatencyNanoseconds = 10_000
        scenario.orderings = Array(repeating: ordering, count: 5)
        scenario.workload.intervalNanoseconds = 5_000_000_000 / rate
        scenario.timing.learnNanoseconds = 200_000_000
        (scenario.healAtNanoseconds, scenario.maximumEvents) = (.max / 8, .max)
        change(&scenario)
        world = World(scenario, factory: EngineParticipant.maker())
        world.begin()
    }

    func pass(milliseconds: UInt64) { world.run(until: world.now + milliseconds * 1_000_000) }

    struct Figures {
        /// In milliseconds.
        var median = 0.0, p99 = 0.0
        /// The longest time without any answer.
        var pause = 0.0
        /// Of all replicas together.
        var counts = FastCounts()
        var collided: Double { Double(counts.decidedInHalf1) / Double(max(1, counts.decided + counts.decidedInHalf1)) }
    }
    func measure(milliseconds: UInt64, after action: () -> Void = {}) -> Figures {
        let (start, before) = (world.now, world.fastCounts)
        action()
        pass(milliseconds: milliseconds)
        let answers = world.book.answers.filter { $0.answeredAt > start }
        let waits = answers.map { Double($0.answeredAt - $0.submittedAt) / 1e6 }.sorted()
        let times = [start] + answers.map(\.answeredAt) + [world.now]
        var figures = Figures(pause: Double(zip(times, times.dropFirst()).map { $1 - $0 }.max() ?? 0) / 1e6)
        if !waits.isEmpty {
            (figures.median, figures.p99) = (waits[waits.count / 2], waits[waits.count * 99 / 100])
        }
        figures.counts = world.fastCounts
        for (_, count) in FastCounts.all + FastCounts.later { figures.counts[keyPath: count] -= before[keyPath: count] }
        return figures
    }
}
