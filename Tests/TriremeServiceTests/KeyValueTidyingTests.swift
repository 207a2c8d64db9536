// Records move while memory goes back to the system. Nobody may notice.
import Testing
import Trireme
import TriremeCore
import TriremeKeyValue

@Suite struct KeyValueTidyingTests {
    private func set(_ key: Int, bytes count: Int) -> [UInt8] {
        let pair = [Array("k\(key)".utf8), [UInt8](repeating: UInt8(key % 127), count: count)]
        return key % 3 == 0
            ? encode(.setUntil, bytes: pair + [bytes(Int64(1_000_000 + key))]) : encode(.set, bytes: pair)
    }

    @Test func memoryOfOneSizeServesOtherSizes() {
        var store = KeyValueStore()
        for length in [8_000, 20_000, 90_000, 700_000] {
            let keys = length..<length + 12_000_000 / length
            for key in keys { _ = store.run(set(key, bytes: length), version: 4) }
            _ = store.run(encode(.delete, keys.filter { $0 % 16 != 0 }.map { "k\($0)" }), version: 4)
            while store.tidy() {}
            #expect(store.reservedBytes <= store.usedBytes + 4 << 20)
        }
    }

    @Test(arguments: [1, 20]) func aThinnedHashGivesItsMemoryBack(hashes: Int) throws {
        var store = KeyValueStore()
        let fields = 0..<40_000 / hashes
        for hash in 0..<hashes {
            let pairs = fields.flatMap { ["f\($0)", String(repeating: "v", count: $0 % 3 * 700)] }
            _ = store.run(encode(.setFields, ["h\(hash)"] + pairs), version: 4)
        }
        for hash in 0..<hashes {
            _ = store.run(
                encode(.removeFields, ["h\(hash)"] + fields.filter { $0 % 10 != 0 }.map { "f\($0)" }), version: 4)
        }
        let (before, digest) = (store.reservedBytes, store.digest)
        let snapshot = try store.snapshotInPieces(budgetBytes: 4_096) { _ = $0.tidy() }
        while store.tidy() {}
        #expect(store.reservedBytes < before / 4)
        #expect(try KeyValueStore(restoring: snapshot, pieceBytes: 1 << 20).digest == digest)
    }

    @Test(arguments: 1...3 as ClosedRange<UInt64>) func commandsAndASnapshotGoOnMeanwhile(seed: UInt64) throws {
        var random = CoreRandom(seed: seed)
        var store = KeyValueStore()
        var twin = KeyValueStore()
        func run(_ command: [UInt8], _ store: inout KeyValueStore) {
            let (reply, expected) = (store.run(command, version: 4), twin.run(command, version: 4))
            #expect(reply == expected)
        }
        for key in 0..<2_000 { run(set(key, bytes: 5_000), &store) }
        // The index grows, so that it has to shrink.
        let many = (0..<60_000).map { "m\($0)" }
        run(encode(.setMany, many.flatMap { [$0, ""] }), &store)
        run(encode(.delete, many + (500..<2_000).map { "k\($0)" }), &store)
        let digest = store.digest
        let snapshot = try store.snapshotInPieces(budgetBytes: 4_096) { store in
            for _ in 0..<random.below(8) { _ = store.tidy() }
            let key = Int(random.below(600))
            run(
                [set(key, bytes: Int(random.below(6_000))), encode(.take, ["k\(key)"]), encode(.persist, ["k\(key)"])][
                    Int(random.below(3))], &store)
        }
        while store.tidy() {}
        for key in 0..<600 { run(encode(.take, ["k\(key)"]), &store) }
        #expect(try KeyValueStore(restoring: snapshot, pieceBytes: 1 << 20).digest == digest)
        #expect(store.reservedBytes < twin.reservedBytes / 2)
    }
}
