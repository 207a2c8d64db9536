// WATCH in the state machine: any write to a watched key aborts the transaction, and no other write does.
import Testing
import Trireme
import TriremeKeyValue

private func exec(_ key: String, _ stamp: [UInt8], _ more: [UInt8]...) -> [UInt8] {
    encode(.transaction, bytes: [encode(.unchanged, bytes: [Array(key.utf8), stamp])] + more)
}
private let (done, aborted) = ("*0\r\n", "*-1\r\n")

extension KeyValueStore {
    fileprivate mutating func watch(_ key: String, version: Int = 8) -> [UInt8] {
        runBytes([encode(.fingerprint, [key])], version: version)[0]
    }
    fileprivate mutating func watchOthers(_ numbers: Range<Int>) {
        _ = runBytes([encode(.fingerprint, numbers.map(String.init))], isOwn: false, version: 8)
    }
}

@Suite struct KeyValueWatchTests {
    private static let long = String(repeating: "v", count: 17_000)
    private static let setUp: [[UInt8]] = [
        encode(.set, ["string", "1"]), encode(.setFields, ["hash", "f", "1"]),
        encode(.setFields, ["large", "f", "1", "long", long]), encode(.setUntil, ["brief", "1"], amount: 50),
    ]
    /// Each leaves the key as it was.
    private static let roundTrips: [(key: String, commands: [[UInt8]])] = [
        ("string", [encode(.set, ["string", "1"])]),
        ("string", [encode(.add, ["string"], amount: 1), encode(.add, ["string"], amount: -1)]),
        ("string", [encode(.expire, ["string"], amount: 50), encode(.persist, ["string"])]),
        ("string", [encode(.rename, ["string", "other"]), encode(.rename, ["other", "string"])]),
        ("string", [encode(.removeAll), encode(.setMany, ["string", "1"])]),
        ("hash", [encode(.setFields, ["hash", "g", "1"]), encode(.removeFields, ["hash", "g"])]),
        ("large", [encode(.setFields, ["large", "f", "1"])]),
        ("large", [encode(.rename, ["large", "other"]), encode(.rename, ["other", "large"])]),
        ("absent", [encode(.set, ["absent", "1"]), encode(.delete, ["absent"])]),
        ("absent", [encode(.setUntil, ["absent", "1"], amount: 1)]),
        ("absent", [encode(.set, ["absent", "1"]), encode(.removeAll)]),
    ]

    /// Version 4 misses them all, as the releases did that wrote its logs.
    @Test(arguments: roundTrips.indices, [4, 8]) func aKeyThatChangesBackWasWritten(place: Int, version: Int) {
        let (key, commands) = Self.roundTrips[place]
        var store = KeyValueStore()
        _ = store.run(Self.setUp, version: version)
        let stamp = store.watch(key, version: version)
        _ = store.run(commands, version: version)
        // Another client's WATCH must not bring the stamp back.
        _ = store.watch(key, version: version)
        let reply = store.run(exec(key, stamp), at: 10, version: version)
        #expect(reply == (version == 8 ? aborted : done))
    }

    @Test func removalAndExpiryAbortOnlyForKeysThatWereThere() {
        var store = KeyValueStore()
        _ = store.run(Self.setUp, version: 8)
        let execs = ["brief", "string", "hash", "absent"].map { exec($0, store.watch($0)) }
        let expired = store.run([encode(.delete, ["string", "absent"])] + execs, at: 100, version: 8).dropFirst()
        let flushed = store.run([encode(.removeAll)] + execs, at: 100, version: 8).dropFirst()
        #expect(expired == [aborted, aborted, done, done] && flushed == [aborted, aborted, aborted, done])
    }

    @Test func otherWritesAndWritesWithoutEffectAbortNothing() {
        var store = KeyValueStore()
        _ = store.run(Self.setUp, version: 8)
        let execs = ["string", "large", "absent"].map { exec($0, store.watch($0)) }
        store.watchOthers(0..<3_000)
        _ = store.run((0..<6_000).map { encode(.set, ["\($0)", "1"]) }, version: 8)
        _ = store.run(
            [encode(.set, ["string", "2"], flags: .ifAbsent), encode(.removeFields, ["large", "none"])], version: 8)
        let replies = store.run(execs, version: 8)
        #expect(replies == [done, done, done])
    }

    @Test func eachOfManyWatchedKeysKnowsItsOwnWrites() {
        var store = KeyValueStore()
        let keys = (0..<2_000).map(String.init)
        let execs = keys.map { exec($0, store.watch($0)) }
        for key in stride(from: 0, to: keys.count, by: 3) {
            _ = store.run([encode(.set, ["\(key)", "1"]), encode(.delete, ["\(key)"])], version: 8)
        }
        let replies = store.run(execs, version: 8)
        #expect(replies == keys.indices.map { $0 % 3 == 0 ? aborted : done })
    }

    @Test func aReplicaThatDoesNotReplyOrWasRestoredDecidesAlike() throws {
        var own = KeyValueStore()
        var other = KeyValueStore()
        let before = Self.setUp + [KeyValueQuota.command(member: 0, partitionBytes: 1 << 20)]
        let watches = ["string", "hash", "absent"].map { encode(.fingerprint, [$0]) }
        let stamps = Array(own.runBytes(before + watches, version: 8).suffix(3))
        _ = other.run(before + watches, isOwn: false, version: 8)
        let write = encode(.setFields, ["hash", "f", "1"])
        let bytes = try other.snapshotInPieces(version: 8) { _ = $0.run(write, version: 8) }
        var restored = try KeyValueStore(restoring: bytes, pieceBytes: 5)
        let after = [write, exec("string", stamps[0]), exec("hash", stamps[1]), exec("absent", stamps[2]), watches[1]]
        let (replies, others) = (own.run(after, version: 8), restored.run(after, version: 8))
        let digests = (own.digest, restored.digest)
        #expect(replies == others && replies[1...3] == [done, aborted, done] && digests.0 == digests.1)
    }

    @Test func onlyTheLongestUnusedWatchesAreForgotten() throws {
        let most = KeyValueWatches.keysMaximum
        var store = KeyValueStore()
        let (old, renewed) = (store.watch("old"), store.watch("renewed"))
        store.watchOthers(0..<most)
        store = try KeyValueStore(restoring: store.snapshotInPieces(version: 8), pieceBytes: 100_000)
        let kept = store.run(exec("old", old), version: 8)
        _ = store.watch("renewed")
        store.watchOthers(most..<2 * most)
        let replies = store.run([exec("old", old), exec("renewed", renewed)], version: 8)
        let snapshotBytes = try store.snapshotInPieces(version: 8).count
        #expect(kept == done && replies == [aborted, done] && snapshotBytes < 2 * most * 16 + 100)
    }

    @Test func aWatchFromBeforeTheUpgradeStillComparesValues() {
        var store = KeyValueStore()
        _ = store.run(Self.setUp, version: 4)
        let execs = ["string", "hash"].map { exec($0, store.watch($0, version: 4)) }
        _ = store.watch("hash")
        let replies = store.run([encode(.set, ["string", "2"])] + execs, version: 8)
        #expect(replies == ["+OK\r\n", aborted, done])
    }

    @Test func eachPartitionWatchesItsOwnKeys() {
        let partitions = Partitions(count: 3) { _ in KeyValueStore() }
        func apply(_ commands: [[UInt8]]) -> [[UInt8]] {
            let batch = CommandBatch(commands, timestamp: 0, version: 8)
            var replies = ReplyWriter(for: batch)
            KeyValueStore.apply(batch, to: partitions, replies: &replies)
            return replies.all
        }
        let keys = (0..<12).map(String.init)
        let stamps = apply([encode(.fingerprint, keys)])[0]
        _ = apply([encode(.setMany, keys[..<6].flatMap { [$0, "1"] }), encode(.removeAll)])
        let replies = apply(keys.indices.map { exec(keys[$0], Array(stamps[8 * $0..<8 * $0 + 8])) })
        #expect(replies == keys.indices.map { Array(($0 < 6 ? aborted : done).utf8) })
    }
}

@Suite struct KeyValueShardWatchTests: HandShards {
    let shards = [HandShard(), HandShard()]

    init() { for shard in shards { shard.version = 8 } }

    private func createAndDelete(_ key: String, at shard: Int) {
        shards[shard].run(.set, [key, "1"])
        shards[shard].run(.delete, [key])
    }

    @Test(arguments: [false, true]) func aTransactionOverShardsSeesEachWrite(isWritten: Bool) throws {
        let stamps = try spreadBytes(encode(.fingerprint, ["bar", "foo"]))
        if isWritten { createAndDelete("foo", at: 1) }
        try shards[1].restart()
        let reply = try spread(exec("foo", Array(stamps[8...]), encode(.set, ["bar", "1"])))
        #expect(reply == (isWritten ? aborted : "*1\r\n+OK\r\n"))
    }

    @Test func aWatchThatWaitedForALockCounts() throws {
        var waiting = ""
        _ = try spread(encode(.setMany, ["bar", "1", "foo", "1"])) {
            waiting = String(decoding: shards[0].apply(encode(.fingerprint, ["bar"])), as: UTF8.self)
        }
        // A read replies with the same stamp, and gives no token.
        let stamp = shards[0].read(encode(.fingerprint, ["bar"]))
        #expect(waiting.contains("waiting") && shards[0].apply(exec("bar", stamp)) == Array(done.utf8))
        shards[0].run(.set, ["bar", "1"])
        #expect(shards[0].apply(exec("bar", stamp)) == Array(aborted.utf8))
    }

    @Test func aWriteAtAnotherShardCountsAlsoAfterTheRangeHasReturned() throws {
        let (stamp, staying) = (
            shards[0].apply(encode(.fingerprint, ["bar"])), shards[0].apply(encode(.fingerprint, ["hello"]))
        )
        try HandStream(["bar"], in: shards).finish()
        createAndDelete("bar", at: 1)
        _ = shards[1].apply(encode(.fingerprint, ["bar"]))
        #expect(shards[1].apply(exec("bar", stamp)) == Array(aborted.utf8))
        try shards[0].clear()
        try HandStream(["bar"], in: shards, from: 1, to: 0).finish()
        #expect(shards[0].apply(exec("bar", stamp)) == Array(aborted.utf8))
        #expect(shards[0].apply(exec("hello", staying)) == Array(done.utf8))
    }

    /// A target of an earlier version ignores the tokens, so the transaction aborts.
    @Test(arguments: [7, 8]) func aWatchFollowsItsRange(targetVersion: Int) throws {
        shards[1].version = targetVersion
        shards[0].run(.set, ["bar", "1"])
        let execs = ["bar", "{bar}absent", "{bar}written"].map { exec($0, shards[0].apply(encode(.fingerprint, [$0]))) }
        let stream = try HandStream(["bar"], in: shards)
        try stream.catchUp()
        createAndDelete("{bar}written", at: 0)
        try stream.finish(
            frozen: {
                let watch = TransactionPart(index: 0, bytes: encode(.fingerprint, ["{bar}late"]))
                let standing = try shards[0].send(.prepare(header(commands: 2), member: 0, commands: [watch]))
                #expect(standing == .refused(.locked))
            }, voted: { try shards[1].restart() })
        let replies = execs.map { String(decoding: shards[1].apply($0), as: UTF8.self) }
        #expect(replies == (targetVersion == 8 ? [done, done, aborted] : [aborted, aborted, aborted]))
    }
}
