// Values of up to 16 MiB, from version 4 on.
import Testing
import Trireme
import TriremeKeyValue

@Suite struct KeyValueLargeValueTests {
    private func overwrite(_ offset: Int, _ part: [UInt8]) -> [UInt8] {
        encode(.overwrite, bytes: [[107], bytes(Int64(offset)), part])
    }

    @Test(arguments: [(3, 1 << 20), (4, 16 << 20)]) func eachVersionHasItsLimit(version: Int, limit: Int) {
        var store = KeyValueStore()
        let refusal = "-ERR value exceeds the limit of \(limit) bytes\r\n"
        let long = [UInt8](repeating: 120, count: limit + 1)
        #expect(store.run(overwrite(limit - 1, [1]), version: version) == ":\(limit)\r\n")
        for command in [
            overwrite(limit, [1]), encode(.append, ["k", "x"]), encode(.set, bytes: [[107], long]),
            encode(.setFields, bytes: [[104], [102], long]), encode(.setFields, bytes: [[104], long, []]),
            encode(.addToField, bytes: [[104], long, bytes(1)]), encode(.setMany, bytes: [[97], [], [98], long]),
        ] {
            #expect(store.run(command, version: version) == refusal)
        }
        #expect(store.count == 1)
    }

    /// APPEND and SETRANGE update the digest by blocks, and SET computes it whole.
    @Test func aValueHasTheSameDigestHoweverItGrew() throws {
        var random = Xorshift(state: 1 << 46 | 5)
        var store = KeyValueStore()
        var model = [UInt8](repeating: 7, count: 1 << 20 - 8_192)
        _ = store.run(encode(.setUntil, bytes: [[107], model, bytes(50)]), version: 4)
        for round in 0..<40 {
            let part = [UInt8](repeating: UInt8(round), count: [8_192, 8_192, 1, 0, 8_191, 20_000][round % 6])
            let offset = [model.count, model.count, Int(random.next() % UInt64(model.count)), model.count + 30_000][
                round % 4]
            _ = store.run(
                offset == model.count ? encode(.append, bytes: [[107], part]) : overwrite(offset, part), version: 4)
            guard !part.isEmpty else { continue }
            model += [UInt8](repeating: 0, count: max(0, offset + part.count - model.count))
            model.replaceSubrange(offset..<offset + part.count, with: part)
        }
        var other = KeyValueStore()
        _ = other.run(encode(.setUntil, bytes: [[107], model, bytes(50)]), version: 4)
        #expect(store.digest == other.digest && store.usedBytes == other.usedBytes)
    }

    /// Version 8 writes the strings first. A store that stays there is the model, and one that got each value by SET has the digest.
    @Test(arguments: 1...4 as ClosedRange<UInt64>) func stringsInBlocksBehaveAsOthersDo(seed: UInt64) throws {
        var random = Xorshift(state: 1 << 46 | seed)
        var store = KeyValueStore()
        var model = KeyValueStore()
        let keys: [[UInt8]] = [1, 2, 9, 3_000].map { [UInt8](repeating: 107, count: $0) }
        func pick<Value>(_ values: [Value]) -> Value { values[Int(random.next() % UInt64(values.count))] }
        func change(_ store: inout KeyValueStore, version: Int) {
            let part = (0..<pick([1, 2_048, 8_192, 8_193, 10_200, 12_000])).map {
                UInt8(truncatingIfNeeded: $0 &* 7 &+ Int(seed))
            }
            let key = pick(keys)
            let command = pick([
                encode(.set, bytes: [key, part]), encode(.setUntil, bytes: [key, part, bytes(50)]),
                encode(.append, bytes: [key, part]), encode(.append, bytes: [key, [9]]),
                encode(.overwrite, bytes: [key, bytes(Int64(random.next() % 20_000)), part]),
                encode(.rename, bytes: [key, pick(keys)]), encode(.rename, bytes: [key, pick(keys)]),
                encode(.expire, bytes: [key, bytes(70)]), encode(.persist, bytes: [key]), encode(.get, bytes: [key]),
            ])
            #expect(store.runBytes([command], version: version) == model.runBytes([command], version: 8))
            while store.tidy() {}
        }
        for _ in 0..<30 { change(&store, version: 8) }
        for _ in 0..<60 {
            let digest = store.digest
            let bytes = try store.snapshotInPieces(version: 9, budgetBytes: 9_000) { change(&$0, version: 9) }
            #expect(try KeyValueStore(restoring: bytes, pieceBytes: 1 << 20).digest == digest)
        }
        #expect(store.usedBytes == model.usedBytes && store.count == model.count)
        var fresh = KeyValueStore()
        for key in keys {
            #expect(store.runBytes([encode(.get, bytes: [key])]) == model.runBytes([encode(.get, bytes: [key])]))
            let value = key.withUnsafeBytes { store.memory(of: $0).map(Array.init) } ?? []
            _ = fresh.run(encode(.set, bytes: [key, value + [1]]), version: 9)
            _ = store.run([encode(.persist, bytes: [key]), encode(.append, bytes: [key, [1]])], version: 9)
        }
        #expect(store.digest == fresh.digest)
    }

    @Test func aRenamedStringStaysWhereItIs() {
        var store = KeyValueStore()
        func address(_ key: String) -> UnsafeRawPointer? {
            Array(key.utf8).withUnsafeBytes { store.memory(of: $0)?.baseAddress }
        }
        _ = store.run(overwrite(1_000_000, [1]), version: 9)
        let before = address("k")
        #expect(store.run(encode(.rename, ["k", "a longer key"]), version: 9) == "+OK\r\n")
        #expect(before != nil && address("a longer key") == before && address("k") == nil)
    }

    @Test func aSnapshotKeepsALargeValueThatChanges() throws {
        var store = KeyValueStore()
        _ = store.run(overwrite(5 << 20, [1]), version: 4)
        let digest = store.digest
        let bytes = try store.snapshotInPieces(budgetBytes: 1 << 20) { _ = $0.run(overwrite(9, [2]), version: 4) }
        #expect(try KeyValueStore(restoring: bytes, pieceBytes: 1 << 20).digest == digest && store.digest != digest)
    }

    @Test func largeValuesGiveTheirMemoryBack() {
        var store = KeyValueStore()
        for mebibytes in 3...12 { _ = store.run(overwrite(mebibytes << 20, [1]), version: 4) }
        #expect(store.reservedBytes <= 16 << 20)
        _ = store.run(encode(.delete, ["k"]), version: 4)
        #expect(store.reservedBytes == 0)
    }

    @Test func aTransactionCountsOnlyTheRangeThatItReads() {
        var store = KeyValueStore()
        _ = store.run(overwrite(9 << 20, [65]), version: 4)
        let last = encode(.range, bytes: [[107], bytes(-1) + bytes(-1)])
        #expect(store.run(encode(.transaction, bytes: [last, last]), version: 4) == "*2\r\n$1\r\nA\r\n$1\r\nA\r\n")
    }

    @Test(arguments: [65_534, 65_535, 70_000]) func aCommandHasAnyNumberOfArguments(count: Int) {
        var store = KeyValueStore()
        _ = store.run(encode(.set, ["k", "v"]))
        #expect(store.run(encode(.exists, Array(repeating: "k", count: count)), version: 4) == ":\(count)\r\n")
    }
    /// Earlier releases take it for malformed.
    @Test func fewArgumentsHaveNoLongCount() {
        var store = KeyValueStore()
        #expect(store.run([1, 0, 255, 255, 1, 0, 0, 0, 1, 0, 0, 0, 107], version: 3) == "-ERR malformed command\r\n")
    }
}
