// Whole replicas that compress their batches, among builds that cannot.
import Testing
import TriremeSimulator

@Suite struct CompressedMixTests {
    @Test func everyReplicaExecutesTheSameCommandsThroughEveryFault() {
        var situations = Situations()
        for seed in 1...12 as ClosedRange<UInt64> {
            let result = World(Mix.compressed.scenario(seed: seed), factory: EngineParticipant.maker()).run()
            #expect(result.violation == nil)
            situations.add(result.situations)
        }
        for (name, count) in Situations.ofCompression { #expect(situations[keyPath: count] > 0, "\(name)") }
    }
}
