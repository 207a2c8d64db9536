// The key-value store as a shard: transactions and moves, step by step without a cluster.
import Synchronization
import Testing
import Trireme
import TriremeClient
import TriremeKeyValue

private final class Shard {
    let signal = ShardSignal()
    var machine: KeyValueShard
    var version = 5
    /// In milliseconds.
    var now: UInt64 = 1_000

    init() { machine = KeyValueShard(signal: signal) }

    func apply(_ bytes: [UInt8], version: Int? = nil, session: UInt64? = nil) -> [UInt8] {
        let version = version ?? self.version
        if machine.nextTimer ?? .max <= now * 1_000 {
            machine.fire(at: Moment(timestamp: now * 1_000, version: version))
        }
        let batch = CommandBatch([bytes], timestamp: now * 1_000, version: version, session: session)
        var replies = ReplyWriter(for: batch)
        machine.apply(batch, replies: &replies)
        return replies.all[0]
    }
    func read(_ bytes: [UInt8]) -> [UInt8] {
        let batch = CommandBatch([bytes], timestamp: now * 1_000, version: version)
        var replies = ReplyWriter(for: batch)
        machine.answer(queries: batch, replies: &replies)
        return replies.all[0]
    }
    @discardableResult func run(_ operation: KeyValueOperation, _ arguments: [String] = [], amount: Int64? = nil)
        -> String
    {
        let bytes = encode(operation, arguments, amount: amount)
        return String(decoding: operation.isRead ? read(bytes) : apply(bytes), as: UTF8.self)
    }
    @discardableResult func send(_ step: TransactionStep) throws -> TransactionStanding {
        try TransactionCoding.standings.decode(apply(TransactionCoding.Encoder().encode(step)))
    }

    /// What has become of the command or read that got this reply.
    func late(_ reply: String) -> String {
        guard case .waiting(let ticket) = Array(reply.utf8).withUnsafeBytes(KeyValueRefusal.init(reply:)) else {
            return "not waiting: \(reply)"
        }
        let heard = Mutex("still waiting")
        let isKnown = signal.lateReplies.listen(to: ticket) { bytes in
            heard.withLock { $0 = bytes.map { String(decoding: $0, as: UTF8.self) } ?? "lost" }
        }
        return isKnown ? heard.withLock { $0 } : "unknown"
    }

    var snapshot: [UInt8] {
        get throws {
            var writer = SnapshotWriter(version: 5)
            var progress = try machine.beginSnapshot(to: &writer)
            while progress == .unfinished { progress = try machine.continueSnapshot(to: &writer, budgetBytes: 1_000) }
            machine.endSnapshot()
            return writer.bytes
        }
    }
    /// Goes on in a new machine, from a snapshot in small pieces.
    func restart() throws {
        let (bytes, digest) = (try snapshot, machine.digest)
        machine = KeyValueShard(signal: signal)
        try machine.beginRestore()
        var (start, end) = (0, 0)
        while end < bytes.count {
            end = min(bytes.count, end + max(7, bytes.count / 50))
            var reader = SnapshotReader(Array(bytes[start..<end]), isLast: end == bytes.count, version: 5)
            try machine.continueRestore(from: &reader)
            start = end - reader.leftBytes
        }
        try machine.endRestore()
        let restored = machine.digest
        #expect(restored == digest)
    }
}

/// Shard 0 has `bar` and `hello`, and shard 1 has `foo`.
@Suite struct KeyValueShardTests {
    private let shards = [Shard(), Shard()]
    private let locked = "-TRYAGAIN trireme-shard locked\r\n"

    private func header(commands: Int) -> TransactionHeader {
        .init(
            id: .init(.random(in: 0 ... .max)),
            members: (0..<2).map { .init(shard: $0, deadline: shards[$0].now * 1_000 + 5_000_000) },
            commandCount: commands)
    }
    private func decide(_ header: TransactionHeader, _ prepares: [TransactionStep], between: () throws -> Void) throws
        -> VoteCount
    {
        var count = VoteCount(header)
        for (member, step) in prepares.enumerated() { count.note(try shards[member].send(step), from: member) }
        try between()
        for (member, step) in count.lastSteps { count.note(try shards[member].send(step), from: member) }
        return count
    }

    private func spread(_ command: [UInt8], between: () throws -> Void = {}) throws -> String {
        let spread = try command.withUnsafeBytes { try KeyValueSpread($0) }
        guard !spread.commands.isEmpty else {
            return String(decoding: try spread.reply(to: .committed(replies: [], outputs: [])), as: UTF8.self)
        }
        let header = header(commands: spread.commands.count)
        let prepares = (0..<2).map { member in
            let own = spread.commands.enumerated().filter { $1.ranges[0] / 8_192 == member }
            return TransactionStep.prepare(
                header, member: member, commands: own.map { .init(index: $0, bytes: $1.bytes) })
        }
        let count = try decide(header, prepares, between: between)
        let outcome: Coordinator.Outcome =
            switch count.verdict {
            case .commit: .committed(replies: [], outputs: count.outputs)
            case .abort(.declined(let reply), _): .declined(reply)
            default: .declined(.init(index: 0, bytes: []))
            }
        return String(decoding: try spread.reply(to: outcome), as: UTF8.self)
    }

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

    private func freeze(_ keys: [String]) throws -> RangeMove {
        let request = RangeMove.Request(id: .init(1), source: 0, target: 1, ranges: KeyRanges(keys.map(KeyRange.of)))
        guard case .frozen(let move) = try shards[0].send(.move(.freeze(request))) else {
            throw TriremeError(.conflict, "not frozen")
        }
        return move
    }
    private func finish(_ move: RangeMove, between: () throws -> Void = {}) throws {
        for index in 0..<move.pieceCount {
            let bytes = shards[0].read(TransactionCoding.Encoder().encode(.piece(move, index: index)))
            try shards[1].send(.move(.piece(move, index: index, bytes: bytes)))
        }
        shards[1].now += 1
        let header = header(commands: 2)
        _ = try decide(header, (0..<2).map { .handOver(header, member: $0, move) }, between: between)
    }

    // MARK: Queues

    private func useQueues() -> Shard {
        for shard in shards { shard.version = 6 }
        return shards[0]
    }

    @Test func commandsAndReadsWaitForALockInTheirOrder() throws {
        let shard = useQueues()
        var replies: [String] = []
        _ = try spread(encode(.setMany, ["bar", "1", "foo", "1"])) {
            replies = [
                shard.run(.get, ["bar"]), shard.run(.append, ["bar", "2"]),
                shard.run(.setMany, ["bar", "3", "hello", "3"]),
                shard.run(.append, ["hello", "4"]),
                String(decoding: shard.apply(encode(.get, ["hello"])), as: UTF8.self),
            ]
            #expect(shard.run(.get, ["hello"]) == "$-1\r\n" && shard.signal.figures.waiters == 4)
        }
        #expect(replies.map(shard.late) == ["$1\r\n1\r\n", ":2\r\n", "+OK\r\n", ":2\r\n", "$2\r\n34\r\n"])
    }

    @Test func readersShareTheirKeysAndAWriterStopsNewOnes() throws {
        let (shard, both) = (useQueues(), encode(.getMany, ["bar", "foo"]))
        var write = ""
        let first = try spread(both) {
            let second = try spread(both)
            #expect(second == "*2\r\n$-1\r\n$-1\r\n" && shard.run(.get, ["bar"]) == "$-1\r\n")
            write = shard.run(.set, ["bar", "1"])
            #expect(try spread(both) == ":0\r\n")
        }
        #expect(first == "*2\r\n$-1\r\n$-1\r\n" && shard.late(write) == "+OK\r\n")
    }

    @Test func aSessionFindsItsLateReplyAfterARestore() throws {
        let shard = useQueues()
        var (own, plain) = ("", "")
        _ = try spread(encode(.setMany, ["bar", "1", "foo", "1"])) {
            own = String(decoding: shard.apply(encode(.append, ["bar", "2"]), session: 7), as: UTF8.self)
            plain = shard.run(.append, ["bar", "3"])
            try shard.restart()
        }
        #expect(shard.late(own) == ":2\r\n" && shard.late(plain) == "unknown")
        try shard.restart()
        #expect(shard.late(own) == ":2\r\n" && shard.run(.get, ["bar"]) == "$3\r\n123\r\n")
    }

    @Test func nothingWaitsLongForALockThatStays() throws {
        let shard = useQueues()
        _ = try spread(encode(.setMany, ["bar", "1", "foo", "1"])) {
            let waiting = [shard.run(.set, ["bar", "2"]), shard.run(.removeAll)]
            shard.now += 10_001
            let overdue = String(decoding: KeyValueRefusal.overdue.reply, as: UTF8.self)
            #expect(shard.run(.set, ["bar", "3"]) == overdue && shard.run(.get, ["bar"]) == overdue)
            #expect(waiting.map(shard.late) == [overdue, overdue])
        }
        #expect(shard.run(.get, ["bar"]) == "$1\r\n1\r\n")
    }

    @Test func aWriteThatComesAsAQueryOrOutlivesItsSessionIsNeverExecuted() throws {
        let shard = useQueues()
        _ = try spread(encode(.setMany, ["bar", "1", "foo", "1"])) {
            _ = shard.read(encode(.append, ["bar", "2"]))
            _ = shard.apply(encode(.append, ["bar", "3"]), session: 7)
            _ = shard.apply(encode(.append, ["bar", "4"]), session: 8)
            shard.machine.sessionEnded(7, reason: .closed, at: Moment(timestamp: shard.now * 1_000, version: 6))
        }
        #expect(shard.run(.get, ["bar"]) == "$2\r\n14\r\n")
    }

    @Test func oneCommitMakesOnlySoManyBytesOfLateReplies() throws {
        let shard = useQueues()
        var reads: [String] = []
        _ = try spread(encode(.setMany, ["bar", String(repeating: "v", count: 1 << 20), "foo", "1"])) {
            reads = (0..<100).map { _ in shard.run(.get, ["bar"]) }
        }
        #expect(reads.count { shard.late($0).hasPrefix("$") } == 64)
    }

    @Test func shardsOfVersionsFiveAndSixShareTransactions() throws {
        shards[0].version = 6
        #expect(try spread(encode(.setMany, ["bar", "1", "foo", "1"])) == "+OK\r\n")
    }

    @Test func aFullQueueRefuses() throws {
        let shard = useQueues()
        _ = try spread(encode(.setMany, ["bar", "0", "foo", "1"])) {
            for _ in 0...LockQueue.waitersMaximum { shard.run(.add, ["bar"], amount: 1) }
        }
        #expect(shard.run(.get, ["bar"]) == "$5\r\n16384\r\n" && shard.signal.figures.timeouts == 1)
    }

    @Test func writesToAFrozenRangeWaitAndLearnWhereItWent() throws {
        let shard = useQueues()
        let move = try freeze(["bar"])
        let write = shard.run(.set, ["bar", "1"])
        try finish(move)
        #expect(shard.late(write) == "-TRYAGAIN trireme-shard 5061 1\r\n")
    }

    @Test func aLockKeepsOnlyItsOwnKeyFromExpiring() throws {
        let shard = useQueues()
        shard.run(.setUntil, ["bar", "1"], amount: 50)
        let reply = try spread(encode(.getMany, ["bar", "foo"])) {
            for key in 0..<100 { shard.run(.setUntil, ["{hello}\(key)", "1"], amount: 60) }
            try shard.restart()
            shard.now += 300
            shard.run(.set, ["hello", "1"])
            let (count, next) = (shard.machine.store.count, shard.machine.nextTimer)
            #expect(count == 2 && next == (shard.now + 100) * 1_000)
        }
        #expect(reply == "*2\r\n$1\r\n1\r\n$-1\r\n")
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
