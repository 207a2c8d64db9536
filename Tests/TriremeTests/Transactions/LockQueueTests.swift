// The queues and shared locks of one typed shard, step by step without a cluster.
import Testing
import TriremeShards

@Suite struct LockQueueTests {
    private let shard: LoneShard
    private let first = TransactionHeader(1)
    private let second = TransactionHeader(2)
    private let third = TransactionHeader(3)

    init() throws {
        shard = try LoneShard()
        shard.hasQueues = true
    }

    private func standing(_ id: TransactionHeader.ID) throws -> TransactionStanding {
        try TransactionCoding.standings.decode(shard.ask(.standing(id)))
    }

    @Test func waitersGetTheLockInTheirOrderAndSeeTheEarlierCommit() throws {
        #expect(try shard.send(first.prepare(1)).isPrepared)
        #expect(try shard.send(second.prepare(1, .add(-95)).inTurn) == .waiting)
        #expect(try shard.send(third.prepare(1).inTurn) == .waiting)
        try shard.restart()
        try shard.send(first.commit)
        try shard.restart()
        guard case .refused(.declined) = try standing(second.id) else { throw TriremeError(.conflict, "not declined") }
        #expect(try standing(third.id).isPrepared)
    }

    @Test(arguments: [0, 1, 2]) func aWaiterThatWasAskedAbortedOrLateNeverVotesYes(way: Int) throws {
        try shard.send(first.prepare(1))
        try shard.send(second.prepare(1).inTurn)
        if way < 2 {
            #expect(try shard.send(way == 0 ? second.ask : second.abort) == .refused(.abandoned))
        } else {
            shard.now = 6_000_001
        }
        try shard.send(first.commit)
        #expect(try !standing(second.id).isPrepared && shard.submit(.init(account: 1, action: .add(1))) != nil)
    }

    @Test func readersShareAKeyAndStarveNoWriter() throws {
        for header in [first, second] { #expect(try shard.send(header.prepare(1, .look)).isPrepared) }
        #expect(try shard.query(1) != nil && shard.submit(.init(account: 1, action: .add(1))) == nil)
        #expect(try shard.send(third.prepare(1).inTurn) == .waiting)
        #expect(try shard.send(TransactionHeader(4).prepare(1, .look)) == .refused(.locked))
        try shard.restart()
        try shard.send(first.commit)
        #expect(try standing(third.id) == .waiting)
        try shard.send(second.abort)
        #expect(try standing(third.id).isPrepared)
    }

    @Test func aReaderKeepsItsRangeFromBeingFrozen() throws {
        try shard.send(first.prepare(1, .look))
        let request = RangeMove.Request(id: .init(9), source: 0, target: 1, ranges: KeyRanges([ShardKey(1).range]))
        #expect(try shard.send(.move(.freeze(request))) == .refused(.locked))
    }

    @Test(arguments: [false, true]) func aClaimKeepsTransactionsAwayUntilItEnds(isForgotten: Bool) throws {
        let claim = TransactionHeader.ID(9)
        try shard.send(first.prepare(1))
        #expect(try shard.send(.claim(claim, KeyLock(ShardKey(1).lock, isShared: false))) == .waiting)
        try shard.send(second.prepare(1).inTurn)
        try shard.send(first.commit)
        #expect(try standing(claim) == .done && standing(second.id) == .waiting)
        #expect(try shard.submit(.init(account: 1, action: .add(1))) != nil)
        if isForgotten { shard.now += LockQueue.claimMicroseconds }
        try shard.send(isForgotten ? third.ask : .withdraw(claim))
        #expect(try standing(second.id).isPrepared)
    }

    @Test func belowItsClusterVersionNothingWaitsOrShares() throws {
        shard.hasQueues = false
        try shard.send(first.prepare(1, .look))
        #expect(try shard.send(second.prepare(1, .look)) == .refused(.locked) && shard.ask(.queues).isEmpty)
        #expect(try shard.apply(TransactionCoding.Encoder().encode(third.prepare(1).inTurn)).isEmpty)
    }
}

extension TransactionStep {
    fileprivate var inTurn: Self {
        guard case .prepare(let header, let member, let commands) = self else { return self }
        return .prepareInTurn(header, member: member, commands: commands)
    }
}
