// When a read runs (PROTOCOL §11).
import Testing
import TriremeRuntime

@Suite struct ReadRulesTests {
    /// Round 4 has passed, own batch 9 is reached, and slot 100 is executed.
    private var rules: ReadRules {
        var rules = ReadRules()
        (rules.passedRound, rules.reachedBatch, rules.executedSlot) = (4, 9, 100)
        return rules
    }
    private static let modes: [ReadMode] = [.linearizable, .local, ReadMode(atLeast: 100)]

    @Test func aLinearizableReadNeedsItsRoundOrItsBatch() {
        #expect(rules.verdict(.init(.linearizable, round: 5, batch: 10)) == .awaitRound)
        #expect(rules.verdict(.init(.linearizable, round: 4, batch: 10)) == .runTentatively)
        #expect(rules.verdict(.init(.linearizable, round: 5, batch: 9)) == .run)
    }

    @Test func aReadWaitsForItsPositionUntilARoundShowsThatThereIsNone() {
        #expect(rules.verdict(.init(ReadMode(atLeast: 100), round: 5, batch: 10)) == .runTentatively)
        #expect(rules.verdict(.init(ReadMode(atLeast: 101), round: 5, batch: 10)) == .awaitRound)
        #expect(rules.verdict(.init(ReadMode(atLeast: 101), round: 4, batch: 10)) == .refuse(.unknownPosition))
        #expect(rules.verdict(.init(ReadMode(atLeast: .max), round: 4, batch: 10)) == .refuse(.unknownPosition))
    }

    @Test func aLocalReadWaitsUntilTheReplicaHasRecoveredOrARoundHasPassed() {
        var rules = ReadRules()
        (rules.hasRecovered, rules.executedSlot) = (false, 100)
        #expect(rules.verdict(.init(.local, round: 1, batch: 1)) == .awaitRound)
        #expect(rules.verdict(.init(ReadMode(atLeast: 100), round: 1, batch: 1)) == .runTentatively)
        rules.passedRound = 1
        #expect(rules.verdict(.init(.local, round: 2, batch: 1)) == .runTentatively)
    }

    @Test(arguments: modes) func noReadRunsDuringARestore(mode: ReadMode) {
        var rules = rules
        rules.isStateWhole = false
        #expect(rules.verdict(.init(mode, round: 4, batch: 9)) == .awaitState)
    }

    @Test(arguments: modes) func aReadWhoseBatchWasSkippedIsRefused(mode: ReadMode) {
        var rules = rules
        rules.skippedBatch = 9
        #expect(rules.verdict(.init(mode, round: 4, batch: 9)) == .refuse(.unread(.catchingUp)))
        #expect(rules.verdict(.init(mode, round: 4, batch: 10)) == .runTentatively)
    }

    @Test(arguments: modes) func aReadFollowsItsClientsCommands(mode: ReadMode) {
        var read = ReadRules.Read(mode, round: 4, batch: 9)
        (read.mode.followsCommands, read.hasCommandsBefore) = (true, true)
        #expect(rules.verdict(read) == .awaitCommands)
    }

    @Test(arguments: modes) func anOutdatedAnswerWaitsForABatchAndALocalOneNotForLong(mode: ReadMode) {
        var (rules, read) = (rules, ReadRules.Read(mode, round: 4, batch: 10))
        read.isOutdated = true
        #expect(rules.verdict(read) == .awaitBatch)
        rules.now = ReadRules.localWaitNanoseconds
        #expect(rules.verdict(read) == (mode == .linearizable ? .awaitBatch : .run))
        rules.reachedBatch = 10
        #expect(rules.verdict(read) == .run)
    }
}
