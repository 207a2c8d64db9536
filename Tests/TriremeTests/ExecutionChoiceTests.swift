// Which threads execute: by the configuration, the processors, and what was measured.
import Testing
import Trireme
import TriremeExecution
import TriremeRuntime

@Suite struct ExecutionChoiceTests {
    /// A tenth of a second with a busy reactor, whose commands cost so much to execute.
    private func busy(commandNanoseconds: UInt64, orderNanoseconds: UInt64 = 50) -> ExecutionLoad {
        let commands = 100_000_000 / (commandNanoseconds + orderNanoseconds)
        return ExecutionLoad(
            elapsed: 100_000_000, reactor: 100_000_000, executing: commands * commandNanoseconds, commands: commands,
            batches: commands / 900)
    }

    @Test func theConfigurationDecides() {
        #expect(ExecutionChoice(.fused, partitions: 8, processors: 64).threads == 0)
        #expect(ExecutionChoice(.split, partitions: 8, processors: 64).threads == 1)
        #expect(ExecutionChoice(.partitions, partitions: 8, processors: 64).threads == 8)
        // One processor is left to the reactor where there are enough.
        #expect(ExecutionChoice(.partitions, partitions: 8, processors: 6).threads == 5)
        #expect(ExecutionChoice(.partitions, partitions: 8, processors: 2).threads == 2)
        #expect(ExecutionChoice(.partitions, partitions: 8, processors: 1).threads == 1)
        var fixed = ExecutionChoice(.fused, partitions: 8, processors: 64)
        for _ in 0..<5 { #expect(fixed.review(busy(commandNanoseconds: 1_000)) == 0) }
        #expect(!fixed.mayHaveThreads)
        #expect(fixed.sentence(isFirst: true).contains("as the configuration says"))
    }

    @Test func aBusyReactorHandsExecutionOver() {
        var choice = ExecutionChoice(.automatic, partitions: 1, processors: 2)
        #expect(choice.threads == 0)
        // One look may be chance.
        #expect(choice.review(busy(commandNanoseconds: 1_000)) == 0)
        #expect(choice.review(busy(commandNanoseconds: 1_000)) == 1)
        #expect(choice.sentence(isFirst: false).contains("a command takes 1.0 µs to execute and 0.05 µs to order"))
        // Then there is little to do for some seconds.
        let idle = ExecutionLoad(elapsed: 100_000_000, reactor: 5_000_000, executing: 5_000_000, commands: 5_000)
        var looks = 0
        while choice.review(idle) > 0, looks < 1_000 { looks += 1 }
        #expect((20..<200).contains(looks))
    }

    @Test func aStateMachineThatWaitsLeavesTheReactorUntilItStopsWaiting() {
        var choice = ExecutionChoice(.automatic, partitions: 1, processors: 2)
        let waiting = ExecutionLoad(elapsed: 100_000_000, reactor: 1_000_000, executing: 20_000_000, commands: 4)
        #expect((0..<200).map { _ in choice.review(waiting) }.dropFirst().allSatisfy { $0 == 1 })
        #expect(choice.sentence(isFirst: false).contains("waits"))
        for _ in 0..<200 { _ = choice.review(ExecutionLoad(elapsed: 100_000_000, reactor: 1_000_000)) }
        #expect(choice.threads == 0)
        #expect(choice.review(ExecutionLoad(elapsed: 2_000_000_000, executing: 1_900_000_000, commands: 1)) == 1)
        // A call that has not returned shows no time.
        var stalled = ExecutionLoad(elapsed: 100_000_000)
        stalled.isStalled = true
        #expect((0..<200).allSatisfy { _ in choice.review(stalled) == 1 })
    }

    @Test(arguments: [(1_000 as UInt64, 2, 2, 2), (30, 2, 2, 1), (1_000, 8, 8, 7), (30, 8, 16, 8), (1_000, 64, 16, 15)])
    func partitionsGetAsManyThreadsAsPay(cost: UInt64, partitions: Int, processors: Int, threads: Int) {
        var choice = ExecutionChoice(.automatic, partitions: partitions, processors: processors)
        for _ in 0..<2 { _ = choice.review(busy(commandNanoseconds: cost)) }
        #expect(choice.threads == threads)
    }

    @Test func whatThreadsWouldNotHelpStaysWithTheReactor() {
        var alone = ExecutionChoice(.automatic, partitions: 4, processors: 1)
        var cheap = ExecutionChoice(.automatic, partitions: 4, processors: 8)
        var refused = ExecutionChoice(.automatic, partitions: 4, processors: 8)
        refused.giveUpThreads()
        for _ in 0..<10 {
            #expect(alone.review(busy(commandNanoseconds: 1_000)) == 0)
            #expect(cheap.review(busy(commandNanoseconds: 5)) == 0)
            #expect(refused.review(busy(commandNanoseconds: 1_000)) == 0)
        }
        #expect(refused.sentence(isFirst: false).contains("gave no thread"))
    }

    /// Commands that are slow wait behind few others.
    @Test func slowBatchesAreHandedOverOneByOne() {
        #expect(ExecutionLoad().batchesAhead == EngineSettings.handedBatches)
        #expect(busy(commandNanoseconds: 100).batchesAhead == EngineSettings.handedBatches)
        #expect(busy(commandNanoseconds: 10_000).batchesAhead == 3)
    }
}
