// PROTOCOL §19, rule by rule, at one shard without a cluster.
import Testing
import TriremeShards

@Suite struct TransactionRuleTests {
    private let shard: LoneShard
    private let first = TransactionHeader(1), second = TransactionHeader(2)

    init() throws { shard = try LoneShard() }

    @Test func aLockRefusesCommandsQueriesAndPreparesOfItsKeyAloneAndOutlivesARestart() throws {
        #expect(try shard.send(first.prepare(7)).isPrepared)
        try shard.restart()
        #expect(try shard.submit(.init(account: 7, action: .add(1))) == nil && shard.query(7) == nil)
        #expect(try shard.send(second.prepare(7)) == .refused(.locked))
        #expect(try shard.submit(.init(account: 8, action: .add(1))) != nil && shard.query(8)?.balance == 101)
        for _ in 0..<2 { try shard.send(first.commit) }
        #expect(try shard.query(7)?.balance == 90 && shard.events == [.committed(7, version: 2, session: nil)])
    }

    @Test func keysWithOneTagShareALockAndOthersOfTheirRangeDoNot() throws {
        let neighbour = try #require((8...).first { ShardKey($0).range == ShardKey(7).range })
        #expect(ShardKey("{7}.in").lock == ShardKey(7).lock && ShardKey("a").lock == 0xAF63_DC4C_8601_C000 + 15_495)
        try shard.send(first.prepare(7))
        #expect(try shard.query(neighbour) != nil)
    }

    @Test func anAbortReleasesTheLockWithoutEffectAndACommitIsFinal() throws {
        try shard.send(first.prepare(7))
        #expect(try shard.send(first.abort) == .refused(.abandoned))
        try shard.send(first.commit)
        #expect(try shard.query(7)?.balance == 100)
        try shard.send(second.prepare(7, .copy(from: 1)))
        try shard.send(second.commit)
        #expect(try shard.send(second.abort).isCommitted && shard.balance(7) == 77)
    }

    @Test func aShardThatWasAskedFirstNeverVotesYes() throws {
        #expect(try shard.send(first.ask) == .refused(.abandoned))
        try shard.restart()
        try shard.send(.forget(TransactionSweep(of: shard.backlog, before: .max)))
        #expect(try shard.send(first.prepare(7)) == .refused(.abandoned))
        shard.now = 6_000_001
        try shard.send(.forget(TransactionSweep(of: shard.backlog, before: .max)))
        #expect(try shard.backlog.dueAt == nil && shard.send(first.ask) == .forgotten)
        #expect(try shard.send(first.prepare(7)) == .refused(.untimely(now: shard.now)))
        #expect(
            try shard.send(TransactionHeader(3, deadline: 30_000_000).prepare(7)) == .refused(.untimely(now: shard.now))
        )
    }

    @Test func aCommitIsKeptUntilTheOtherShardHasFinished() throws {
        let partner = try LoneShard()
        try shard.send(first.prepare(7))
        let early = try (own: shard.backlog, other: partner.backlog)
        try partner.send(first.prepare(8, at: 1))
        try shard.send(first.commit)
        shard.now = 7_000_000
        func isKept(_ own: TransactionBacklog, _ other: TransactionBacklog?) throws -> Bool {
            var sweep = TransactionSweep(of: own, before: shard.now)
            other.map { sweep.note($0, of: 1, for: 0) }
            try shard.send(.forget(sweep))
            return try shard.send(first.ask).isCommitted
        }
        #expect(
            try isKept(early.own, early.other) && isKept(shard.backlog, nil) && isKept(shard.backlog, partner.backlog))
        #expect(try shard.backlog.partners == [1])
        try partner.send(first.commit)
        #expect(try !isKept(shard.backlog, partner.backlog) && shard.backlog.partners == [])
    }

    @Test func aPauseRefusesPreparesAndTellsWhetherItHasHeld() throws {
        for header in [first, second] { try shard.send(.pause(header.id, microseconds: 1_000)) }
        try shard.restart()
        #expect(
            try shard.send(first.prepare(7)) == .refused(.paused)
                && shard.submit(.init(account: 7, action: .add(1))) != nil)
        shard.now += 2_000
        #expect(try shard.send(.resume(first.id)) == .done)
        #expect(try shard.send(second.prepare(7)).isPrepared && shard.send(.resume(second.id)) == .forgotten)
    }

    @Test func aTransactionOfOneShardTakesOneStep() throws {
        let header = TransactionHeader(id: .init(1), members: [.init(shard: 0, deadline: 2_000_000)], commandCount: 2)
        func prepare(_ accounts: [Int]) throws -> TransactionStanding {
            let commands = try accounts.map { try Wire().encode(Vault.Command(account: $0, action: .add(-60))) }
            return try shard.send(
                .prepare(header, member: 0, commands: commands.enumerated().map { .init(index: $0, bytes: $1) }))
        }
        #expect(try prepare([7, 7]) == .refused(.malformed) && prepare([7]) == .refused(.malformed))
        #expect(try prepare([7, 8]).isCommitted && shard.query(7)?.balance == 40 && shard.query(8)?.balance == 40)
    }

    @Test func aShardSaysNoToWhatItCouldNotCommit() throws {
        #expect(try shard.send(first.prepare(7, .reply(bytes: 25_000))) == .refused(.unfitReply(index: 0)))
        #expect(try shard.send(first.prepare(7, .novelty)) == .refused(.unknownCommand(index: 0)))
        #expect(try shard.send(first.prepare(7, at: 2)) == .refused(.malformed))
        try shard.send(first.prepare(7, .copy(from: 1)))
        for replies in [[], [[1], [2]]] as [[[UInt8]]] { try shard.send(.commit(first.id, replies: replies)) }
        #expect(try shard.send(first.ask).isPrepared)
    }

    @Test func untilItsFirstTransactionAShardLooksAsBefore() throws {
        struct Earlier: ReplicatedService {
            var accounts: [Int: Vault.Account] = [:]
            mutating func execute(_ command: Vault.Command, in context: inout Context) -> Int { 0 }
        }
        shard.version = 1
        #expect(try shard.apply(TransactionCoding.Encoder().encode(first.prepare(7))) == [])
        var earlier = try ServiceMachine(Earlier())
        var reader = SnapshotReader(try shard.snapshot)
        try earlier.restore(from: &reader)
        let (left, digests) = (reader.leftBytes, [earlier.digest, shard.machine.digest])
        #expect(left == 0 && digests[0] == digests[1])
        shard.version = 2
        try shard.send(first.prepare(7))
        let digest = shard.machine.digest
        #expect(digest != digests[1])
    }

    @Test func aProgramWithAnotherTransactionsVersionRefusesTheSnapshot() throws {
        struct Mistaken: TransactionalService {
            var accounts: [Int: Vault.Account] = [:]
            static func key(of command: Int) -> ShardKey { ShardKey(command) }
            mutating func execute(_ command: Int, in context: inout Context) -> Int { 0 }
            func prepare(_ command: Int, in context: borrowing Context) -> Vote { .yes(0) }
            mutating func commit(_ command: Int, replies: [Int], in context: inout Context) {}
        }
        try shard.send(first.prepare(7))
        let error = #expect(throws: (any Error).self) {
            var machine = try ServiceMachine(Mistaken())
            var reader = SnapshotReader(try shard.snapshot)
            try machine.restore(from: &reader)
        }
        #expect(error.map { "\($0)" }?.hasSuffix("set it to 2") == true)
    }

    @Test func shardsCommitOnlyUnderOneVersionAndUnderThatOfTheirVotes() throws {
        var count = VoteCount(first)
        count.note(try shard.send(first.prepare(7)), from: 0)
        #expect(count.verdict == nil && count.lastSteps.isEmpty)
        count.note(.prepared(replies: [.init(index: 1, bytes: [1])], version: 3), from: 1)
        #expect(count.verdict == .abort(.mixedVersions, shard: 0))
        shard.version = 3
        try shard.send(first.commit)
        #expect(shard.events == [.committed(7, version: 2, session: nil)])
    }

    @Test func aForgottenVoteIsUnknownUntilAnotherShardSettlesIt() {
        var count = VoteCount(first)
        count.note(.forgotten, from: 0)
        #expect(count.verdict == .forgotten && count.lastSteps.map(\.step) == [first.abort])
        var other = count
        count.note(.refused(.abandoned), from: 1)
        other.note(.committed(replies: [[1]]), from: 1)
        #expect(count.verdict == .abort(.abandoned, shard: 1) && other.verdict == .commit(replies: [[1]]))
    }

    @Test func allSpellingsOfATextHaveOneShardAndOneLock() {
        let (composed, apart) = ("Jos\u{e9}", "Jose\u{301}")
        #expect(ShardKey(text: apart) == ShardKey(text: composed) && ShardKey(text: apart) == ShardKey(utf8: composed))
        #expect(ShardKey(utf8: apart) == ShardKey(Array(apart.utf8)) && ShardKey(utf8: apart) != ShardKey(text: apart))
    }

    @Test func aNumberIsTheKeyOfItsDigits() {
        for number in [0, 7, -7, 10, Int128(Int64.min), Int128(Int64.max), .max] {
            #expect(ShardKey(number) == ShardKey(utf8: "\(number)"))
        }
    }

    @Test func aMessageIsNeverAValueOfTheService() throws {
        #expect(TransactionCoding.Encoder().encode(.backlog).count == 12)
        let fitting = try Wire<(UInt64, UInt32)>()
        let inquiry = TransactionCoding.Encoder(commands: fitting, queries: fitting).encode(.backlog)
        #expect(inquiry.count == 13 && (try? fitting.decode(inquiry)) == nil)
    }

    @Test func aTimerWaitsForItsOwnKeyAndCanStillBeCancelled() throws {
        for account in [7, 8, 9] { try shard.submit(.init(account: account, action: .schedule(at: 2_000_000))) }
        try shard.send(first.prepare(7))
        try shard.send(second.prepare(8, .cancel))
        shard.now = 2_000_000
        try shard.send(first.ask)
        try shard.restart()
        for header in [first, second] { try shard.send(header.commit) }
        #expect(
            shard.events == [
                .fired(9), .committed(7, version: 2, session: nil), .fired(7), .committed(8, version: 2, session: nil),
            ])
        let next = shard.machine.nextTimer
        #expect(next == nil)
    }

    @Test func aCancelledTimerHoldsNoTransactionBack() throws {
        try shard.submit(.init(account: 100, action: .schedule(at: 1_000_001)))
        try shard.send(first.prepare(7))
        shard.now += 1
        #expect(try shard.send(second.prepare(8)) == .refused(.locked))
        try shard.submit(.init(account: 100, action: .cancel))
        #expect(try shard.send(second.prepare(8)).isPrepared)
    }

    @Test func aCoordinatorWithAFastClockLeavesNoRecord() throws {
        let header = TransactionHeader(1, deadline: 86_400_000_000)
        for step in [try header.prepare(7), header.abort] { try shard.send(step) }
        #expect(try shard.backlog.dueAt == nil)
    }

    @Test(arguments: [7, 100] as [UInt64]) func theEndOfASessionWaitsAndLaterTransactionsCannotStarveIt(session: UInt64)
        throws
    {
        try shard.send(first.prepare(7))
        try shard.between { $0.sessionEnded(session, reason: .closed, at: $1, events: &$2) }
        try shard.restart()
        #expect(try shard.send(second.prepare(8)) == .refused(.locked) && shard.events == [])
        // The first one is stuck, so the others need not wait.
        shard.now += 3_000_000
        #expect(try shard.send(second.prepare(8)).isPrepared)
        try shard.send(first.abort)
        #expect(shard.events == [])
        try shard.send(second.abort)
        #expect(shard.events == [.ended(session, isClosed: true)])
    }
}
