// The key-value store as a shard: transactions and moves, step by step without a cluster.
import Testing
import Trireme
import TriremeKeyValue

@Suite struct KeyValueShardTests: HandShards {
    let shards = [HandShard(), HandShard()]
    private let locked = "-TRYAGAIN trireme-shard locked\r\n"

    @Test func aYesReservesItsRoom() throws {
        _ = shards[1].apply(KeyValueQuota.command(member: 0, partitionBytes: 1_500))
        let value = String(repeating: "v", count: 1_000)
        var second = ""
        let first = try spread(encode(.setMany, ["bar", "1", "foo", value])) {
            second = try spread(encode(.setMany, ["hello", "1", "a", value]))
        }
        #expect(first == "+OK\r\n" && second.hasPrefix("-OOM"))
    }

    @Test func aFullShardVotesNoAndKeepsAnEarlierYes() throws {
        let full = KeyValueQuota.command(member: 0, partitionBytes: 1)
        #expect(try spread(encode(.setMany, ["bar", "1", "foo", "1"])) { _ = shards[1].apply(full) } == "+OK\r\n")
        try shards[1].restart()
        #expect(
            try spread(encode(.setMany, ["bar", "2", "foo", String(repeating: "2", count: 100)])).hasPrefix("-OOM"))
        #expect(try spread(encode(.getMany, ["bar", "foo"])) == "*2\r\n$1\r\n1\r\n$1\r\n1\r\n")
        #expect(try spread(encode(.delete, ["bar", "foo"])) == ":2\r\n")
    }

    // MARK: Transactions

    @Test func commandsOverTwoShardsReplyAsOneStoreDoes() throws {
        var store = KeyValueStore()
        let commands = [
            encode(.setManyIfAbsent, ["bar", "1", "foo", "2"]), encode(.setManyIfAbsent, ["hello", "1", "foo", "3"]),
            encode(.getMany, ["foo", "hello", "bar", "foo"]), encode(.getMany, ["hello", "foo"], flags: .resp3),
            encode(.setMany, ["foo", "a", "bar", "b", "foo", "c"]), encode(.exists, ["foo", "foo", "hello", "bar"]),
            encode(.fingerprint, ["foo", "hello", "bar"]),
            encode(.setMany, ["bar", "x", "{foo}" + String(repeating: "k", count: 70_000), "y"]),
            encode(
                .transaction,
                bytes: [
                    encode(.unchanged, ["hello"], amount: 0), encode(.append, ["foo", "d"]),
                    encode(.say, ["+PONG\r\n"]), encode(.add, ["bar"], amount: 1),
                    encode(.rename, ["bar", "hello"]), encode(.getMany, ["hello", "foo"]),
                    encode(.setMany, ["foo", "1", "bar", "2"]),
                ]),
            encode(.transaction, bytes: [encode(.set, ["foo", "lost"]), encode(.unchanged, ["hello"], amount: 0)]),
            encode(.delete, ["foo", "bar", "foo", "{foo}x"]), encode(.getMany, ["foo", "hello", "bar"]),
        ]
        for command in commands {
            let expected = store.run(command, version: 4)
            #expect(try spread(command) == expected)
        }
    }

    @Test func aWriteKeepsItsReplyBehindReadsThatAreTooLong() throws {
        shards[0].run(.set, ["bar", String(repeating: "x", count: 9 << 20)])
        let parts = [
            encode(.get, ["bar"]), encode(.get, ["bar"]), encode(.add, ["hello"], amount: 1), encode(.get, ["foo"]),
        ]
        let end = String(decoding: try spread(encode(.transaction, bytes: parts)).utf8.suffix(20), as: UTF8.self)
        #expect(end == "at a time\r\n:1\r\n$-1\r\n")
    }

    @Test func whatCannotBeSplitIsRefused() {
        for command in [
            encode(.transaction, bytes: [encode(.get, ["foo"]), encode(.count)]),
            encode(.getMany, (0...4_096).map(String.init)),
        ] {
            #expect(throws: KeyValueSpread.Refusal.self) { try spread(command) }
        }
    }

    @Test func aLockedKeyRefusesCommandsAndReadsAlsoAfterARestart() throws {
        _ = try spread(encode(.setMany, ["bar", "1", "foo", "2"])) {
            try shards[0].restart()
            #expect(shards[0].run(.set, ["bar", "3"]) == locked && shards[0].run(.get, ["{bar}x"]) == locked)
            #expect(
                shards[0].run(.setMany, ["hello", "3", "bar", "3"]) == locked && shards[0].run(.removeAll) == locked)
            #expect(
                shards[0].apply(encode(.transaction, bytes: [encode(.set, ["hello", "3"]), encode(.get, ["bar"])]))
                    == Array(locked.utf8))
            #expect(shards[0].run(.add, ["hello"], amount: 1) == ":1\r\n")
        }
        #expect(shards[0].run(.get, ["bar"]) == "$1\r\n1\r\n")
    }

    @Test(arguments: [true, false]) func aKeyDoesNotExpireBetweenVoteAndCommit(restarts: Bool) throws {
        shards[0].run(.setUntil, ["bar", "1"], amount: 10)
        let reply = try spread(encode(.getMany, ["bar", "foo"])) {
            if restarts { try shards[0].restart() }
            shards[0].now += 500
            shards[0].run(.set, ["hello", "1"])
            #expect(shards[0].machine.nextTimer == nil)
        }
        #expect(reply == "*2\r\n$1\r\n1\r\n$-1\r\n" && shards[0].run(.get, ["bar"]) == "$-1\r\n")
        shards[0].run(.set, ["hello", "1"])
        #expect(shards[0].machine.store.count == 1)
    }

    @Test func untilItsFirstStepAShardIsAStore() throws {
        shards[0].run(.set, ["bar", "1"])
        let step = TransactionCoding.Encoder().encode(.pause(.init(1), microseconds: 5))
        #expect(shards[0].apply(step, version: 4) == Array("-ERR malformed command\r\n".utf8))
        let store = try KeyValueStore(restoring: shards[0].snapshot)
        let isSame = store.digest == shards[0].machine.digest
        #expect(isSame)
    }

    // MARK: Moves

    @Test func aStringInBlocksMovesInTheFormThatAnOlderShardKnows() throws {
        let (value, model) = (String(repeating: "v", count: 9_000), HandShard())
        shards[0].version = 9
        for shard in [shards[0], model] { shard.run(.setUntil, ["bar", value], amount: 60_000) }
        #expect(shards[0].machine.store.digest != model.machine.store.digest)
        try finish(try freeze(["bar"]))
        #expect(shards[1].machine.store.digest == model.machine.store.digest)
    }

    @Test(arguments: [true, false]) func everyKindOfKeyMovesAndTheOthersStay(restarts: Bool) throws {
        let source = shards[0]
        for number in 0..<3_000 { source.run(.set, ["{hello}\(number)", "stays"]) }
        let others = source.machine.store.digest
        for number in 0..<3_000 { source.run(.set, ["{bar}\(number)", "moves"]) }
        let ranges = KeyRanges([KeyRange.of("bar")])
        while source.read(TransactionCoding.Encoder().encode(.surveyed(ranges))).isEmpty {
            try source.send(.move(.survey(ranges)))
        }
        source.run(.setUntil, ["{bar}late", "1"], amount: 60_000)
        source.run(.setFields, ["{bar}small", "a", "b"])
        source.run(.setFields, ["{bar}large"] + (0..<400).map(String.init))
        source.run(.rename, ["{bar}1", "{bar}renamed"])
        _ = try spread(encode(.setMany, ["{bar}spread", "1", "foo", "2"]))
        shards[1].run(.delete, ["foo"])
        let whole = source.machine.store.digest
        let move = try freeze(["bar"])
        #expect(
            source.run(.set, ["{bar}0", "x"]) == locked && source.run(.removeAll) == locked
                && source.run(.get, ["{bar}0"]) == "$5\r\nmoves\r\n")
        try finish(move) { for shard in shards where restarts { try shard.restart() } }
        #expect(source.machine.store.digest == others && shards[1].machine.store.digest == whole &- others)
        #expect(
            source.run(.get, ["bar"]) == "-TRYAGAIN trireme-shard 5061 1\r\n"
                && source.run(.getMany, ["hello", "bar"]).hasSuffix("split\r\n"))
        #expect(shards[1].run(.countFields, ["{bar}large"]) == ":200\r\n")
        try shards[1].restart()
    }

    @Test func aKeyThatHasExpiredAtTheSourceDoesNotComeBack() throws {
        shards[0].run(.setUntil, ["bar", "1"], amount: 10)
        let move = try freeze(["bar"])
        shards[0].now += 50
        #expect(shards[0].run(.get, ["bar"]) == "$-1\r\n")
        try finish(move)
        #expect(shards[0].run(.get, ["bar"]).hasSuffix(" 1\r\n") && shards[1].run(.get, ["bar"]) == "$-1\r\n")
    }

    @Test func rangesThatAreTooLargeTogetherStayOpen() throws {
        shards[0].run(.set, ["bar", String(repeating: "x", count: 5 << 20)])
        #expect(throws: TriremeError.self) { try freeze(["bar", "hello"]) }
        #expect(shards[0].run(.append, ["bar", ""]) == ":5242880\r\n")
        try finish(freeze(["bar"]))
        #expect(shards[1].run(.valueLength, ["bar"]) == ":5242880\r\n")
    }
}
