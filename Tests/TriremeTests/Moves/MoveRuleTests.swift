// The rules of a move, step by step between two shards without a cluster.
import Testing
import TriremeShards

@Suite struct MoveRuleTests {
    private let source: LoneShard
    private let target: LoneShard
    private let request = RangeMove.Request(id: .init(90), source: 0, target: 1, ranges: KeyRanges([ShardKey(7).range]))
    private let header = TransactionHeader(91)
    private let deposit = Vault.Command(account: 7, action: .add(5))

    init() throws {
        (source, target) = (try LoneShard(), try LoneShard())
        target.now += 1
        try source.submit(deposit)
    }

    private func freeze() throws -> RangeMove {
        guard case .frozen(let move) = try source.send(.move(.freeze(request))) else {
            throw TriremeError(.conflict, "not frozen")
        }
        return move
    }
    @discardableResult private func copy(_ move: RangeMove) throws -> TransactionStanding {
        try target.send(.move(.piece(move, index: 0, bytes: source.ask(.piece(move, index: 0)))))
    }
    private func prepare(_ move: RangeMove, _ header: TransactionHeader? = nil) throws -> [TransactionStanding] {
        try [source, target].enumerated().map { try $1.send(.handOver(header ?? self.header, member: $0, move)) }
    }
    private func commit() throws {
        for shard in [source, target] {
            try shard.send(.commit(header.id, replies: [0, 0].map(Wire<UInt64>().encode)))
        }
    }

    @Test func aRangeIsServedByOneShardAtEachStepAndThroughRestarts() throws {
        func restart() throws { for shard in [source, target] { try shard.restart() } }
        let move = try freeze()
        try restart()
        #expect(try source.submit(deposit) == nil && source.query(7)?.balance == 105)
        #expect(try source.submit(.init(account: 8, action: .add(1))) != nil)
        #expect(try source.send(TransactionHeader(1).prepare(7)) == .refused(.locked))
        try copy(move)
        try restart()
        #expect(try prepare(move).allSatisfy(\.isPrepared))
        try restart()
        for shard in [source, target] {
            try shard.send(.move(.abandon(request.id)))
            #expect(try shard.query(7) == nil && shard.submit(deposit) == nil)
        }
        try commit()
        try restart()
        #expect(
            try source.query(7) == nil && source.submit(deposit) == nil && source.machine.service.accounts[7] == nil)
        #expect(try source.send(TransactionHeader(2).prepare(7)) == .refused(.moved(move.runs)))
        #expect(try source.send(.move(.freeze(request))) == .refused(.moved(move.runs)))
        #expect(try target.submit(deposit)?.balance == 105)
    }

    @Test func aFreezeWaitsForLocksAndAdmitsNoNewOnes() throws {
        let first = TransactionHeader(1)
        try source.send(first.prepare(7))
        #expect(try source.send(.move(.freeze(request))) == .refused(.locked))
        try source.send(first.commit)
        #expect(try source.send(TransactionHeader(2).prepare(7)) == .refused(.locked) && source.submit(deposit) != nil)
        try copy(try freeze())
    }

    @Test func piecesOfAnAbandonedFreezeGetNoYes() throws {
        let old = try freeze()
        try copy(old)
        try source.send(.move(.abandon(request.id)))
        try source.submit(.init(account: 7, action: .cancel))
        let new = try freeze()
        #expect(source.ask(.piece(old, index: 0)).isEmpty)
        #expect(try source.send(.handOver(header, member: 0, old)) == .refused(.abandoned))
        #expect(try target.send(.handOver(header, member: 1, new)) == .refused(.abandoned))
    }

    @Test func aTargetThatLacksAPieceVotesNo() throws {
        for _ in 0..<5_000 { try source.submit(.init(account: 7, action: .cancel)) }
        let move = try freeze()
        try copy(move)
        #expect(try prepare(move)[1] == .refused(.abandoned))
    }

    @Test func twoFreezesOfOneRequestDiffer() throws {
        let old = try freeze()
        try source.send(.move(.abandon(request.id)))
        #expect(try freeze() != old)
    }

    @Test func aTargetThatHasVotedKeepsItsPiecesAndAfterAnAbortOwnsNothing() throws {
        let old = try freeze()
        try copy(old)
        #expect(try target.send(.handOver(header, member: 1, old)).isPrepared)
        try source.send(.move(.abandon(request.id)))
        #expect(try copy(freeze()) == .refused(.locked))
        try target.send(header.abort)
        #expect(try target.submit(deposit) == nil && target.query(7) == nil)
    }

    @Test func aTargetWhoseTimeIsBehindVotesNo() throws {
        source.now += 300
        let move = try freeze()
        try copy(move)
        #expect(try prepare(move)[1] == .refused(.early(microseconds: 299)))
    }

    @Test(arguments: [true, false]) func aTimerWaitsForItsFrozenRangeAndGoesWithIt(isMoved: Bool) throws {
        try source.submit(.init(account: 7, action: .schedule(at: 1_500_000)))
        let move = try freeze()
        (source.now, target.now) = (2_000_000, 2_000_000)
        try copy(move)
        try source.send(.move(.keep(request.id)))
        #expect(source.events.isEmpty)
        if isMoved {
            _ = try prepare(move)
            try commit()
        }
        target.now += 1
        for shard in [source, target] { try shard.send(.move(.abandon(request.id))) }
        #expect([source.events, target.events] == (isMoved ? [[], [.fired(7)]] : [[.fired(7)], []]))
        #expect((isMoved ? target : source).balance(7) == 1_105 && source.machine.nextTimer == nil)
    }

    @Test func aTimerThatNamesNoKeysKeepsAllRangesInPlace() throws {
        try source.submit(.init(account: 100, action: .schedule(at: 9_000_000)))
        #expect(
            try source.send(.move(.freeze(request))) == .refused(.timerWithoutKeys(100))
                && source.submit(deposit) != nil)
    }

    @Test func aMoveThatIsStuckHoldsOtherTransactionsBackOnlyBriefly() throws {
        _ = try freeze()
        try source.between { $0.sessionEnded(100, reason: .closed, at: $1, events: &$2) }
        #expect(try source.send(TransactionHeader(1).prepare(8)) == .refused(.locked))
        source.now += 2_500_000
        #expect(try source.send(TransactionHeader(2).prepare(8)).isPrepared)
    }

    @Test func aBackupsPauseStopsMoves() throws {
        let move = try freeze()
        try copy(move)
        try source.send(.pause(.init(5), microseconds: 10))
        source.now += 8
        #expect(try source.send(.prolong(.init(5), microseconds: 10)) == .done)
        source.now += 8
        #expect(try prepare(move)[0] == .refused(.paused))
        source.now += 8
        _ = try freeze()
        #expect(try source.send(.prolong(.init(5), microseconds: 10)) == .forgotten)
    }

    @Test func malformedStepsChangeNothing() throws {
        let digest = source.machine.digest
        for (from, to, ranges) in [(0, 0, [1]), (0, -1, [1]), (0, 1, []), (0, 1, Array(0..<513))] {
            let request = RangeMove.Request(id: .init(1), source: from, target: to, ranges: KeyRanges(ranges))
            #expect(try source.send(.move(.freeze(request))) == .refused(.malformed))
        }
        #expect(source.machine.digest == digest)
        let move = try freeze()
        for index in [-1, 0, 1, .max] {
            #expect(try target.send(.move(.piece(move, index: index, bytes: [1]))) == .refused(.malformed))
        }
        try target.send(.move(.piece(move, index: 0, bytes: .init(repeating: 0xFF, count: move.bytes))))
        #expect(try prepare(move)[1] == .refused(.unfitContents))
    }

    // MARK: Following the users

    /// Reports so many commands for range 1 in half a window of 60 s, and returns the site that had won it before.
    @discardableResult private func use(_ shard: LoneShard, east: UInt32, west: UInt32, range: Int = 1) throws
        -> String?
    {
        shard.now += 30_000_000
        for (site, commands) in [("east", east), ("west", west)] {
            try shard.send(
                .move(
                    .usage(
                        .init(
                            site: site, windowMicroseconds: 60_000_000,
                            counts: [.init(range: range, commands: commands)]))))
        }
        return try TransactionCoding.wishes.decode(shard.ask(.wishes)).keys.first
    }

    @Test(
        arguments: [
            ([[75, 25], [75, 25]], "east"), ([[74, 26], [74, 26]], nil), ([[0, 90], [90, 0]], nil),
            ([[29, 0], [29, 0]], nil),
            ([[90, 0], [90, 0], [50, 50]], nil), ([[90, 0]], nil),
        ] as [([[UInt32]], String?)])
    func aSiteWinsWithThreeQuartersForAWholeWindow(halves: [[UInt32]], winner: String?) throws {
        for half in halves { try use(source, east: half[0], west: half[1]) }
        #expect(try use(source, east: 0, west: 0) == winner)
    }

    @Test func aRangeThatHasComeStaysForTenWindows() throws {
        let move = try freeze()
        try copy(move)
        _ = try prepare(move)
        try commit()
        let winners = try (0..<22).map { _ in try use(target, east: 90, west: 0, range: ShardKey(7).range) }
        #expect(winners.firstIndex(of: "east") == 20)
    }
}
