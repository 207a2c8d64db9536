// Hashes beside a dictionary of dictionaries, numbers with decimals, patterns, and the walk through all keys.
import Testing
import Trireme
import TriremeKeyValue

@Suite struct KeyValueHashTests {
    @Test(arguments: [3, 60]) func agreesWithADictionary(fields: Int) throws {
        var random = Xorshift(state: UInt64(fields) | 1 << 43)
        var model: [String: [String: String]] = [:]
        var store = KeyValueStore()
        func bulk(_ text: String?) -> String { text.map { "$\($0.utf8.count)\r\n\($0)\r\n" } ?? "$-1\r\n" }
        for _ in 0..<8_000 {
            let key = "key:\(random.next() % 5)"
            let field = "f\(random.next() % UInt64(fields))"
            let value = String(repeating: "x", count: Int(random.next() % 40))
            let old = model[key]?[field]
            let command: [UInt8]
            let reply: String
            switch random.next() % 8 {
            case 0...2:
                model[key, default: [:]][field] = value
                (command, reply) = (encode(.setFields, [key, field, value]), old == nil ? ":1\r\n" : ":0\r\n")
            case 3:
                model[key]?[field] = nil
                if model[key]?.isEmpty ?? false { model[key] = nil }
                (command, reply) = (encode(.removeFields, [key, field]), old == nil ? ":0\r\n" : ":1\r\n")
            case 4: (command, reply) = (encode(.getFields, [key, field], flags: .single), bulk(old))
            case 5: (command, reply) = (encode(.countFields, [key]), ":\(model[key]?.count ?? 0)\r\n")
            case 6: (command, reply) = (encode(.fieldLength, [key, field]), ":\(old?.utf8.count ?? 0)\r\n")
            default:
                (command, reply) = (encode(.exists, [key]), model[key] == nil ? ":0\r\n" : ":1\r\n")
            }
            #expect(store.run(command, version: 2) == reply)
        }
        for (key, content) in model {
            let parts = store.run(encode(.allFields, [key], flags: .namesOnly), version: 2).split(separator: "\r\n")
            #expect(Set(parts.filter { $0.hasPrefix("f") }.map(String.init)) == Set(content.keys))
        }
        // The order in which fields came does not count.
        var copy = KeyValueStore()
        for (key, content) in model {
            for (field, value) in content { _ = copy.run(encode(.setFields, [key, field, value]), version: 2) }
        }
        #expect(copy.digest == store.digest && copy.usedBytes == store.usedBytes)
        var writer = SnapshotWriter(version: 2)
        try store.snapshot(to: &writer)
        try writer.withBytes { bytes throws in
            var reader = SnapshotReader(bytes)
            try copy.restore(from: &reader)
        }
        #expect(copy.digest == store.digest)
    }

    @Test func decimalsAreExact() {
        var store = KeyValueStore()
        for (start, amount, sum) in [
            ("10.50", "0.1", "10.6"), ("5.0e3", "2.0e2", "5200"), ("0.1", "0.2", "0.3"), ("1", "-1", "0"),
            ("-0.5", "0.25", "-0.25"),
            ("3", "+1.0", "4"), ("1e19", "1", "10000000000000000001"),
            ("0.00000000000000001", "0", "0.00000000000000001"),
            ("1.999999999999999999", "0", "2"), (".5", "1.", "1.5"),
        ] {
            _ = store.run(encode(.set, ["n", start]))
            #expect(store.run(encode(.addDecimal, ["n", amount]), version: 2) == "$\(sum.utf8.count)\r\n\(sum)\r\n")
            #expect(store.run(encode(.get, ["n"])) == "$\(sum.utf8.count)\r\n\(sum)\r\n")
        }
        for wrong in ["", "x", "1 ", "1e", "1e9x", ".", "-", "1.2.3", "1e99999", "nan"] {
            #expect(
                store.run(encode(.addDecimal, ["n", wrong]), version: 2).hasPrefix("-ERR value is not a valid float"))
        }
        _ = store.run(encode(.set, ["n", "90000000000000000000"]))
        #expect(store.run(encode(.addDecimal, ["n", "1e19"]), version: 2).hasPrefix("-ERR increment would"))
    }

    @Test(arguments: [
        ("*", "", true), ("*", "abc", true), ("a*c", "abbc", true), ("a*c", "abbcd", false), ("a?c", "abc", true),
        ("a?c", "ac", false), ("a[bx]c", "axc", true), ("a[^bx]c", "axc", false), ("a[^bx]c", "ayc", true),
        ("a[b-d]", "ac", true), ("a[d-b]", "ac", true), ("a[b-d]", "ae", false), ("a\\*c", "a*c", true),
        ("a\\*c", "abc", false),
        ("*a*b*c*", "xxaxxbxxcxx", true), ("*a*b*c*", "xxaxxcxxbxx", false), ("[abc", "b", true), ("", "", true),
        ("", "a", false),
        ("a[\\]]", "a]", true), ("**", "a", true), ("a\\", "a\\", true),
    ]) func patterns(_ pattern: String, _ key: String, _ matches: Bool) {
        var store = KeyValueStore()
        _ = store.run(encode(.set, [key, "1"]))
        #expect(store.run(encode(.keys, [pattern])).hasPrefix(matches ? "*1" : "*0"))
    }
    /// Many stars do not multiply the time.
    @Test func aPatternOfStarsTakesNoLonger() {
        var store = KeyValueStore()
        _ = store.run(encode(.set, [String(repeating: "a", count: 20_000), "1"]))
        #expect(store.run(encode(.keys, [String(repeating: "a*", count: 2_000) + "b"])) == "*0\r\n")
    }

    /// Keys come, go, and have the table grow meanwhile: those that stay are all shown.
    @Test(arguments: [0, 30, 20_000]) func scanShowsWhatStays(keys: Int) {
        var store = KeyValueStore()
        _ = store.run((0..<keys).map { encode(.set, ["stays:\($0)", ""]) })
        var (cursor, found, rounds) = (Int64(0), Set<String>(), 0)
        repeat {
            let reply = store.run(
                encode(.scan, bytes: [bytes(cursor) + bytes(100), Array("stays*".utf8), []], flags: .hasPattern))
            let lines = reply.split(separator: "\r\n", omittingEmptySubsequences: false)
            cursor = Int64(lines[2])!
            for line in lines where line.hasPrefix("stays:") { found.insert(String(line)) }
            _ = store.run((0..<50).map { encode(.set, ["comes:\(rounds * 50 + $0)", ""]) })
            _ = store.run((0..<20).map { encode(.delete, ["comes:\(rounds * 50 + $0)"]) })
            rounds += 1
        } while cursor != 0
        #expect(found.count == keys && rounds <= keys / 50 + 2)
    }

    /// A client that goes to another replica takes its cursor along. The tables there may have another size, as after a restart.
    @Test func scanGoesOnAtAnotherReplica() throws {
        var store = KeyValueStore()
        _ = store.run((0..<40_000).map { encode(.set, ["\($0 < 5_000 ? "stays" : "goes"):\($0)", ""]) })
        _ = store.run((5_000..<40_000).map { encode(.delete, ["goes:\($0)"]) })
        var writer = SnapshotWriter()
        try store.snapshot(to: &writer)
        var other = KeyValueStore()
        try writer.withBytes { bytes throws in
            var reader = SnapshotReader(bytes)
            try other.restore(from: &reader)
        }
        var (cursor, found, turn) = (Int64(0), Set<String>(), 0)
        repeat {
            let command = encode(.scan, bytes: [bytes(cursor) + bytes(7), [], []])
            let reply = turn % 3 == 0 ? other.run(command) : store.run(command)
            let lines = reply.split(separator: "\r\n", omittingEmptySubsequences: false)
            cursor = Int64(lines[2])!
            for line in lines where line.hasPrefix("stays:") { found.insert(String(line)) }
            turn += 1
        } while cursor != 0
        #expect(found.count == 5_000)
    }
}
