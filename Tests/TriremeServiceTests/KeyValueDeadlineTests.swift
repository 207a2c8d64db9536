// Keys that expire: by the agreed time alone, and at every replica with the same command.
import Testing
import Trireme
import TriremeKeyValue

@Suite struct KeyValueDeadlineTests {
    private struct Entry {
        var value: String
        /// The last millisecond of its life.
        var deadline: UInt64?
    }

    /// A random command, its reply by the model, and its effect on that.
    private func step(
        _ model: inout [String: Entry], _ random: inout Xorshift, at now: UInt64, keys: Int
    ) -> ([UInt8], String) {
        let key = "key:\(Int.random(in: 0..<keys, using: &random))"
        let name = Array(key.utf8)
        if let deadline = model[key]?.deadline, deadline < now { model[key] = nil }
        let old = model[key]
        let value = String(repeating: "v", count: Int.random(in: 0...60, using: &random))
        let span = Int64.random(in: 1...600, using: &random)
        func bulk(_ text: String?) -> String { text.map { "$\($0.utf8.count)\r\n\($0)\r\n" } ?? "$-1\r\n" }
        switch Int.random(in: 0..<12, using: &random) {
        case 0...2:
            model[key] = Entry(value: value, deadline: now + UInt64(span))
            return (encode(.setUntil, bytes: [name, Array(value.utf8), bytes(span)]), "+OK\r\n")
        case 3:
            model[key] = Entry(value: value)
            return (encode(.set, [key, value]), "+OK\r\n")
        case 4:
            model[key] = Entry(value: value, deadline: old?.deadline)
            return (encode(.set, [key, value], flags: .keepDeadline), "+OK\r\n")
        case 5:
            model[key] = Entry(value: (old?.value ?? "") + value, deadline: old?.deadline)
            return (encode(.append, [key, value]), ":\(model[key]!.value.utf8.count)\r\n")
        case 6:
            if old != nil { model[key]!.deadline = now + UInt64(span) }
            return (encode(.expire, bytes: [name, bytes(span)]), old == nil ? ":0\r\n" : ":1\r\n")
        case 7:
            model[key]?.deadline = nil
            return (encode(.persist, [key]), old?.deadline == nil ? ":0\r\n" : ":1\r\n")
        case 8:
            let left = old.map { $0.deadline.map { Int64($0 - now) } ?? -1 } ?? -2
            return (encode(.expiry, [key]), ":\(left)\r\n")
        case 9:
            model[key] = nil
            return (encode(.delete, [key]), old == nil ? ":0\r\n" : ":1\r\n")
        case 10:
            return (encode(.count), ":\(model.values.count { $0.deadline.map { $0 >= now } ?? true })\r\n")
        default: return (encode(.get, [key]), bulk(old?.value))
        }
    }

    /// A replica that gets its batches otherwise, and one that begins with a snapshot, have the same state after each command.
    @Test(arguments: [8, 200, 5_000]) func agreesWithAModelAndAmongReplicas(keys: Int) throws {
        var random = Xorshift(state: UInt64(keys) | 1 << 42)
        var model: [String: Entry] = [:]
        var store = KeyValueStore()
        var other = KeyValueStore()
        var late = KeyValueStore()
        var now: UInt64 = 1_700_000_000_000
        for round in 0..<150 {
            now += random.next() % (round % 20 == 19 ? 700 : 30)
            let steps = (0..<100).map { _ in step(&model, &random, at: now, keys: keys) }
            #expect(store.run(steps.map(\.0), at: now, version: 2) == steps.map(\.1))
            for part in [steps[..<30], steps[30..<31], steps[31...]] {
                _ = other.run(part.map(\.0), isOwn: false, at: now, version: 2)
            }
            #expect(store.digest == other.digest && store.usedBytes == other.usedBytes && store.count == other.count)
            if round == 70 {
                var writer = SnapshotWriter(version: 2)
                try store.snapshot(to: &writer)
                try writer.withBytes { bytes throws in
                    var reader = SnapshotReader(bytes)
                    try late.restore(from: &reader)
                }
            } else if round > 70 {
                _ = late.run(steps.map(\.0), isOwn: false, at: now, version: 2)
            }
            if round >= 70 { #expect(store.digest == late.digest && store.usedBytes == late.usedBytes) }
        }
        // A cluster without load gets nothing but ticks: each removes some thousands.
        while store.runBytes([encode(.tick)], at: now + 1_000, version: 2)[0].last == 1 {}
        #expect(store.count == model.values.count { $0.deadline == nil })
    }

    /// A snapshot that is under way has what expires meanwhile.
    @Test func expiryDoesNotDisturbASnapshot() throws {
        var store = KeyValueStore()
        _ = store.run(
            (0..<500).map { encode(.setUntil, bytes: [Array("key:\($0)".utf8), [1, 2, 3], bytes(Int64(10 + $0))]) },
            at: 1_000,
            version: 2)
        let digest = store.digest
        var writer = SnapshotWriter(version: 2)
        var progress = try store.beginSnapshot(to: &writer)
        var time: UInt64 = 1_000
        while progress == .unfinished {
            time += 30
            _ = store.run(encode(.tick), at: time, version: 2)
            progress = try store.continueSnapshot(to: &writer, budgetBytes: 300)
        }
        store.endSnapshot()
        #expect(store.count < 400)
        var copy = KeyValueStore()
        try writer.withBytes { bytes throws in
            var reader = SnapshotReader(bytes)
            try copy.restore(from: &reader)
        }
        #expect(copy.digest == digest && copy.count == 500)
    }

    /// Whatever a command says, all replicas have the same state after it: also those that nobody waits on, which skip reads.
    /// Commands come from other members, who may send anything.
    @Test(arguments: [1, 2, 4]) func anyCommandLeavesReplicasAlike(version: Int) {
        var random = Xorshift(state: UInt64(version) | 1 << 44)
        var store = KeyValueStore()
        var other = KeyValueStore()
        let numbers: [Int64] = [.min, -1, 0, 1, 7, 300, 1 << 20, 1 << 40, .max]
        func argument() -> [UInt8] {
            switch random.next() % 6 {
            case 0, 1: return Array("key:\(random.next() % 6)".utf8)
            case 2: return bytes(numbers.randomElement(using: &random)!)
            case 3:
                return bytes(numbers.randomElement(using: &random)!) + bytes(numbers.randomElement(using: &random)!)
            case 4: return Array("\(random.next() % 50)".utf8)
            default: return (0..<random.next() % 20).map { _ in UInt8(truncatingIfNeeded: random.next()) }
            }
        }
        func command(_ depth: Int) -> [UInt8] {
            let operation = KeyValueOperation(rawValue: UInt8(1 + random.next() % 41))!
            let flags = KeyValueFlags(rawValue: UInt8(truncatingIfNeeded: random.next()))
            let count = Int(random.next() % 5)
            let isNested = operation == .transaction && depth < 2
            return encode(
                operation, bytes: (0..<count).map { _ in isNested ? command(depth + 1) : argument() }, flags: flags)
        }
        var time: UInt64 = 1_000
        for _ in 0..<3_000 {
            time += random.next() % 50
            let commands = (0..<8).map { _ in command(0) }
            _ = store.run(commands, at: time, version: version)
            _ = other.run(commands, isOwn: false, at: time, version: version)
            #expect(store.digest == other.digest && store.usedBytes == other.usedBytes)
        }
    }

    /// Members of one cluster may run an earlier program, which knows none of this: whatever changes the state waits for version 2.
    @Test func version1ChangesNothingThatItDidNotKnow() {
        var store = KeyValueStore()
        _ = store.run(encode(.set, ["k", "v"]))
        let digest = store.digest
        let key = Array("k".utf8)
        for command in [
            encode(.setUntil, bytes: [key, [1], bytes(5)]), encode(.expire, bytes: [key, bytes(5)]),
            encode(.take, ["k"]),
            encode(.rename, ["k", "l"]), encode(.setFields, ["h", "f", "v"]), encode(.release, ["k", "v"]),
            encode(.transaction, bytes: [encode(.set, ["k", "w"])]), encode(.setManyIfAbsent, ["x", "y"]),
            encode(.addDecimal, ["n", "1"]), encode(.set, ["large", String(repeating: "x", count: 50_000)]),
        ] {
            #expect(store.run(command).hasPrefix("-ERR"))
            #expect(store.digest == digest)
        }
        #expect(store.run(encode(.type, ["k"])) == "+string\r\n")
        #expect(store.run(encode(.set, ["large", String(repeating: "x", count: 50_000)]), version: 2) == "+OK\r\n")
    }
}
