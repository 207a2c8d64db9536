// What a report gives as the cause of a new sequencer.
import ScriptedStorage
import Testing
import TriremeCore
import TriremeRuntime

@Suite struct ElectionCauseTests {
    private let base = EngineAloneTests()

    private func reportedCause(_ bench: EngineDamageTests.Bench) -> ElectionCause {
        var report = ReplicaReport(members: 3)
        bench.engine.report(unicastMembers: 0, into: &report)
        return report.electionCause
    }

    /// Otherwise a later hand-over would be told as a failure. The core keeps its cause, which it needs to go on suspecting.
    @Test func aSuspicionExplainsOneNewSequencerAndNoLaterOne() throws {
        let bench = try EngineDamageTests.Bench(try base.formatted(), base)
        bench.turns(1)
        #expect(reportedCause(bench) == .handOver)

        for _ in 0..<20_000 where !bench.engine.core.isSuspecting { bench.turns(1) }
        #expect(reportedCause(bench) == .silence)
        #expect(reportedCause(bench) == .silence)

        let ballot = Ballot(epoch: 1, round: 5, owner: ReplicaID(1))
        var status = StatusMessage()
        status.number = StatusNumber(EngineAloneTests.generation, 1)
        (status.epoch, status.promise, status.sequencing, status.firstProposed) = (1, ballot, ballot, 1)
        bench.arrive(.status) { status.encode(into: &$0, members: 3) }
        let sequencer = bench.engine.core.sequencer
        try #require(sequencer == ReplicaID(1))
        #expect(reportedCause(bench) == .silence)
        #expect(reportedCause(bench) == .handOver)
        let kept = bench.engine.core.election.cause
        #expect(kept == .silence)
    }
}
