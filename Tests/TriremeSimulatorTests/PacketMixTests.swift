// Which seeds send packets and have a lasting load, and which keep their runs.
import Testing
import TriremeSimulator

@Suite struct PacketMixTests {
    @Test(arguments: Mix.allCases) func mostNewSeedsSendPackets(mix: Mix) {
        for first in [201, 1_000_001] as [UInt64] {
            #expect((first..<first + 10).count { mix.scenario(seed: $0).sendsPackets } >= 6)
        }
        guard mix != .sharded, mix != .transfers else { return }
        #expect((201...400).contains { mix.scenario(seed: $0).recovery != nil })
    }

    @Test func namedSeedsKeepWholeBatches() {
        for seed in Array(1...200) + [423, 1_302, 1_340, 10_380, 5_002_726] as [UInt64] {
            #expect(!Mix.standard.scenario(seed: seed).sendsPackets)
        }
    }

    @Test func aRunWithPacketsRepeatsLostOnesAndIsTheSameTwice() throws {
        let drawn = (UInt64(201)...400).map { Mix.standard.scenario(seed: $0) }
        let lossy = drawn.filter(\.sendsPackets).filter { $0.links.lossPerMillion > 1_000 }
        let scenario = try #require(lossy.filter { $0.members == 3 }.first { $0.recovery == nil })
        let runs = (0..<2).map { _ in scenario.run(factory: EngineParticipant.maker()) }
        #expect(runs[0].violation == nil && runs[0].situations.repeatedPackets > 0)
        #expect(runs[0].traceHash == runs[1].traceHash)
    }
}
