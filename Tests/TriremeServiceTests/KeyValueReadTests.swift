// The key-value store answers a read as it would execute it, and says until when the answer holds.
import Testing
import Trireme
import TriremeCore
import TriremeKeyValue

@Suite struct KeyValueReadTests {
    private static let keys = (0..<6).map { "key:\($0)" }
    private static let queries: [[UInt8]] =
        keys.flatMap { key in
            [KeyValueOperation.get, .valueLength, .type, .expiry, .exists, .countFields, .allFields, .fingerprint].map {
                encode($0, [key])
            } + [encode(.expiry, [key], flags: .short), encode(.expiry, [key], flags: .absolute)]
        } + [encode(.count), encode(.keys, ["*"]), encode(.getMany, keys), encode(.exists, keys)]

    @Test(arguments: 1...8 as ClosedRange<UInt64>) func anAnswerHoldsUntilItExpires(seed: UInt64) {
        var random = CoreRandom(seed: seed)
        var store = KeyValueStore()
        let start: UInt64 = 1_000_000
        for key in Self.keys {
            let write = random.below(3) == 0 ? encode(.setFields, [key, "field", "1"]) : encode(.set, [key, "value"])
            _ = store.run(write, at: start, version: 3)
            guard random.below(4) > 0 else { continue }
            _ = store.run(encode(.expire, [key], amount: Int64(1 + random.below(3_000))), at: start, version: 3)
        }
        let digest = store.digest
        var changes = 0
        for query in Self.queries {
            var now = start
            while true {
                let (reply, expiresAt) = store.read(query, at: now)
                let last = expiresAt.map { $0 - 1 } ?? start + 10_000
                #expect(last >= now && store.read(query, at: last).reply == reply)
                guard let expiresAt, last >= now else { break }
                if store.read(query, at: expiresAt).reply != reply { changes += 1 }
                now = expiresAt + random.below(200)
            }
        }
        #expect(changes > 0 && store.digest == digest)
        for query in Self.queries where query != encode(.keys, ["*"]) {
            let read = store.read(query, at: start + 1_500).reply
            #expect(store.runBytes([query], at: start + 1_500, version: 3) == [read])
        }
    }

    @Test func aKeyWithoutADeadlineNeverSendsItsReadToTheLog() {
        var store = KeyValueStore()
        _ = store.run([encode(.set, ["a", "1"]), encode(.setUntil, ["b", "2"], amount: 5)], at: 100, version: 3)
        #expect(store.read(encode(.get, ["a"]), at: 100).expiresAt == nil)
        #expect(store.read(encode(.get, ["b"]), at: 100).expiresAt == 106)
        #expect(store.read(encode(.count), at: 100).expiresAt == 106)
        #expect(store.read(encode(.count), at: 106).expiresAt == nil, "what has expired stays so")
    }

    @Test func aWriteIsNoRead() {
        let store = KeyValueStore()
        for write in [encode(.set, ["a", "1"]), encode(.removeAll), encode(.tick), [1, 2, 3]] {
            #expect(store.read(write, at: 1).reply.starts(with: "-ERR".utf8))
        }
        #expect(store.count == 0)
    }
}
