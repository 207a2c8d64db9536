// Asking for batches that were lost (PROTOCOL §3.4).
import Testing
import TriremeCore

@Suite struct GapTests {
    private let base = EngineAloneTests()

    /// The first batch of seven generations is lost. If nobody has those of the first generations any more, the later ones are asked for
    /// all the same.
    @Test func everyGenerationWithAGapIsAskedFor() throws {
        let bench = try EngineLivesTests.Bench(base.formatted(), base)
        let generations = (7...13).map { Generation(epoch: 1, counter: $0) }
        for generation in generations { bench.arrive(EngineAloneTests.batch(2, generation)) }
        bench.turns(100, milliseconds: 20)
        let asked = bench.script.sentControl.compactMap { sent -> Generation? in
            guard sent.kind == .repair else { return nil }
            return sent.body.withUnsafeBytes({ BatchRequest.decode($0) })?.generation
        }
        #expect(Set(asked) == Set(generations))
    }
}
