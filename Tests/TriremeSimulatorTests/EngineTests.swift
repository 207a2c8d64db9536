// The production engine in the world: seeds that once failed, equal traces, and samples of both mixes. The seeds of
// `make simulate` come on top.
import Foundation
import Testing
import TriremeCore
import TriremeSimulator

@Suite struct EngineTests {
    static func corpus() throws -> [Corpus.Entry] {
        let file = try #require(Bundle.module.url(forResource: "Corpus", withExtension: "txt"))
        return try Corpus(file: file.path).entries
    }
    @Test func seedsThatOnceFailedPass() throws {
        let corpus = try Self.corpus()
        #expect(corpus.count > 20)
        for entry in corpus {
            let result = World(entry.mix.scenario(seed: entry.seed), factory: EngineParticipant.maker()).run()
            #expect(result.violation == nil, "\(entry.line)")
        }
    }

    @Test(arguments: [1, 12, 33]) func oneSeedRunsTheSameTwice(seed: UInt64) {
        var traces: [[String]] = [[], []]
        var hashes: [UInt64] = []
        for i in 0..<2 {
            let trace = Trace { traces[i].append($0) }
            hashes.append(
                World(.standard(seed: seed), trace: trace, factory: EngineParticipant.maker()).run().traceHash)
        }
        #expect(traces[0] == traces[1])
        #expect(hashes[0] == hashes[1])
        #expect(traces[0].count > 500)
    }

    @Test func standardSeedsEndWell() {
        let summary = SimulatorCommand.simulate(seeds: 60, firstSeed: 1, jobs: 2, keepGoing: true)
        #expect(summary.violations == [])
        let s = summary.situations
        #expect(s.elections > 60)
        #expect(s.crashes > 60)
        #expect(s.tornWrites > 5)
        #expect(s.repairs > 500)
        #expect(s.catchUps > 50)
        #expect(s.snapshots > 50)
        #expect(s.restores > 25)
        #expect(s.stranded > 10 && s.installs > 10 && s.lostSnapshots > 1)
    }

    @Test func wideSeedsEndWell() {
        let summary = SimulatorCommand.simulate(
            seeds: 45, firstSeed: 1, jobs: 2, keepGoing: true, scenario: Mix.wide.scenario(seed:))
        #expect(summary.violations == [])
        let s = summary.situations
        #expect(s.handOvers > 0)
        #expect(s.endedByDisk > 5)
        #expect(s.failedWrites > 0)
        #expect(s.shortWrites > 2)
        #expect(s.endedByFlip > 1)
        #expect(s.refusedDatagrams > 1_000 && s.refusedDatagrams >= s.flippedDatagrams)
        #expect(s.replayedFormer > 5)
        #expect(s.quorumsAlone > 3)
        #expect(s.searched > 100)
    }
    /// Workers take steps in an order that each seed draws. Those of 99 and 192 once kept a replica from sleeping.
    @Test func partitionedSeedsEndWell() {
        for (first, count) in [(41, 40), (99, 1), (192, 1)] as [(UInt64, Int)] {
            let summary = SimulatorCommand.simulate(
                seeds: count, firstSeed: first, jobs: 2, keepGoing: true, scenario: Mix.partitioned.scenario(seed:))
            #expect(summary.violations == [])
            guard count > 1 else { continue }
            #expect(summary.situations.executed > 5_000)
            #expect(summary.situations.snapshots > 20 && summary.situations.installs > 0)
        }
    }
    /// Disks are replaced by empty ones, new epochs begin, and every replica takes part again.
    @Test func returningSeedsEndWell() {
        let summary = SimulatorCommand.simulate(
            seeds: 24, firstSeed: 1, jobs: 2, keepGoing: true, scenario: Mix.returning.scenario(seed:))
        #expect(summary.violations == [])
        #expect(summary.situations.replacedDisks > 10 && summary.situations.readmissions > 10)
        #expect(summary.situations.epochs > 2 && summary.situations.passedOn > 100)
    }
    /// All mechanisms at once; processes that thaw beside their successors end.
    @Test func combinedSeedsEndWell() {
        let summary = SimulatorCommand.simulate(
            seeds: 30, firstSeed: 1, jobs: 2, keepGoing: true, scenario: Mix.combined.scenario(seed:))
        #expect(summary.violations == [])
        let met = summary.situations
        #expect(met.readmissions > 10 && met.epochs > 5 && met.installs > 5 && met.replayedFormer > 50)
        #expect(met.fast.decided > 100 && met.thawedEnds > 1)
    }
    @Test(arguments: [2, 5]) func oneWideSeedRunsTheSameTwice(seed: UInt64) {
        let runs = (0..<2).map { _ in World(.wide(seed: seed), factory: EngineParticipant.maker()).run() }
        #expect(runs[0].traceHash == runs[1].traceHash)
    }

    /// n(n + 1)/2 pairs of Q1 and Q2 for each size, each with one or two sizes of QF.
    @Test func everyCountingSystemIsDrawn() {
        for n in 1...7 {
            let systems = Scenario.countingSystems.filter { $0.members == n }
            #expect(Set(systems.map { [$0.phase1, $0.classic] }).count == n * (n + 1) / 2)
        }
        let drawn = (1...4_000).map { Scenario.wide(seed: UInt64($0)) }
        #expect(Set(drawn.map(\.quorums)).count > Scenario.countingSystems.count * 9 / 10)
        #expect(Set(drawn.flatMap(\.faults)).count == Fault.allCases.count)
    }

    /// One mixed seed in three has a system of some form, some with a QF that a rule says; seeds that failed before stay what they were.
    @Test func everyFormIsDrawnInTheMixedMix() {
        var forms = [Set<Int>](repeating: [], count: RandomQuorums.Form.allCases.count)
        var ruled = 0
        for seed in 1...3_000 {
            guard let drawn = RandomQuorums.mixed(seed: UInt64(seed)) else { continue }
            forms[drawn.form.rawValue].insert(drawn.quorums.members)
            if !drawn.quorums.fastFamily.isCounting { ruled += 1 }
        }
        #expect(ruled > 100)
        for form in RandomQuorums.Form.allCases {
            #expect(forms[form.rawValue] == (form == .grid ? [4, 6] : [3, 4, 5, 7]), "\(form)")
        }
        let earlier = [
            3_025_535, 3_034_819, 3_089_703, 3_096_483, 3_097_551, 4_002_479, 4_004_677, 4_014_075, 4_024_549,
            5_008_007, 6_007_214,
        ]
        for seed in earlier { #expect(RandomQuorums.mixed(seed: UInt64(seed)) == nil, "seed \(seed)") }
    }

    @Test func mixedSeedsEndWell() {
        let summary = SimulatorCommand.simulate(
            seeds: 150, firstSeed: 1, jobs: 2, keepGoing: true, scenario: Mix.mixed.scenario(seed:))
        #expect(summary.violations == [])
        let s = summary.situations
        #expect(s.fast.decided > 500 && s.fast.joins > 50)
        #expect(s.lostInCollisions > 0 && s.ruledFast > 0)
        #expect(s.forms.allSatisfy { $0 > 0 })
    }
}
