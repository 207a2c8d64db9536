// Members of earlier releases execute versions 1 to 3, so those versions never change.
import Testing
import Trireme
import TriremeKeyValue

@Suite struct KeyValueVersionTests {
    /// The numbers come from the last release whose newest version was 3. They cover replies, digests, memory and snapshot bytes.
    @Test(
        arguments: [(1, 16_130_723_067_991_517_569), (2, 7_317_760_885_175_220_101), (3, 7_317_760_885_175_220_101)]
            as [(Int, UInt64)])
    func earlierVersionsComputeWhatTheyDid(version: Int, expected: UInt64) throws {
        var random = Xorshift(state: 57 | 1 << 40)
        func number(_ end: Int) -> Int { Int(random.next() % UInt64(end)) }
        func text(_ count: Int) -> String { String(repeating: "\(number(10))", count: count) }
        func command() -> [UInt8] {
            let (string, hash, field) = ("s\(number(4))", "h\(number(3))", "f\(number(400))")
            let key = number(2) == 0 ? string : hash
            switch number(40) {
            case 0...3: return encode(.append, [string, text(number(60_000))])
            case 4: return encode(.overwrite, bytes: [Array(string.utf8), bytes(Int64(number(1_100_000))), [1, 2]])
            case 5: return encode(.set, [string, text(number(60_000))])
            case 6: return encode(.setFields, [hash, field, text(60_000)])
            case 7: return encode(.setFields, [hash, field, "1"], flags: .ifAbsent)
            case 8: return encode(.removeFields, [hash, field])
            case 9: return encode(.addToField, [hash, field], amount: 7)
            case 10: return encode(.allFields, [key, "f1*"], flags: .asScan)
            case 11: return encode(.expire, [key], amount: Int64(number(3_000)))
            case 12: return encode(.tick)
            case 13: return encode(.fingerprint, [string, hash])
            case 14: return number(8) == 0 ? encode(.rename, [key, "h\(number(3))"]) : encode(.countFields, [key])
            case 15:
                let part = encode(.range, bytes: [Array(string.utf8), bytes(3) + bytes(9)])
                return encode(
                    .transaction, bytes: Array(repeating: part, count: 40) + [encode(.getFields, [hash, field])])
            default: return encode(.setFields, [hash] + (0..<4).flatMap { _ in ["f\(number(400))", text(number(9))] })
            }
        }
        var store = KeyValueStore()
        var sum: UInt64 = 0
        func note(_ bytes: [UInt8]) { sum = bytes.withUnsafeBytes { KeyValueHash.hash($0, seed: sum) } }
        for time in 0..<UInt64(1_500) {
            note(store.runBytes([command()], at: time * 2, version: version)[0])
            note(bytes(Int64(bitPattern: store.digest)) + bytes(Int64(store.usedBytes)))
        }
        var writer = SnapshotWriter(version: version)
        try store.snapshot(to: &writer)
        var progress = try store.beginSnapshot(to: &writer)
        while progress == .unfinished {
            _ = store.runBytes([command()], at: 3_000, version: version)
            progress = try store.continueSnapshot(to: &writer, budgetBytes: 100)
        }
        note(writer.bytes)
        #expect(sum == expected)
    }
}
