// Whole replicas whose members, roles and quorums change, and the checker of the epochs.
import Testing
import TriremeCore
import TriremeSimulator

@Suite struct ChangingMixTests {
    @Test func everyChangeIsMetAndEveryPromiseHolds() {
        let summary = SimulatorCommand.simulate(
            seeds: 40, firstSeed: 1, jobs: 2, keepGoing: true, scenario: Mix.changing.scenario(seed:))
        #expect(summary.violations == [])
        for (name, count) in Situations.ofChanges where name != "removed beside a successor" {
            #expect(summary.situations[keyPath: count] > 0, "\(name)")
        }
        #expect(summary.situations.reads.acrossEpochs > 0 && summary.situations.sessions.executed > 0)
    }

    /// About one seed in a hundred meets this, so the search begins at one that does.
    @Test func aRemovedMemberRunsBesideItsSuccessor() throws {
        let count = try #require(Situations.ofChanges.first { $0.0 == "removed beside a successor" }).1
        let runs = (213...1_000).lazy.map {
            World(Mix.changing.scenario(seed: $0), factory: EngineParticipant.maker()).run()
        }
        #expect(try #require(runs.first { $0.situations[keyPath: count] > 0 }).violation == nil)
    }

    @Test func oneSeedRunsTheSameTwice() {
        let runs = (0..<2).map { _ in World(Mix.changing.scenario(seed: 2), factory: EngineParticipant.maker()).run() }
        #expect(runs[0].traceHash == runs[1].traceHash)
    }

    @Test func aThirdOfTheCombinedMixHasChanges() {
        #expect((1...30).count { Mix.combined.scenario(seed: UInt64($0)).changes != nil } == 10)
    }
}

@Suite struct EpochBookTests {
    private let referee: Referee = Referee(seed: 1, queue: EventQueue())
    private let founding: Quorums
    private let book: EpochBook
    private let member: ReplicaID = ReplicaID(2)

    init() throws {
        founding = try .standard(members: 3)
        book = EpochBook(founding: founding, referee: referee)
    }
    private var finding: String { referee.violation?.sentence ?? "none" }

    /// Epoch 2, in which the member has taken so many steps towards its removal.
    private func removal(steps: Int) throws -> Membership {
        var shape = Shape(founders: 3)
        for _ in 0..<steps {
            shape = try ShapeChange.assign(.vacant, to: member, in: shape).applied(to: shape, quorums: founding)
        }
        var membership = Membership(epoch: 2, slot: 5)
        membership.shape = shape
        return membership
    }

    @Test func aVoterThatGoesInOneStepIsFound() throws {
        book.begin(try removal(steps: 2))
        #expect(finding.contains("without an epoch as a learner"))
    }

    @Test(arguments: [false, true]) func aLearnerThatVotesIsFound(beforeTheEntryIsSeen: Bool) throws {
        var status = StatusMessage()
        status.votes = VoteRun(ballot: Ballot(epoch: 1, round: 1, owner: member), first: 1, last: 1)
        status.epoch = 1
        book.check(status, from: member)
        (status.epoch, status.votes.ballot) = (2, Ballot(epoch: 2, round: 1, owner: member))
        book.check(status, from: ReplicaID(1))
        if beforeTheEntryIsSeen { book.check(status, from: member) }
        #expect(finding == "none")
        book.begin(try removal(steps: 1))
        if !beforeTheEntryIsSeen { book.check(status, from: member) }
        #expect(finding.contains("replica 2 votes in epoch 2"))
    }
}
