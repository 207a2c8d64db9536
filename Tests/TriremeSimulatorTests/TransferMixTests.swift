// Transactions between shards whose ranges move, with the production state machines.
import Testing
import TriremeSimulator

@Suite struct TransferMixTests {
    private func run(_ seed: UInt64) -> RunResult {
        Mix.transfers.scenario(seed: seed).run(factory: EngineParticipant.maker())
    }

    @Test func everyHistoryIsStrictlySerializable() throws {
        var situations = Situations()
        for seed in 1...40 as ClosedRange<UInt64> {
            let result = run(seed)
            try #require(result.violation == nil)
            situations.add(result.situations)
        }
        for (name, count) in Situations.ofTransfers { #expect(situations[keyPath: count] > 0, "\(name)") }
    }

    @Test func aSeedIsTheSameRunEveryTime() {
        #expect(run(3).traceHash == run(3).traceHash && run(3).traceHash != run(4).traceHash)
    }
}
