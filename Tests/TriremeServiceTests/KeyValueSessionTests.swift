// A session's retry at the next owner of its key.
import Testing
import Trireme
import TriremeKeyValue

@Suite struct KeyValueSessionTests: HandShards {
    let shards = [HandShard(), HandShard(), HandShard()]

    init() { use(7) }
    private func use(_ version: Int) { for shard in shards { shard.version = version } }

    /// Session 7 is of shard 0, and counts under `bar`.
    private func run(
        _ number: UInt64, oldest: UInt64 = 0, at shard: Int, session: UInt64 = 7,
        _ command: [UInt8] = encode(.add, ["bar"], amount: 1)
    ) -> String {
        let header = KeyValueSessionCommand(
            session: session, shard: 0, number: number, oldestUnanswered: oldest, isGuest: shard != 0)
        let reply = shards[shard].apply(command.withUnsafeBytes(header.bytes), session: shard == 0 ? session : nil)
        return String(decoding: reply, as: UTF8.self).replacing("-TRYAGAIN trireme-shard ", with: "").replacing(
            "\r\n", with: "")
    }
    private func move(from source: Int, to target: Int) throws {
        try HandStream(["bar"], in: shards, from: source, to: target).finish()
        for shard in shards { try shard.restart() }
    }

    @Test(arguments: [6, 7]) func eachNumberIsExecutedOnceWhereverTheKeyGoes(version: Int) throws {
        use(version)
        #expect(run(0, at: 0) == ":1" && run(2, at: 0) == ":2")
        try move(from: 0, to: 1)
        #expect([0, 1, 2, 1].map { run($0, at: 1) } == [":1", ":3", ":2", ":3"] && run(3, at: 0) == "5061 1")
        try move(from: 1, to: 2)
        #expect([1, 3].map { run($0, at: 2) } == [":3", ":4"])
        try move(from: 2, to: 0)
        #expect([3, 1, 4].map { run($0, at: 0) } == [":4", ":3", ":5"])
    }

    @Test(arguments: [6, 7]) func aLateCopyOfAnAnsweredNumberIsRefused(version: Int) throws {
        use(version)
        #expect(run(0, at: 0) == ":1" && run(1, oldest: 1, at: 0, encode(.set, ["hello", "1"])) == "+OK")
        try move(from: 0, to: 1)
        #expect(run(0, at: 1) == "retired" && run(2, oldest: 2, at: 1) == ":2" && run(3, oldest: 3, at: 1) == ":3")
        try move(from: 1, to: 0)
        #expect(run(2, oldest: 2, at: 0) == "retired")
    }

    @Test(arguments: [6, 7]) func aNumberFromBeforeTheUpgradeIsRefused(version: Int) throws {
        use(version)
        _ = shards[0].apply(encode(.add, ["bar"], amount: 1), version: 5, session: 7)
        #expect(run(1, at: 0) == ":2")
        try move(from: 0, to: 1)
        #expect(run(0, at: 1) == "retired")
    }

    @Test func aCommandWithoutItsNumberIsNotExecuted() throws {
        #expect(run(0, at: 0) == ":1")
        let replies = [7, 8].map {
            String(decoding: shards[0].apply(encode(.add, ["bar"], amount: 1), session: $0), as: UTF8.self)
        }
        #expect(replies == ["-TRYAGAIN trireme-shard unnumbered\r\n", ":2\r\n"])
    }

    @Test(arguments: [6, 7]) func guestsShareTheirRanges(version: Int) throws {
        use(version)
        for session in 0..<1_000 as Range<UInt64> { _ = run(0, at: 0, session: 100 + session) }
        try HandStream((0..<500).map { "key\($0)" }, in: shards).finish()
        #expect(try shards[1].snapshot.count < 100_000)
    }

    @Test(arguments: [6, 7]) func aSessionThatHasEndedOrIdledIsUnknown(version: Int) throws {
        use(version)
        #expect(run(0, at: 0) == ":1" && run(0, at: 0, session: 8) == ":2")
        shards[0].machine.sessionEnded(8, reason: .expired, at: Moment(timestamp: 1_000_000, version: 6))
        try move(from: 0, to: 1)
        #expect(run(0, at: 1, session: 8) == "stranger" && run(0, at: 1, session: 9) == "stranger")
        shards[1].now += 3_700_000
        #expect(run(1, at: 1) == "stranger" && run(1, at: 1) == "stranger")
    }

    @Test(arguments: [6, 7]) func aGuestIsKnownOnlyInTheRangesThatHaveBroughtIt(version: Int) throws {
        use(version)
        #expect(run(0, at: 0) == ":1")
        try HandStream(["hello"], in: shards).finish()
        shards[0].machine.sessionEnded(7, reason: .expired, at: Moment(timestamp: 1_000_000, version: 6))
        try move(from: 0, to: 1)
        #expect(run(0, at: 1) == "stranger" && run(1, at: 1, encode(.add, ["hello"], amount: 1)) == ":1")
    }

    @Test func aFreezeCopiesOnlyTheSessionsThatHaveJustUsedItsRanges() throws {
        let other = encode(.add, ["hello"], amount: 1)
        for session in 100..<2_100 as Range<UInt64> { _ = run(0, at: 0, session: session, other) }
        let stream = try HandStream(["bar"], in: shards)
        try stream.catchUp()
        for session in 100..<2_100 as Range<UInt64> { _ = run(1, at: 0, session: session, other) }
        #expect(run(2, at: 0, session: 100) == ":1" && run(0, at: 0, other) == ":4001")
        let before = stream.bytes
        guard case .frozen(let move) = try shards[0].send(.stream(.freeze(stream.stream))) else {
            throw TransactionRefusal.malformed
        }
        try stream.finish()
        #expect(move.bytes + stream.bytes - before < 500)
        #expect([100, 101, 7].map { run(2, at: 1, session: $0) } == [":1", ":2", ":3"])
    }

    @Test(arguments: [false, true]) func aCopyThatLacksAReplyMakesNoGuest(isAbandoned: Bool) throws {
        #expect(run(0, at: 0) == ":1")
        let stream = try HandStream(["bar"], in: shards)
        try stream.catchUp()
        try shards[1].restart()
        if isAbandoned { try stream.abandon() }
        #expect(run(1, at: 0) == ":2")
        shards[0].machine.sessionEnded(7, reason: .expired, at: Moment(timestamp: 1_000_000, version: 7))
        try (isAbandoned ? HandStream(["bar"], in: shards) : stream).finish()
        #expect(run(1, at: 1) == "stranger")
    }

    @Test func aMoveAtOnceNeitherBringsAGuestNorLosesItsReplies() throws {
        #expect(run(0, at: 0, encode(.add, ["hello"], amount: 1)) == ":1")
        try move(from: 0, to: 1)
        try move(from: 1, to: 0)
        try shards[1].clear()
        #expect(run(1, at: 0) == ":1")
        try finish(freeze(["bar"]))
        #expect(run(1, at: 1) == "stranger")
        try HandStream(["hello"], in: shards).finish()
        #expect(run(2, at: 1, encode(.add, ["hello"], amount: 1)) == ":2")
        let back = RangeMove.Request(id: .init(2), source: 1, target: 0, ranges: KeyRanges([KeyRange.of("hello")]))
        #expect(try shards[1].send(.move(.freeze(back))) == .refused(.immovable))
    }

    @Test func repliesBeyondTheLimitAreForgottenAndNotRepeated() throws {
        let swap = encode(.set, ["bar", String(repeating: "x", count: 60_000)], flags: .returnOld)
        for number in 0..<400 as Range<UInt64> { _ = run(number, at: 0, swap) }
        shards[0].run(.append, ["bar", String(repeating: "x", count: 60_000)])
        _ = run(400, at: 0, swap)
        #expect(try shards[0].snapshot.count < 17 << 20)
        try move(from: 0, to: 1)
        #expect(
            run(1, at: 1, swap) == "dropped" && run(399, at: 1, swap).hasPrefix("$60000")
                && run(400, at: 1, swap) == "dropped")
    }

    @Test func numbersBeyondTheLimitAreForgottenAndNotRepeated() throws {
        let count = encode(.add, ["bar"], amount: 1)
        for session in 0..<4 as Range<UInt64> {
            let commands = (0..<62_000).map {
                count.withUnsafeBytes(
                    KeyValueSessionCommand(session: session, shard: 0, number: $0, oldestUnanswered: 0, isGuest: false)
                        .bytes)
            }
            for first in stride(from: 0, to: commands.count, by: 1_000) {
                let batch = CommandBatch(Array(commands[first..<first + 1_000]), timestamp: 1_000_000, version: 6)
                var replies = ReplyWriter(for: batch)
                shards[0].machine.apply(batch, replies: &replies)
            }
        }
        try HandStream(["bar"], in: shards).finish()
        #expect(run(5, at: 1, session: 0) == "retired" && run(61_999, at: 1, session: 3) == ":248000")
    }

    @Test func aCommandThatHasWaitedIsRemembered() throws {
        let stream = try HandStream(["bar"], in: shards)
        try shards[0].insist(.stream(.freeze(stream.stream)))
        #expect(run(0, at: 0) == "-UNKNOWN trireme-shard waiting 1", "TRYAGAIN would deny that it executes")
        try stream.abandon()
        try move(from: 0, to: 1)
        #expect(run(0, at: 1) == ":1" && run(1, at: 1) == ":2")
    }
}
