// Hashes that have outgrown their records: their order, their snapshots, and what one field costs.
import Testing
import Trireme
import TriremeKeyValue

@Suite struct KeyValueLargeHashTests {
    private func fill(_ store: inout KeyValueStore, _ key: String, _ fields: some Sequence<Int>, version: Int = 4) {
        _ = store.run(encode(.setFields, [key] + fields.flatMap { ["f\($0)", "v\($0)"] }), version: version)
    }
    /// The bulk strings of a reply.
    private func strings(_ reply: String) -> [String] {
        reply.split(separator: "\r\n").filter { !$0.hasPrefix("*") && !$0.hasPrefix("$") }.map(String.init)
    }
    private func content(_ store: borrowing KeyValueStore, _ key: String) -> [String] {
        strings(String(decoding: store.read(encode(.allFields, [key]), at: 0, version: 4).reply, as: UTF8.self))
    }
    private func page(_ store: inout KeyValueStore, _ cursor: Int64, count: Int64, _ pattern: String = "*") -> [String]
    {
        let argument = bytes(cursor) + bytes(count) + pattern.utf8
        return strings(
            store.run(encode(.allFields, bytes: [[104], argument], flags: [.asScan, .hasPage]), version: 4))
    }

    /// A random command and its reply by the model. While `grows` is false, fields mostly go.
    private func step(
        _ model: inout [String: [String: String]], _ random: inout Xorshift, grows: Bool
    ) -> ([UInt8], String) {
        let key = "k\(random.next() % 3)"
        let names = (0..<8).map { _ in "f\(random.next() % 700)" }
        let old = model[key]?[names[0]]
        switch random.next() % 600 {
        case 0: return (encode(.delete, [key]), model.removeValue(forKey: key) == nil ? ":0\r\n" : ":1\r\n")
        case 1:
            model[key] = nil
            return (
                encode(.transaction, bytes: [encode(.set, [key, "s"]), encode(.take, [key])]),
                "*2\r\n+OK\r\n$1\r\ns\r\n"
            )
        case 2...4:
            let other = "k\(random.next() % 3)"
            guard let fields = model.removeValue(forKey: key) else { return (encode(.countFields, [key]), ":0\r\n") }
            model[other] = fields
            return (encode(.rename, [key, other]), "+OK\r\n")
        case 5...20: return (encode(.expire, [key], amount: 9_999), model[key] == nil ? ":0\r\n" : ":1\r\n")
        case 21...60: return (encode(.countFields, [key]), ":\(model[key]?.count ?? 0)\r\n")
        case 61...120:
            let reply = old.map { "$\($0.utf8.count)\r\n\($0)\r\n" } ?? "$-1\r\n"
            return (encode(.getFields, [key, names[0]], flags: .single), reply)
        case 121...150:
            let sum = (old.flatMap { Int($0) } ?? 0) + 95
            model[key, default: [:]][names[0]] = "\(sum)"
            return (encode(.addToField, [key, names[0]], amount: 95), ":\(sum)\r\n")
        case 151...(grows ? 200 : 599):
            let removed = names.count { model[key]?.removeValue(forKey: $0) != nil }
            if model[key]?.isEmpty ?? false { model[key] = nil }
            return (encode(.removeFields, [key] + names), ":\(removed)\r\n")
        default:
            let value = "\(random.next() % 2_000)"
            let added = names.count { model[key, default: [:]].updateValue(value, forKey: $0) == nil }
            return (encode(.setFields, [key] + names.flatMap { [$0, value] }), ":\(added)\r\n")
        }
    }

    /// Each snapshot has the state of its beginning, in the same order, whatever grows, shrinks, goes or is flushed meanwhile.
    @Test(arguments: [1, 2, 3] as [UInt64]) func agreesWithADictionaryThroughSnapshots(seed: UInt64) throws {
        var random = Xorshift(state: seed | 1 << 45)
        var model: [String: [String: String]] = [:]
        var store = KeyValueStore()
        for round in 0..<16 {
            func run(_ store: inout KeyValueStore, _ count: Int) {
                for _ in 0..<count {
                    let (command, reply) = step(&model, &random, grows: round % 8 < 5)
                    #expect(store.run(command, version: 4) == reply)
                }
            }
            run(&store, 300)
            let keys = ["k0", "k1", "k2"]
            let (digest, used, contents) = (store.digest, store.usedBytes, keys.map { content(store, $0) })
            for (key, list) in zip(keys, contents) {
                let pairs = stride(from: 0, to: list.count, by: 2).map { (list[$0], list[$0 + 1]) }
                #expect(Dictionary(uniqueKeysWithValues: pairs) == model[key] ?? [:])
            }
            var whole = SnapshotWriter(version: 4)
            try store.snapshot(to: &whole)
            var piece = 0
            let pieces = try store.snapshotInPieces(budgetBytes: 2_000) { store in
                run(&store, 6)
                piece += 1
                guard round % 7 == 3, piece == 3 else { return }
                _ = store.run(encode(.removeAll), version: 4)
                model = [:]
            }
            for bytes in [whole.bytes, pieces] {
                let copy = try KeyValueStore(restoring: bytes)
                #expect(copy.digest == digest && copy.usedBytes == used)
                #expect(keys.map { content(copy, $0) } == contents)
            }
        }
        _ = store.run(encode(.delete, ["k0", "k1", "k2"]), version: 4)
        #expect(store.usedBytes == 0 && store.digest == 0)
    }

    @Test func theOrderDependsOnTheNamesAlone() {
        var one = KeyValueStore()
        var other = KeyValueStore()
        fill(&one, "h", 0..<200)
        fill(&other, "h", (0..<5_000).reversed())
        _ = other.run(encode(.removeFields, ["h"] + (200..<5_000).map { "f\($0)" }), version: 4)
        #expect(content(one, "h").count == 400 && content(one, "h") == content(other, "h"))
        #expect(one.digest == other.digest && one.usedBytes == other.usedBytes)
    }

    @Test func aSmallHashIsWhatItWasInVersion3() {
        var old = KeyValueStore()
        var new = KeyValueStore()
        fill(&old, "h", 0..<128, version: 3)
        fill(&new, "h", 0..<128)
        #expect(content(old, "h") == content(new, "h") && old.usedBytes == new.usedBytes)
    }

    @Test func aHashOfVersion3LeavesItsRecordWithItsFirstWrite() throws {
        var store = KeyValueStore()
        fill(&store, "h", 0..<1_000, version: 3)
        _ = store.run(encode(.expire, ["h"], amount: 500), version: 3)
        var copy = try KeyValueStore(restoring: store.snapshotInPieces(version: 3))
        let before = content(copy, "h")
        #expect(copy.run(encode(.removeFields, ["h", "absent"]), version: 4) == ":0\r\n")
        #expect(content(copy, "h") != before && content(copy, "h").sorted() == before.sorted())
        #expect(copy.run(encode(.expiry, ["h"]), version: 4) == ":500\r\n")
    }

    @Test func aSnapshotSetsAsideOnlyWhatChangesAndWritesSmallPieces() throws {
        var store = KeyValueStore()
        fill(&store, "h", 0..<20_000)
        let digest = store.digest
        var writer = SnapshotWriter(version: 4)
        var progress = try store.beginSnapshot(to: &writer)
        _ = store.run(encode(.setFields, ["h", "f7", "new"]), version: 4)
        _ = store.run(encode(.delete, ["h"]), version: 4)
        #expect((1..<100).contains(store.snapshotBacklogBytes))
        while progress == .unfinished {
            let before = writer.byteCount
            // Each batch frees some of what has been deleted.
            _ = store.run(encode(.count), version: 4)
            progress = try store.continueSnapshot(to: &writer, budgetBytes: 4_000)
            #expect(writer.byteCount - before < 4_100)
        }
        #expect(try KeyValueStore(restoring: writer.bytes).digest == digest)
    }

    @Test func aSnapshotThatIsGivenUpSpoilsNoLaterOne() throws {
        var store = KeyValueStore()
        for round in 0..<20 {
            fill(&store, "h\(round % 3)", round..<round + 300)
            var writer = SnapshotWriter(version: 4)
            _ = try store.beginSnapshot(to: &writer)
            _ = try store.continueSnapshot(to: &writer, budgetBytes: 500 * round)
            _ = store.run(encode(round % 2 == 0 ? .delete : .removeFields, ["h1", "f100"]), version: 4)
            store.endSnapshot()
        }
        #expect(try KeyValueStore(restoring: store.snapshotInPieces()).digest == store.digest)
    }

    @Test func marksThatComeRoundSpoilNothing() throws {
        var store = KeyValueStore()
        fill(&store, "h", 0..<130)
        var writer = SnapshotWriter(version: 4)
        for _ in 0..<65_535 {
            writer.removeAll()
            _ = try store.beginSnapshot(to: &writer)
            _ = store.run(encode(.setFields, ["h", "f1", "v"]), version: 4)
            store.endSnapshot()
        }
        #expect(try KeyValueStore(restoring: store.snapshotInPieces()).digest == store.digest)
    }

    /// Each partition's snapshot runs on a thread of its own, so two partitions must never share a hash.
    @Test(arguments: [false, true]) func renameMovesAHashBetweenPartitions(duringSnapshot: Bool) throws {
        let partitions = Partitions(count: 2) { _ in KeyValueStore() }
        func apply(_ commands: [[UInt8]]) {
            let batch = CommandBatch(commands, timestamp: 0, version: 4)
            var replies = ReplyWriter(for: batch)
            KeyValueStore.apply(batch, to: partitions, replies: &replies)
        }
        var one = KeyValueStore()
        for round in 0..<8 {
            let (key, next) = ("h\(round)", "h\(round + 1)")
            let commands = [
                encode(.rename, [key, next]),
                encode(.setFields, [next] + (0..<200).flatMap { ["f\($0)", "\(round)"] }),
            ]
            _ = one.run(commands, version: 4)
            let place = partitions[0].count == 1 ? 0 : 1
            let digest = partitions[place].digest
            var writer = SnapshotWriter(version: 4)
            if !duringSnapshot { apply(commands) }
            var progress = try partitions[place].beginSnapshot(to: &writer)
            if duringSnapshot { apply(commands) }
            #expect(partitions[1 - place].snapshotBacklogBytes == 0)
            while progress == .unfinished {
                progress = try partitions[place].continueSnapshot(to: &writer, budgetBytes: 500)
            }
            #expect(
                try KeyValueStore(restoring: writer.bytes).digest
                    == (duringSnapshot ? digest : partitions[place].digest))
            #expect(partitions[0].digest &+ partitions[1].digest == one.digest)
            #expect(partitions[0].usedBytes + partitions[1].usedBytes == one.usedBytes)
        }
    }

    @Test func aDamagedSnapshotIsRefused() throws {
        var store = KeyValueStore()
        fill(&store, "h", 0..<130)
        let whole = try store.snapshotInPieces()
        for place in Array(0..<20) + Array(21..<120) {
            var bytes = whole
            bytes[place] ^= 0x42
            #expect(throws: SnapshotError.self, "byte \(place)") { _ = try KeyValueStore(restoring: bytes) }
        }
        #expect(throws: SnapshotError.self) { _ = try KeyValueStore(restoring: whole.dropLast(24)) }
    }

    @Test func scanShowsEachFieldThatStaysOnce() {
        var store = KeyValueStore()
        fill(&store, "h", 0..<1_000)
        var (cursor, found, round) = (Int64(0), [String](), 1)
        repeat {
            let reply = page(&store, cursor, count: 50, "f??")
            cursor = Int64(reply[0])!
            found += reply.filter { $0.hasPrefix("f") }
            fill(&store, "h", round * 1_000..<round * 1_000 + 60)
            round += 1
        } while cursor != 0
        #expect(found.sorted() == (10..<100).map { "f\($0)" } && round > 20)
    }

    @Test func aHashBeyondTheLimitOfAReplyIsReadByPages() {
        var limits = KeyValueLimits()
        limits.replyBytes = 2_000
        var store = KeyValueStore(limits: limits)
        fill(&store, "h", 0..<500)
        _ = store.run(encode(.setFields, ["h", "flong", String(repeating: "v", count: 3_000)]), version: 4)
        #expect(
            store.run(encode(.allFields, ["h"]), version: 4)
                == "-ERR the reply would exceed the limit of 2000 bytes\r\n")
        var (cursor, found) = (Int64(0), 0)
        repeat {
            let reply = page(&store, cursor, count: 1_000_000)
            #expect(reply.count < 120)
            cursor = Int64(reply[0]) ?? 0
            found += reply.count / 2
        } while cursor != 0
        #expect(found == 501)
        let reads = Array(repeating: encode(.getFields, ["h", "flong"], flags: .single), count: 2)
        #expect(store.run(encode(.transaction, bytes: reads), version: 4).utf8.count < 200)
    }

    @Test func theLimitOfMemoryCountsFields() {
        var limits = KeyValueLimits()
        limits.memoryBytes = 40_000
        var store = KeyValueStore(limits: limits)
        let replies = store.run((0..<1_000).map { encode(.setFields, ["h", "f\($0)", "v"]) }, version: 4)
        #expect(replies[300] == ":1\r\n" && replies[999].hasPrefix("-OOM") && store.usedBytes <= 40_000)
        #expect(store.run(encode(.setFields, ["h", "f1", "w"]), version: 4) == ":0\r\n")
    }
}
