// Random walks: they hold, meet every mechanism, and are a function of their seeds.
import Testing
import TriremeExplorer

@Suite struct WalkTests {
    /// As far as a test has time: `make walks` goes through every combination.
    @Test func theFirstSeedsHoldAndMeetEveryMechanism() {
        let search = WalkSearch.run(firstSeed: 1, walks: 150, jobs: 2)
        #expect(search.finding == nil, "\(search.lines.joined(separator: "\n"))")
        let met = search.counts
        #expect(met.walks == 150 && met.depth > 300)
        #expect(
            [met.slots, met.epochs, met.readmissions, met.installs, met.thawedTurns, met.replaced, met.readsBehind]
                .allSatisfy {
                    $0 > 10
                })
        let changes = [met.added, met.promoted, met.promotedWitnesses, met.demoted, met.removed, met.otherQuorums]
        #expect(changes.allSatisfy { $0 > 0 }, "\(search.lines.joined(separator: "\n"))")
    }

    /// A thawed candidate has taken its successor's ballot, and proposes in its half 0 as anybody may.
    @Test func aSeedThatTheJudgeOnceObjectedToHolds() {
        #expect(WalkSearch.run(firstSeed: 72_427, walks: 1).finding == nil)
    }

    @Test func aSeedWalksTheSameOnAnyNumberOfThreads() {
        #expect(WalkSearch.run(firstSeed: 7, walks: 6).counts == WalkSearch.run(firstSeed: 7, walks: 6, jobs: 2).counts)
    }

    @Test(arguments: [1, UInt64.max - 39_999]) func consecutiveSeedsHaveEveryCombination(first: UInt64) {
        let forms = (0..<UInt64(Mechanism.combinations)).map { seed in
            // The options without their numbers, but for that of the replicas.
            let words = ExplorerCommand.arguments(Mechanism.bounds(seed: first + seed)).replacing(
                " --crashes 0", with: "")
            return words.prefix("explore --replicas 3".count) + words.filter { !$0.isNumber }
        }
        #expect(Set(forms).count == Mechanism.combinations)
    }
}
