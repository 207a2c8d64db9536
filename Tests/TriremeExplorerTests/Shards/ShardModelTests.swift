// The models of transactions and of moves, searched whole: with all their rules they hold, and without any one of them they do not.
import Testing

@Suite struct ShardModelTests {
    @Test(arguments: [2, 3]) func aTransactionIsAtomicInEveryState(shards: Int) {
        let search = ModelSearch(TransactionModel(shards: shards))
        #expect(search.failure == nil)
        #expect(search.states.contains { $0.allSatisfy { $0.commits == 1 && $0.answers.contains(.forgotten) } })
    }

    @Test(
        arguments: [
            \TransactionRules.askingRecordsNo, \.abortNeedsNo, \.commitNeedsAll, \.latePrepareIsRefused,
            \.keptUntilDeadline,
            \.keptUntilAllFinished, \.commitsAreCountedFirst, \.forgottenIsUnknown, \.prepareIsSentOnce,
        ] as [WritableKeyPath<TransactionRules, Bool> & Sendable])
    func aTransactionNeedsEachRule(_ rule: WritableKeyPath<TransactionRules, Bool> & Sendable) {
        var model = TransactionModel(shards: 2)
        model.rules[keyPath: rule] = false
        #expect(ModelSearch(model).failure != nil)
    }

    @Test func queuesNeverDeadlockAndKeepTheirOrder() {
        let search = ModelSearch(QueueModel())
        #expect(search.failure == nil)
        #expect(search.states.contains { $0.shards[0].holders.count == 2 && $0.shards[0].queue.count == 3 })
    }

    @Test(
        arguments: [
            \QueueRules.shardsRise, \.firstAttemptNeverWaits, \.transactionsStandBack, \.commandsKeepTheirOrder,
            \.onlyReadersShare,
        ] as [WritableKeyPath<QueueRules, Bool> & Sendable])
    func aQueueNeedsEachRule(_ rule: WritableKeyPath<QueueRules, Bool> & Sendable) {
        var model = QueueModel()
        model.rules[keyPath: rule] = false
        #expect(ModelSearch(model).failure != nil)
    }

    @Test func aMoveLosesNoWriteInAnyState() {
        let search = ModelSearch(MoveModel(freezes: 2, writes: 2))
        #expect(search.failure == nil)
        #expect(
            search.states.contains { $0.moves.map(\.source) == [0, 1] && $0.shards[0].owns && $0.acknowledged == .one })
    }

    @Test(
        arguments: [
            \MoveRules.ownerIsCheckedAtExecution, \.freezeWaitsForLocks, \.frozenRefusesWrites, \.frozenRefusesPrepares,
            \.sourceNumbersFreezes, \.sourceVotesForItsFreeze, \.targetNeedsAllPieces, \.preparedTargetKeepsPieces,
            \.preparedServesNoReads, \.preparedStaysFrozen,
        ] as [WritableKeyPath<MoveRules, Bool> & Sendable])
    func aMoveNeedsEachRule(_ rule: WritableKeyPath<MoveRules, Bool> & Sendable) {
        var model = MoveModel(freezes: 2, writes: 1)
        model.rules[keyPath: rule] = false
        #expect(ModelSearch(model).failure != nil)
    }

    @Test func aStreamLosesNoWriteInAnyState() {
        let search = ModelSearch(StreamModel(streams: 2, writes: 2))
        #expect(search.failure == nil)
        #expect(search.states.contains { $0.hasMoved && $0.movers.count == 2 && $0.movers[1].pieces.count == 4 })
    }

    @Test(
        arguments: [
            \StreamRules.changesAreNoted, \.lostJournalGivesNothing, \.sourceNumbersStreams, \.moverReadsAfterFreeze,
            \.piecesCountInOrder,
            \.targetNeedsAllPieces, \.leftoversGoFirst, \.emptyingEndsStream, \.preparedTargetKeepsStream,
        ] as [WritableKeyPath<StreamRules, Bool> & Sendable])
    func aStreamNeedsEachRule(_ rule: WritableKeyPath<StreamRules, Bool> & Sendable) {
        var model = StreamModel(streams: 2, writes: 1)
        model.rules[keyPath: rule] = false
        #expect(ModelSearch(model).failure?.promise == "the target has other keys")
    }
}
