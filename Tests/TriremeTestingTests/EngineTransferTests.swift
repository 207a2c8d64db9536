// Transactions, pipelines and moves between shards of real engines, which crash, lose datagrams and install snapshots.
import Testing
import TriremeSimulator
import TriremeTesting

@Suite struct EngineTransferTests {
    @Test(arguments: 1...3 as ClosedRange<UInt64>) func everyHistoryIsStrictlySerializable(seed: UInt64) {
        var scenario = Mix.transfers.scenario(seed: seed)
        scenario.transferEngines = EngineShard.maker
        let result = scenario.run(factory: EngineParticipant.maker())
        #expect(result.violation == nil && result.events > 2_000)
    }
}
