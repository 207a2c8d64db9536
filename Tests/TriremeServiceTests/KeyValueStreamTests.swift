// Ranges of the key-value store that are copied while they take writes.
import Testing
import Trireme
import TriremeKeyValue

@Suite struct KeyValueStreamTests: HandShards {
    let shards = [HandShard(), HandShard()]
    private var source: HandShard { shards[0] }
    private var target: HandShard { shards[1] }

    init() { for shard in shards { shard.version = 6 } }

    /// The target's scan may have passed the keys' place before they arrived.
    @Test func aScanThatSpansAMoveIsRefused() throws {
        for shard in shards { shard.version = 8 }
        for number in 0..<50 { shards[0].run(.set, ["{hello}\(number)", "1"]) }
        func scan(_ cursor: Int64) -> [Substring] {
            let reply = shards[0].read(encode(.scan, bytes: [bytes(cursor) + bytes(5), [], []]))
            return String(decoding: reply, as: UTF8.self).split(separator: "\r\n")
        }
        let before = try #require(Int64(scan(0)[2]))
        try HandStream(["bar"], in: shards).finish()
        #expect(scan(before)[0].hasPrefix("-ERR ranges have moved"))
        var (cursor, keys) = (Int64(0), Set<Substring>())
        repeat {
            let page = scan(cursor)
            keys.formUnion(page.filter { $0.hasPrefix("{hello}") })
            cursor = try #require(Int64(page.dropFirst(2).first ?? ""))
            try shards[0].restart()
        } while cursor != 0
        #expect(keys.count == 50 && scan(before)[0].hasPrefix("-ERR ranges have moved"))
    }

    /// A cluster may become shard 0 one member at a time.
    @Test func aMemberWithoutShardsFollowsAMove() throws {
        let late = HandShard(expectsSteps: false)
        late.version = 6
        for shard in [source, late] {
            fill(shard, "bar", keys: 200)
            fill(shard, "hello", keys: 100)
            shard.run(.setFields, ["{bar}hash"] + fields(0..<30_000))
        }
        #expect(try late.sizes.ranges.allSatisfy { $0.bytes == 0 }, "it counts before its first step")
        let target = HandShard()
        target.version = 6
        _ = try (HandStream(["bar"], in: [source, self.target]), HandStream(["bar"], in: [late, target]))
        let expected = try source.sizes.ranges.map(\.bytes)
        #expect(try late.sizes.ranges.map(\.bytes) == expected && expected.contains { $0 > 0 })
        try late.restart()
        #expect(try late.sizes.ranges.map(\.bytes) == expected)
    }

    private func fill(_ shard: HandShard, _ tag: String, keys: Int, bytes: Int = 10) {
        for first in stride(from: 0, to: keys, by: 100) {
            shard.run(
                .setMany,
                (first..<min(keys, first + 100)).flatMap { ["{\(tag)}\($0)", String(repeating: "v", count: bytes)] })
        }
    }
    private func fields(_ numbers: Range<Int>, _ value: String = "v") -> [String] {
        numbers.flatMap { ["f\($0)", value] }
    }
    private func keys(inRangeOf key: String, at shard: HandShard, most: Int64? = nil) -> String {
        let place = bytes(Int64(KeyRange.of(key))) + bytes(most ?? 0)
        return String(
            decoding: shard.read(
                encode(.scan, bytes: [place, [], []], flags: most == nil ? [.ofRange, .short] : .ofRange)),
            as: UTF8.self)
    }

    private func randomWrite(_ random: inout Xorshift) -> [UInt8] {
        func below(_ end: Int) -> Int { Int.random(in: 0..<end, using: &random) }
        func key() -> String { "{\(["bar", "b"][below(2)])}\(below(8))" }
        let (own, first, value) = (key(), below(300), "\(below(1_000))")
        switch below(14) {
        case 0: return encode(.set, [own, value])
        case 1: return encode(.setUntil, [own, value], amount: Int64(below(60)))
        case 2: return encode(.append, [own, String(repeating: value, count: below(30_000))])
        case 3: return encode(.overwrite, bytes: [Array(own.utf8), bytes(Int64(below(200_000))), Array(value.utf8)])
        case 4: return encode(.delete, [own])
        case 5, 6: return encode(.setFields, [own] + fields(first..<first + 1 + below(250), value))
        case 7: return encode(.setFields, [own, "f\(first)", value])
        case 8: return encode(.removeFields, [own] + (first / 2..<first / 2 + 1 + below(500)).map { "f\($0)" })
        case 9: return encode(.rename, [own, key()])
        case 10, 11: return encode(.expire, [own], amount: Int64(below(60)))
        case 12: return encode(.persist, [own])
        default: return encode(.add, [own], amount: 1)
        }
    }

    /// A third store gets the same writes, and never moves. The target's clock is ahead, and it writes snapshots meanwhile.
    @Test(arguments: 1...60 as ClosedRange<UInt64>) func theTargetEndsWithWhatTheSourceHad(seed: UInt64) throws {
        var random = Xorshift(state: seed &* 0x9E37_79B9_7F4A_7C15)
        let model = HandShard()
        for shard in shards + [model] { shard.version = seed % 4 < 2 ? 6 : 7 }
        func write(_ count: Int) {
            for _ in 0..<count {
                let command = randomWrite(&random)
                source.now += UInt64.random(in: 0..<2, using: &random)
                (model.now, target.now) = (source.now, source.now + seed % 3 * 20)
                #expect(source.apply(command) == model.apply(command))
            }
        }
        fill(source, "hello", keys: 300)
        let others = source.machine.store.digest
        write(150)
        let stream = try HandStream(["bar", "b"], in: shards)
        for round in 0..<60 {
            try stream.copyPiece(bytes: Int.random(in: 1...6_000, using: &random))
            if round % 7 == 0 { try source.send(.stream(.confirm(stream.stream, changes: stream.cursor.changes))) }
            if round % 20 == 9 { try target.restart() }
            write(Int.random(in: 0...3, using: &random))
        }
        try stream.finish(voted: { for shard in shards where seed % 2 == 0 { try shard.restart() } })
        try source.clear()
        // Both remove what has expired.
        model.now = target.now
        for shard in [model, target] { _ = shard.apply(encode(.tick)) }
        let digests = [source, target, model].map { $0.machine.store.digest }
        #expect(digests[0] == others && digests[1] == digests[2])
        #expect(try target.sizes.ranges.map(\.bytes) == model.sizes.ranges.map(\.bytes))
        let used = target.machine.store.usedBytes
        #expect(try target.sizes.ranges.reduce(0) { $0 + $1.bytes } == used)
    }

    @Test func piecesAreBoundedAndOnlyChangesAreSentAgain() throws {
        fill(source, "bar", keys: 2_000, bytes: 500)
        source.run(.setFields, ["{bar}hash"] + fields(0..<30_000))
        source.run(.set, ["{bar}long", String(repeating: "x", count: 900_000)])
        let stream = try HandStream(["bar"], in: shards)
        var before = 0
        while try !stream.copyPiece() { #expect(stream.bytes - exchange(&before, with: stream.bytes) < 150_000) }
        before = stream.bytes
        for _ in 0..<1_000 { source.run(.set, ["{bar}7", "busy"]) }
        source.run(.setFields, ["{bar}hash", "f1", "new"])
        source.run(.expire, ["{bar}hash"], amount: 9_000)
        source.run(.append, ["{bar}long", "y"])
        try stream.finish()
        #expect(stream.bytes - before < 200)
        #expect(
            target.run(.countFields, ["{bar}hash"]) == ":30000\r\n" && target.run(.expiry, ["{bar}hash"]) == ":8999\r\n"
        )
        #expect(target.run(.valueLength, ["{bar}long"]) == ":900001\r\n")
    }

    /// The target's clock is so far ahead that each deadline but the last is over there.
    @Test func aLongStringIsNotCopiedAgainForEachDeadline() throws {
        for shard in shards { shard.version = 7 }
        source.run(.setUntil, ["bar", String(repeating: "x", count: 900_000)], amount: 50)
        target.now += 5_000
        let stream = try HandStream(["bar"], in: shards)
        for _ in 0..<100 {
            try stream.copyPiece()
            source.run(.expire, ["bar"], amount: 50)
        }
        source.run(.expire, ["bar"], amount: 9_000)
        try stream.finish()
        #expect(stream.bytes < 2_000_000)
        #expect([.valueLength, .expiry].map { target.run($0, ["bar"]) } == [":900000\r\n", ":4000\r\n"])
    }

    @Test func aTargetOfVersionSixGetsAPlainStream() throws {
        source.version = 7
        source.run(.set, ["bar", "1"])
        try HandStream(["bar"], in: shards, isPlain: true).finish()
        #expect(target.run(.get, ["bar"]) == "$1\r\n1\r\n")
        #expect(throws: TransactionRefusal.mixedVersions) { try HandStream(["hello"], in: shards) }
    }

    @Test func noCommandSeesKeysThatTheShardDoesNotOwn() throws {
        func seen(at shard: HandShard) -> [String] {
            let scan = shard.read(encode(.scan, bytes: [bytes(0) + bytes(1_000), [], []]))
            return [
                shard.run(.count), shard.run(.keys, ["*"]), shard.run(.anyKey), String(decoding: scan, as: UTF8.self),
                keys(inRangeOf: "bar", at: shard), keys(inRangeOf: "bar", at: shard, most: 9),
            ]
        }
        let nothing = seen(at: target)
        source.run(.set, ["bar", "1"])
        let one = seen(at: source)
        source.run(.setUntil, ["{bar}brief", "1"], amount: 1)
        let stream = try HandStream(["bar"], in: shards)
        try stream.catchUp()
        try target.restart()
        for shard in shards { shard.now += 5 }
        #expect(
            seen(at: target) == nothing && seen(at: source) == one && one[4] == ":1\r\n"
                && one[5] == "*1\r\n$3\r\nbar\r\n")
        try stream.finish()
        try source.restart()
        #expect(seen(at: target) == one && seen(at: source) == nothing)
    }

    @Test func replicasWithOtherTablesClearTheSameKeysInSmallSteps() throws {
        let twin = HandShard()
        twin.version = 6
        fill(source, "hello", keys: 60_000)
        for first in stride(from: 5_000, to: 60_000, by: 500) {
            source.run(.delete, (first..<first + 500).map { "{hello}\($0)" })
        }
        fill(source, "bar", keys: 9_000)
        try HandStream(["bar"], in: shards).finish()
        var reader = SnapshotReader(try source.snapshot, version: 6)
        try twin.machine.restore(from: &reader)
        var steps = 0
        repeat {
            let before = source.machine.store.count
            for shard in [source, twin] { try shard.send(.stream(.clear)) }
            let (digests, count) = ([source, twin].map { $0.machine.store.digest }, source.machine.store.count)
            try #require(digests[0] == digests[1] && before - count < 350)
            steps += 1
        } while source.machine.store.count > 5_000 && steps < 60
        #expect((25..<60).contains(steps))
    }

    @Test func aSecondStreamDoesNotInheritTheKeysOfTheFirst() throws {
        fill(source, "bar", keys: 3_000)
        let first = try HandStream(["bar"], in: shards)
        try first.catchUp()
        try first.abandon()
        source.run(.delete, (1..<3_000).map { "{bar}\($0)" })
        #expect(throws: TransactionRefusal.abandoned) { try first.copyPiece() }
        try HandStream(["bar"], in: shards).finish()
        #expect(target.run(.count) == ":1\r\n")
    }

    @Test(arguments: [
        "the source restores", "the source is emptied", "the target is emptied", "a waiter empties the target",
    ])
    func aStreamThatHasLostSomethingNeverCommits(cause: String) throws {
        source.run(.set, ["bar", "1"])
        let stream = try HandStream(["bar"], in: shards)
        try stream.catchUp()
        switch cause {
        case "the source restores": try source.restart()
        case "the source is emptied": source.run(.removeAll)
        case "the target is emptied": target.run(.removeAll)
        default: _ = try spread(encode(.getMany, ["hello", "foo"])) { target.run(.removeAll) }
        }
        try target.restart()
        #expect(throws: TransactionRefusal.abandoned) { try stream.finish() }
    }

    @Test func aTargetThatHasVotedKeepsItsKeys() throws {
        source.run(.set, ["bar", "1"])
        let stream = try HandStream(["bar"], in: shards)
        try stream.finish(voted: {
            try stream.abandon()
            try target.clear()
        })
        #expect(target.run(.get, ["bar"]) == "$1\r\n1\r\n")
    }

    @Test func aSourceThatHasVotedDoesNotThaw() throws {
        source.run(.set, ["bar", "1"])
        let stream = try HandStream(["bar"], in: shards)
        try stream.finish(voted: {
            try stream.abandon()
            #expect(source.run(.set, ["bar", "2"]) != "+OK\r\n")
        })
    }

    @Test(arguments: [false, true]) func aLateCopyOfAPieceChangesNothing(isOfEarlierStream: Bool) throws {
        source.run(.set, ["bar", "1"])
        var stream = try HandStream(["bar"], in: shards)
        try stream.catchUp()
        let late = stream.sent
        source.run(.set, ["bar", "2"])
        if isOfEarlierStream {
            try stream.abandon()
            stream = try HandStream(["bar"], in: shards)
        } else {
            try stream.catchUp()
        }
        for fragment in late { try target.send(.stream(.fragment(fragment))) }
        try stream.finish()
        #expect(target.run(.get, ["bar"]) == "$1\r\n2\r\n")
    }

    @Test func aFencedShardTakesNoRangeUntilANewerFenceOpens() throws {
        let cluster = ClusterID.random()
        func fence(_ version: UInt64, isClosed: Bool) throws {
            try target.insist(.move(.fence(ShardFence(cluster: cluster, version: version, isClosed: isClosed))))
        }
        let stream = try HandStream(["bar"], in: shards)
        try fence(5, isClosed: true)
        try fence(4, isClosed: false)
        #expect(throws: TransactionRefusal.fenced) { try stream.finish() }
        try stream.abandon()
        try fence(6, isClosed: false)
        try HandStream(["bar"], in: shards).finish()
    }

    @Test func aKeyThatHasExpiredAtTheSourceDoesNotComeBack() throws {
        source.run(.setUntil, ["bar", "1"], amount: 10)
        try HandStream(["bar"], in: shards).finish(frozen: { source.now += 50 })
        #expect(target.run(.get, ["bar"]) == "$-1\r\n")
    }

    @Test func aTargetWithoutRoomRefusesOrGivesUp() throws {
        _ = target.apply(KeyValueQuota.command(member: 0, partitionBytes: 100_000))
        fill(source, "bar", keys: 500)
        let stream = try HandStream(["bar"], in: shards)
        fill(source, "bar", keys: 500, bytes: 500)
        guard case .noRoom? = #expect(throws: TransactionRefusal.self, performing: { try stream.finish() }) else {
            throw TransactionRefusal.malformed
        }
        try stream.abandon()
        try target.clear()
        let used = target.machine.store.usedBytes
        #expect(used == 0 && source.run(.set, ["bar", "1"]) == "+OK\r\n")
        let needed = source.machine.store.usedBytes
        #expect(throws: TransactionRefusal.noRoom(neededBytes: needed, freeBytes: 100_000)) {
            try HandStream(["bar"], in: shards)
        }
    }

    @Test func aHostWithoutMemoryEndsTheStream() throws {
        source.run(.set, ["bar", "1"])
        let stream = try HandStream(["bar"], in: shards)
        try target.send(.stream(.decline(stream.stream.request.id, freeBytes: 5)))
        #expect(throws: TransactionRefusal.noMemory(freeBytes: 5)) { try stream.finish() }
    }

    @Test func keysThatNoMoveHasLeftAreNeverCleared() throws {
        target.run(.set, ["bar", "1"])
        #expect(throws: TransactionRefusal.occupied) { try HandStream(["bar"], in: shards) }
    }

    @Test func writesThatNobodyReadsDoNotFillTheMemory() throws {
        let stream = try HandStream(["bar"], in: shards)
        for number in 0..<200 { source.run(.set, ["{bar}\(number)" + String(repeating: "k", count: 60_000), "1"]) }
        #expect(throws: TransactionRefusal.outrun) { try stream.copyPiece() }
    }

    @Test func aDamagedPieceTouchesNoOtherRange() throws {
        source.run(.setFields, ["bar"] + fields(0..<130))
        source.run(.setFields, ["{bar}small", "a", "b"])
        source.run(.setUntil, ["{bar}string", "1"], amount: 500)
        target.run(.set, ["foo", "1"])
        let own = target.machine.store.digest
        var random = Xorshift(state: 5)
        for _ in 0..<300 {
            let stream = try HandStream(["bar"], in: shards)
            let answer = source.read(
                TransactionCoding.Encoder().encode(.nextPiece(stream.stream, from: StreamCursor(), bytes: 1 << 20)))
            guard case .piece(var contents, _, _) = try TransactionCoding.streamPieces.decode(answer) else {
                throw TransactionRefusal.malformed
            }
            contents[Int.random(in: contents.indices, using: &random)] = UInt8.random(in: 0...9, using: &random)
            try target.send(.stream(.fragment(StreamFragment.all(of: contents, piece: 0, in: stream.stream)[0])))
            try stream.abandon()
        }
        try target.clear()
        let digest = target.machine.store.digest
        #expect(digest == own)
    }

    @Test func anEarlierSurveyDoesNotHideKeysThatHaveComeSince() throws {
        let ranges = KeyRanges([KeyRange.of("bar")])
        while source.read(TransactionCoding.Encoder().encode(.surveyed(ranges))).isEmpty {
            try source.send(.move(.survey(ranges)))
        }
        try HandStream(["bar"], in: shards).finish()
        target.run(.set, ["bar", "1"])
        try HandStream(["bar"], in: shards, from: 1, to: 0).finish()
        try target.clear()
        try finish(freeze(["bar"]))
        #expect(target.run(.get, ["bar"]) == "$1\r\n1\r\n")
    }

    @Test func aSourceThatHasMissedARepairKeepsItsKeys() throws {
        source.run(.set, ["bar", "1"])
        try target.insist(.move(.settle(KeyRanges([KeyRange.of("bar")]), owner: 2, epoch: 3, at: 1)))
        let stream = try HandStream(["bar"], in: shards)
        #expect(throws: TransactionRefusal.self) { try stream.finish() }
        try stream.abandon()
        #expect(source.run(.get, ["bar"]) == "$1\r\n1\r\n")
    }

    @Test func aShardOfVersionFiveTakesNoStream() throws {
        source.version = 5
        let step = TransactionStep.stream(.begin(.init(id: .init(1), source: 0, target: 1, ranges: KeyRanges([1]))))
        #expect(source.apply(TransactionCoding.Encoder().encode(step)).starts(with: "-ERR".utf8))
    }
}
