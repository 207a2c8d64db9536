// Whole explorations of small configurations, and that they explore something.
import Testing
import TriremeCore
import TriremeExplorer

func quorums(_ members: Int, _ phase1: Int, _ classic: Int) throws -> Quorums {
    try Quorums(
        members: members, phase1: phase1, classic: classic,
        fast: Quorums.smallestFast(members: members, phase1: phase1), allowSingleCopy: true)
}

@Suite struct ExplorerTests {
    /// Two ballots compete for one batch; then one ballot, and a crash at every moment.
    @Test(arguments: [
        (2, 2, 1, 2, 0, 1), (2, 1, 2, 2, 0, 1), (2, 2, 1, 1, 1, 1), (2, 1, 2, 1, 1, 1), (2, 2, 1, 1, 0, 2),
    ])
    func allStatesHold(_ n: Int, _ q1: Int, _ q2: Int, _ candidacies: Int, _ crashes: Int, _ batches: Int) throws {
        let bounds = try Bounds(
            quorums: try quorums(n, q1, q2), candidacies: candidacies, crashes: crashes, batches: batches)
        let exploration = Explorer(bounds).run()
        #expect(exploration.violation == nil, "\(ExplorerCommand.lines(exploration, bounds).joined(separator: "\n"))")
        #expect(exploration.isComplete)
        // Either lane's batch is decided, in either replica's ballot.
        #expect(exploration.decisions >= 4)
        #expect(exploration.states > 1_000)
    }

    /// As far as a test has time: `make explore` sees all.
    @Test func threeReplicasHoldAsFarAsTheyAreSeen() throws {
        let bounds = try Bounds(quorums: try quorums(3, 2, 2), candidacies: 1, crashes: 0, batches: 1)
        let exploration = Explorer(bounds).run(limit: 300_000)
        #expect(exploration.violation == nil, "\(ExplorerCommand.lines(exploration, bounds).joined(separator: "\n"))")
        #expect(exploration.states > 300_000 && exploration.decisions > 0)
    }

    /// Replica 0 opens fast rounds and replica 1 classic ones, so that either kind follows the other.
    @Test func mixedRoundsHoldAsFarAsTheyAreSeen() throws {
        let bounds = try Bounds(
            quorums: try quorums(2, 2, 2), candidacies: 2, crashes: 0, batches: 1, rounds: .mixed)
        let exploration = Explorer(bounds).run(limit: 300_000)
        #expect(exploration.violation == nil, "\(ExplorerCommand.lines(exploration, bounds).joined(separator: "\n"))")
        #expect(exploration.states > 300_000 && exploration.decisions > 0)
    }

    /// Due times, and turns with a second ballot at any moment.
    @Test(arguments: [(Bounds.Rounds.fast, 2, 1), (.rotating, 1, 2)]) func fastAndRotatingRoundsHold(
        _ rounds: Bounds.Rounds, _ q2: Int, _ candidacies: Int
    ) throws {
        let bounds = try Bounds(
            quorums: try quorums(2, 2, q2), candidacies: candidacies, crashes: 0, batches: 1, rounds: rounds)
        let exploration = Explorer(bounds).run()
        #expect(exploration.violation == nil, "\(ExplorerCommand.lines(exploration, bounds).joined(separator: "\n"))")
        #expect(exploration.isComplete && exploration.decisions > 0)
    }

    /// Replica 1 has voted, replica 0 may have heard it and decided, and then replica 1 loses its disk. It takes part again in every way that a test has time for.
    @Test func aReplicaThatLostItsDiskTakesPartAgain() throws {
        let bounds = try Bounds(quorums: try quorums(3, 2, 2), candidacies: 1, crashes: 0, batches: 1, losses: 1)
        let explorer = Explorer(bounds)
        try explorer.begin(
            after:
                "batch@0 durable@0 0>1 durable@1 0>2 durable@2 candidacy@0 durable@0 1>1 durable@1 2>0 durable@0 3>1 durable@1 loss@1"
        )
        let exploration = explorer.run(limit: 500_000)
        #expect(exploration.violation == nil, "\(ExplorerCommand.lines(exploration, bounds).joined(separator: "\n"))")
        #expect(exploration.states > 500_000 && exploration.decisions > 0)
    }

    /// Replica 0 has voted for a slot, and only a ballot of the returning replica can decide it.
    @Test func oneOfTwoVotersResolvesAnOpenSlotInEveryWay() throws {
        let bounds = try Bounds(quorums: try quorums(2, 2, 2), candidacies: 2, crashes: 0, batches: 1, losses: 1)
        let explorer = Explorer(bounds)
        try explorer.begin(
            after: "batch@0 durable@0 0>1 durable@1 candidacy@0 durable@0 1>1 durable@1 2>0 durable@0 loss@1")
        let exploration = explorer.run()
        #expect(exploration.violation == nil, "\(ExplorerCommand.lines(exploration, bounds).joined(separator: "\n"))")
        #expect(exploration.isComplete && exploration.decisions > 0)
    }

    /// A member moves: either replica may go on to the next epoch first, and another ballot may be taken at any moment.
    @Test func aNewEpochBeginsInEveryWay() throws {
        let bounds = try Bounds(quorums: try quorums(2, 2, 1), candidacies: 1, crashes: 0, batches: 1, replacements: 1)
        let exploration = Explorer(bounds).run()
        #expect(exploration.violation == nil, "\(ExplorerCommand.lines(exploration, bounds).joined(separator: "\n"))")
        #expect(exploration.isComplete && exploration.states > 100_000)
    }

    /// Either replica takes a snapshot at any moment, and the other one may install it, also across a change of epoch.
    @Test func aSnapshotIsInstalledInEveryWay() throws {
        func states(snapshots: Int) throws -> Int {
            let bounds = try Bounds(
                quorums: try quorums(2, 2, 1), candidacies: 0, crashes: 0, batches: 1, replacements: 1,
                snapshots: snapshots)
            let exploration = Explorer(bounds).run()
            #expect(exploration.isComplete, "\(ExplorerCommand.lines(exploration, bounds).joined(separator: "\n"))")
            return exploration.states
        }
        #expect(try states(snapshots: 1) > 2 * states(snapshots: 0))
    }

    /// The sequencer freezes, and may take turns again at any moment while its successor is readmitted.
    @Test func aProcessThawsInEveryWayAsFarAsItIsSeen() throws {
        let bounds = try Bounds(quorums: try quorums(3, 2, 2), candidacies: 1, crashes: 0, batches: 1, freezes: 1)
        let explorer = Explorer(bounds)
        try explorer.begin(after: "candidacy@0 durable@0 0>1 durable@1 1>0 freeze@0 batch@0old")
        let exploration = explorer.run(limit: 100_000)
        #expect(exploration.violation == nil, "\(ExplorerCommand.lines(exploration, bounds).joined(separator: "\n"))")
        #expect(exploration.decisions > 0)
    }

    /// The sequencer passes votes on, and another ballot may be taken at any moment.
    @Test func votesArePassedOnInEveryOrder() throws {
        let bounds = try Bounds(quorums: try quorums(2, 2, 1), candidacies: 2, crashes: 0, batches: 1, isGathered: true)
        let exploration = Explorer(bounds).run()
        #expect(exploration.violation == nil, "\(ExplorerCommand.lines(exploration, bounds).joined(separator: "\n"))")
        #expect(exploration.isComplete && exploration.decisions > 0)
    }

    /// What lies deep is reached from a state further on.
    @Test func itBeginsWhereAPathEnds() throws {
        let bounds = try Bounds(quorums: try quorums(2, 2, 1), candidacies: 2, crashes: 0, batches: 1)
        let whole = Explorer(bounds).run()
        let explorer = Explorer(bounds)
        // Replica 0 reigns and has a batch decided: all that may still happen is another ballot.
        try explorer.begin(after: "candidacy@0 0>1 1>0 batch@0")
        let rest = explorer.run()
        #expect(rest.violation == nil && rest.isComplete && rest.decisions == 1)
        #expect(rest.states > 10 && rest.states < whole.states / 2)
        #expect(throws: ReplayError.self) { try Explorer(bounds).begin(after: "0>1") }
        #expect(throws: ReplayError.self) { try Explorer(bounds).begin(after: "batch@0 batch@1") }
    }

    /// The command that replays a violation says the quorums as they were asked for.
    @Test func theFormOfTheQuorumsIsSaidAgain() throws {
        let grid = try Bounds(
            quorums: try .grid(rows: 2, columns: 2), candidacies: 1, crashes: 0, batches: 1, rounds: .mixed,
            options: "--grid 2x2")
        #expect(
            ExplorerCommand.arguments(grid)
                == "explore --grid 2x2 --candidacies 1 --crashes 0 --batches 1 --ordering mixed")
        let sizes = try Bounds(quorums: try quorums(3, 2, 2), candidacies: 1, crashes: 0, batches: 1)
        #expect(ExplorerCommand.arguments(sizes).hasPrefix("explore --replicas 3 --quorums 2,2,3 --candidacies 1"))
    }

    @Test func anExplorationIsTheSameEveryTime() throws {
        let bounds = try Bounds(quorums: try quorums(2, 2, 1), candidacies: 2, crashes: 0, batches: 1)
        let (first, second) = (Explorer(bounds).run(), Explorer(bounds).run())
        #expect(first.states == second.states && first.steps == second.steps && first.depth == second.depth)
    }

    @Test func aLimitEndsIt() throws {
        let bounds = try Bounds(quorums: try quorums(2, 2, 1), candidacies: 2, crashes: 0, batches: 1)
        let exploration = Explorer(bounds).run(limit: 100)
        #expect(!exploration.isComplete && exploration.states > 100 && exploration.states < 200)
        #expect(ExplorerCommand.lines(exploration, bounds).last == "not all states seen; none of these is a violation")
    }

    @Test func whatCannotBeExploredIsRefused() throws {
        func refusal(_ candidacies: Int, _ crashes: Int, _ batches: Int, members: Int = 2) throws -> String {
            let quorums = try quorums(members, members, 1)
            do {
                _ = try Bounds(quorums: quorums, candidacies: candidacies, crashes: crashes, batches: batches)
                return ""
            } catch { return "\(error)" }
        }
        #expect(try refusal(16, 0, 1) == "candidacies is 16; 0 to 15 can be explored")
        #expect(try refusal(1, -1, 1) == "crashes is -1; 0 to 7 can be explored")
        #expect(try refusal(1, 0, 16) == "batches is 16; 0 to 15 can be explored")
        #expect(try refusal(4, 0, 8) == "(candidacies + losses) × batches is 32; 0 to 31 can be explored")
        #expect(try refusal(1, 0, 1, members: 6) == "replicas is 6; 1 to 5 can be explored")
        #expect(try refusal(3, 1, 2) == "")
    }
}
