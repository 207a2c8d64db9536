// The limit on a store's bytes, and the forecast of its replies.
import Testing
import Trireme
import TriremeKeyValue

/// A write of a few keys with values from one byte to 200 KB.
private func randomWrite(_ random: inout Xorshift) -> [UInt8] {
    func name(_ count: Int) -> String { "k\(Int.random(in: 0..<count, using: &random))" }
    let (key, length) = (name(6), Int.random(in: 1...(3 << Int.random(in: 0...16, using: &random)), using: &random))
    let value = String(repeating: "v", count: length)
    return switch Int.random(in: 0..<40, using: &random) {
    case 0..<6: encode(.set, [key, value])
    case 6..<10: encode(.append, [key, value])
    case 10..<12: encode(.overwrite, bytes: [Array(key.utf8), bytes(Int64(length)), [1]])
    case 12..<26: encode(.setFields, [key, name(4), value])
    case 26..<29: encode(.removeFields, [key, name(4)])
    case 29..<32: encode(.rename, [key, name(6)])
    case 32: encode(.removeAll)
    default: encode(.delete, [key])
    }
}

@Suite struct KeyValueQuotaTests {
    private let value = String(repeating: "v", count: 1_000)
    private func limit(_ bytes: Int, by member: Int = 0) -> [UInt8] {
        KeyValueQuota.command(member: member, partitionBytes: bytes)
    }

    @Test func theLowestLimitOfAllMembersIsInForce() {
        var store = KeyValueStore()
        let set = encode(.set, ["k", value])
        let replies = store.run(
            [limit(500, by: 2), limit(5_000), set, limit(0, by: 2), set, limit(1, by: 16)], version: 4)
        #expect(replies.map { $0.prefix(3) } == ["+OK", "+OK", "-OO", "+OK", "+OK", "-ER"])
    }

    @Test func aFullStoreStillDeletesExpiresAndRenames() {
        var store = KeyValueStore()
        _ = store.run(
            [encode(.setMany, ["a", value, "b", value]), encode(.setFields, ["h", "f", "1", "g", "2"]), limit(10)],
            version: 4)
        let commands = [
            encode(.expire, ["a"], amount: 9), encode(.rename, ["a", "c"]), encode(.removeFields, ["h", "f"]),
            encode(.transaction, bytes: [encode(.delete, ["b"])]), encode(.removeAll),
        ]
        let replies = store.run(commands, version: 4)
        #expect(replies == [":1\r\n", "+OK\r\n", ":1\r\n", "*1\r\n:1\r\n", "+OK\r\n"])
    }

    @Test func aFullStoreTakesWritesThatDoNotGrowIt() {
        var store = KeyValueStore()
        _ = store.run([encode(.setMany, ["a", value, "b", value, "c", value]), limit(10)], version: 4)
        let set = encode(.set, ["c", value])
        let commands = [
            encode(.set, ["a", "1"]), encode(.setMany, ["b", "1"]), encode(.transaction, bytes: [set]),
            encode(.transaction, bytes: [encode(.rename, ["c", "d"]), set]),
        ]
        let replies = store.run(commands, version: 4)
        #expect(replies.map { $0.hasPrefix("-OOM") } == [false, false, false, true])
    }

    @Test func aForecastTakesAnyGrowth() {
        let scan = encode(.allFields, bytes: [[1], bytes(0) + bytes(.max)], flags: [.asScan, .hasPage])
        #expect(scan.withUnsafeBytes { KeyValueForecast([]).estimate($0, growth: 1 << 50) }?.replyBytes == 16 << 20)
    }

    @Test(arguments: [false, true]) func aTransactionCannotRenameNewValuesIntoAFullPartition(firstRenameFails: Bool) {
        let partitions = Partitions(count: 2) { _ in KeyValueStore() }
        func keys(in place: Int) -> [String] {
            (0..<80).map { "k\($0)" }.filter { key in
                let probe = Partitions(count: 2) { _ in KeyValueStore() }
                apply([encode(.set, [key, ""])], to: probe)
                return probe[place].count == 1
            }
        }
        func apply(_ commands: [[UInt8]], to partitions: borrowing Partitions<KeyValueStore>) {
            let batch = CommandBatch(commands, timestamp: 0, version: 4)
            var replies = ReplyWriter(for: batch)
            KeyValueStore.apply(batch, to: partitions, replies: &replies)
        }
        let free = keys(in: 0)
        let moves = keys(in: 1).map {
            encode(
                .transaction,
                bytes: [
                    encode(.set, [free[0], value]),
                    encode(
                        .rename, bytes: [Array(free[0].utf8), Array(free[1].utf8)],
                        flags: firstRenameFails ? .ifAbsent : []),
                    encode(.rename, [free[firstRenameFails ? 0 : 1], $0]),
                ])
        }
        apply([limit(5_000), encode(.set, [free[1], ""])] + moves, to: partitions)
        let used = partitions[1].usedBytes
        #expect((3_000...5_000).contains(used))
    }

    @Test func aLimitThatWouldOverflowIsRefused() {
        var store = KeyValueStore()
        let reply = store.run(limit(.max), version: 4)
        #expect(reply.hasPrefix("-"))
    }

    @Test func aTransactionIsRefusedAsAWhole() {
        var store = KeyValueStore()
        let both = encode(.transaction, bytes: [encode(.set, ["a", value]), encode(.set, ["b", value])])
        let replies = store.run([limit(2_000), both, encode(.count), limit(3_000), both], version: 4)
        #expect(replies[1].hasPrefix("-OOM") && replies[2] == ":0\r\n" && replies[4] == "*2\r\n+OK\r\n+OK\r\n")
    }

    @Test(arguments: 1...3 as ClosedRange<UInt64>) func aRestoredStoreRefusesTheSameWrites(seed: UInt64) throws {
        var (random, refusals) = (Xorshift(state: seed), 0)
        var store = KeyValueStore()
        _ = store.run(limit(100_000), version: 4)
        for round in 0..<30 {
            var restored = try KeyValueStore(restoring: store.snapshotInPieces(), pieceBytes: round == 0 ? 5 : 777)
            let writes = (0..<30).map { _ in randomWrite(&random) }
            let (replies, others) = (store.run(writes, version: 4), restored.run(writes, version: 4))
            let (used, isEqual) = (
                store.usedBytes, store.digest == restored.digest && store.usedBytes == restored.usedBytes
            )
            #expect(replies == others && isEqual && used < 102_000)
            refusals += replies.count { $0.hasPrefix("-OOM") }
        }
        #expect(refusals > 0)
    }

    @Test(arguments: 1...3 as ClosedRange<UInt64>) func noReplyIsLongerThanItsForecast(seed: UInt64) {
        let figures = KeyValueFigures()
        var random = Xorshift(state: seed)
        var store = KeyValueStore(figures: figures)
        let (forecast, keys) = (KeyValueForecast([figures]), (0..<6).map { "k\($0)" })
        let reads = keys.flatMap { [encode(.get, [$0]), encode(.allFields, [$0]), encode(.getFields, [$0, "k1"])] }
        for _ in 0..<400 {
            let write = randomWrite(&random)
            let growth = write.withUnsafeBytes { forecast.estimate($0, growth: 0) }?.growth ?? 0
            let all = reads + [encode(.getMany, keys), encode(.transaction, bytes: reads)]
            let bounds = all.map { $0.withUnsafeBytes { forecast.estimate($0, growth: growth) }?.replyBytes ?? 1_024 }
            let replies = store.runBytes([write] + all, version: 4).dropFirst()
            // A short write is not followed.
            #expect(zip(replies, bounds).allSatisfy { $0.count <= $1 + 1_100 })
        }
        _ = store.run(encode(.delete, keys), version: 4)
        #expect(reads.allSatisfy { $0.withUnsafeBytes { forecast.estimate($0, growth: 0) } == nil })
    }
}
