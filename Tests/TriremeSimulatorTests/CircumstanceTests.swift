// Circumstances that last for a whole run: each is drawn, each is met, and what it is there to find is found.
import Testing
import TriremeCore
import TriremeSimulator

@Suite struct CircumstanceTests {
    private static func run(_ scenario: Scenario) -> RunResult {
        World(scenario, factory: EngineParticipant.maker()).run()
    }

    @Test func eachMixWithCircumstancesDrawsEach() {
        for mix in [Mix.standard, .wide, .mixed, .announced] {
            let drawn = (1...4_000).compactMap { Circumstance.drawn(seed: $0, in: mix) }
            #expect(Set(drawn).count == (mix == .standard ? 0 : Circumstance.allCases.count))
            #expect((mix == .wide ? 1_200...1_460 : mix == .standard ? 0...0 : 260...410).contains(drawn.count))
        }
    }
    /// Their runs stay what they were when they failed.
    @Test func noSeedOfTheCorpusFromBeforeHasOne() {
        let wide: [UInt64] = [1, 5, 13, 33, 57]
        let announced: [UInt64] = [5, 193, 854]
        let mixed: [UInt64] = [
            19, 3_025_535, 3_034_819, 3_089_703, 3_096_483, 3_097_551, 4_002_479, 4_004_677, 4_014_075, 4_024_549,
            5_008_007, 6_007_214,
        ]
        #expect(wide.allSatisfy { Circumstance.drawn(seed: $0, in: .wide) == nil })
        #expect(mixed.allSatisfy { Circumstance.drawn(seed: $0, in: .mixed) == nil })
        #expect(announced.allSatisfy { Circumstance.drawn(seed: $0, in: .announced) == nil })
    }

    /// What a circumstance is there for happens within a few runs.
    nonisolated(unsafe) static let met: [(Circumstance, WritableKeyPath<Situations, Int>)] = [
        (.changingSettings, \.changedSettings), (.manyLives, \.outlasted), (.scrubUnderLoad, \.readsBesideWrites),
        (.copyOnWrite, \.fullOverwrites), (.unreadableSectors, \.unreadable), (.largeState, \.snapshots),
        (.manyMembers, \.elections), (.noCommands, \.earlyElections), (.foreignCluster, \.strange),
        (.copiedMember, \.strange), (.lastingLoss, \.lost), (.narrowPath, \.swallowed), (.silentMulticast, \.swallowed),
        (.bridgedMember, \.executed), (.slowCommands, \.slowCommands),
    ]
    @Test(arguments: Circumstance.allCases) func eachIsMet(circumstance: Circumstance) throws {
        let count = try #require(Self.met.first { $0.0 == circumstance }).1
        var situations = Situations()
        for seed in 1...6 as ClosedRange<UInt64> {
            let result = Self.run(Mix.wide.scenario(seed: seed, under: circumstance))
            #expect(result.violation == nil)
            situations.add(result.situations)
        }
        #expect(situations[keyPath: count] > 0)
        #expect(situations.circumstances[Circumstance.allCases.firstIndex(of: circumstance)!] == 6)
    }

    /// All members start again and again, each time before anybody is elected, and each time send batches. Then they go on.
    @Test(arguments: [20, 60]) func startsWithNothingDecidedBetweenThemDoNoHarm(lives: Int) {
        var scenario = Mix.announced.scenario(seed: 9_000_020, under: .manyLives)
        scenario.lives = lives
        scenario.healAtNanoseconds = UInt64(lives + 1) * scenario.lifeNanoseconds
        let result = Self.run(scenario)
        #expect(result.violation == nil && result.situations.elections > 0)
    }

    /// Were the address of a sender not looked at, both kinds of strangers would do harm that the checkers see.
    @Test(arguments: [Circumstance.foreignCluster, .copiedMember]) func believedStrangersDoHarm(
        circumstance: Circumstance
    ) {
        let harmed = (1...8 as ClosedRange<UInt64>).contains { seed in
            var scenario = Mix.wide.scenario(seed: seed, under: circumstance)
            scenario.believesStrangers = true
            return Self.run(scenario).violation != nil
        }
        #expect(harmed)
    }
    @Test func runsUnderACircumstanceAreTheSameTwice() {
        for circumstance in [Circumstance.changingSettings, .foreignCluster, .unreadableSectors] {
            let runs = (0..<2).map { _ in Self.run(Mix.mixed.scenario(seed: 4, under: circumstance)) }
            #expect(runs[0].traceHash == runs[1].traceHash)
        }
    }
    @Test func aViolationIsPrintedWithItsCircumstance() throws {
        var scenario = Mix.wide.scenario(seed: 1, under: .manyMembers)
        scenario.maximumEvents = 1_000
        let violation = try #require(Self.run(scenario).violation)
        #expect(violation.replayCommand == "trireme simulate --seed 1 --trace --mix wide --circumstance manyMembers")
    }
}
