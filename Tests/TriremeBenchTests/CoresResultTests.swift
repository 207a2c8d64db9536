// What `trireme bench-cores` makes of its runs.
import Testing
import TriremeBench
import TriremeBenchSuite

@Suite struct CoresResultTests {
    private var result: CoresResult {
        var result = CoresResult(cores: 2, routeNanoseconds: 4)
        let rates: [(Double, [CoresBench.Way: Double])] = [
            (1, [.fused: 1e6, .split: 1.1e6, .partitions: 1.9e6, .automatic: 1.8e6]),
            (0.1, [.fused: 5e6, .split: 8e6, .partitions: 7e6, .automatic: 8e6]),
        ]
        for (cost, ways) in rates {
            for factor in [1, 0.5, 2] {
                for (way, rate) in ways {
                    result.add(.init(commandsPerSecond: rate * factor, orderNanoseconds: 40), cost: cost, way: way)
                }
            }
        }
        return result
    }

    @Test func ratiosAreOfRunsThatFollowEachOther() {
        #expect(result.ratio(1, .partitions, over: .fused) == 1.9)
        #expect(result.automaticOverBest(0.1) == 1)
        #expect(abs(result.automaticOverBest(1) - 1.8 / 1.9) < 1e-9)
        #expect(result.json.text.contains("\"partitionsOverFused\""))
        #expect(result.json.text.contains("\"1.0\""))
        #expect(result.table.count == 3 && result.table[1][0].hasPrefix("0.1"))
    }

    /// The reactor binds where commands are cheap, execution where they are not.
    @Test func largerMachinesAreBoundByOneOfTwo() {
        #expect(result.derived(cores: 64, cost: 0.1) == (25e6, true))
        let slow = result.derived(cores: 8, cost: 5)
        #expect(!slow.isOrder && abs(slow.commandsPerSecond - 1e9 / (5_000 / 7.0 + 4)) < 1)
        #expect(result.html.contains("Derived, not measured"))
    }
}
