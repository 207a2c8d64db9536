// Measuring other hosts: what goes over, and which hosts are refused.
import Foundation
import Testing
import TriremeBench
import TriremeBenchSuite
import TriremeCLISupport

@Suite struct HostTests {
    private func withFolder(_ body: (String) throws -> Void) throws {
        let folder = NSTemporaryDirectory() + "trireme-hosts-\(UUID())"
        try FileManager.default.createDirectory(atPath: folder, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(atPath: folder) }
        try body(folder)
    }
    private func refusal(_ body: () throws -> Void) -> String {
        do {
            try body()
            return ""
        } catch {
            return "\(error)"
        }
    }

    // MARK: Pages

    @Test func changesOfAPageArriveOnce() throws {
        var page = [UInt64](repeating: 0, count: 64)
        var copy = page
        var changes = WordChanges(words: 64)
        for step in 0..<50 {
            for place in stride(from: step % 7, to: 64, by: 9) { page[place] &+= UInt64(place * step) }
            let bytes = changes.take(0..<64) { page[$0] }
            try WordChanges.apply(bytes, to: 0..<64) { copy[$0] = $1 }
            #expect(copy == page)
            #expect(changes.take(0..<64) { page[$0] }.isEmpty)
        }
    }

    /// The phase stands first in the page, and says that the words after it are valid.
    @Test func theFirstWordIsWrittenLast() throws {
        var changes = WordChanges(words: 4)
        var written: [Int] = []
        try WordChanges.apply(changes.take(0..<4) { _ in 1 }, to: 0..<4) { place, _ in written.append(place) }
        #expect(written == [3, 2, 1, 0])
    }

    @Test func wordsOfTheOtherSideAreRefused() {
        var changes = WordChanges(words: 64)
        let bytes = changes.take(0..<64) { $0 == 20 ? 1 : 0 }
        #expect(refusal { try WordChanges.apply(bytes, to: 0..<16) { _, _ in } }.contains("word 20"))
        #expect(
            refusal { try WordChanges.apply(Array(bytes.dropLast()), to: 0..<64) { _, _ in } }.contains("half a change")
        )
    }

    // MARK: Alike

    private func greeting(_ facts: HostFacts = HostFacts()) -> HostGreeting {
        HostGreeting(
            build: BuildMark.own, clusterFile: "{\n  \"mtu\": 1500,\n  \"io\": \"uring\"\n}", replica: 1, facts: facts)
    }

    @Test func onlyHostsThatAreAlikeTakePart() {
        let greeting = greeting()
        #expect(BenchHosts.refusal("host 1", greeting, 1, greeting.clusterFile) == nil)
        var other = greeting
        other.build = "1-2"
        #expect(BenchHosts.refusal("host 1", other, 1, greeting.clusterFile)?.contains("another build") == true)
        #expect(BenchHosts.refusal("host 2", greeting, 2, greeting.clusterFile)?.contains("--replica 1") == true)
        let changed = greeting.clusterFile.replacing("1500", with: "9000")
        #expect(
            BenchHosts.refusal("host 1", greeting, 1, changed)
                == "host 1 has a different cluster file (there \"mtu\": 1500, here \"mtu\": 9000): copy the same one to every host, and start "
                + "its daemon again")
    }

    @Test func differentTuningIsNamed() {
        var one = HostFacts()
        one.kernel = "6.1"
        one.tuning = [.init(name: "net.core.rmem_max", found: "212992", wanted: ">= 16777216", isMet: false)]
        var other = one
        #expect(BenchHosts.differences([one, one]).isEmpty)
        other.tuning[0].found = "16777216"
        #expect(
            BenchHosts.differences([one, other])
                == ["the hosts differ in net.core.rmem_max: 212992 on host 0, 16777216 on host 1"])
    }

    // MARK: Two reports

    @Test func twoReportsAreCompared() throws {
        try withFolder { folder in
            func report(_ name: String, _ change: (inout BenchResult) -> Void) throws -> String {
                var result = BenchResult(options: BenchOptions())
                result.seconds = 10
                result.commands = 1_000_000
                result.agrees = true
                result.counters = Counted([("waits", 1_000), ("turns", 5_000)])
                change(&result)
                try Data(result.json.text.utf8).write(to: URL(fileURLWithPath: "\(folder)/\(name)"))
                return "\(folder)/\(name)"
            }
            let before = try report("a") { _ in }
            #expect(try ReportDifference(before, before).lines.first == "same options, same hosts")
            let after = try report("b") {
                $0.options.batchBytes = 8_192
                $0.commands = 2_000_000
                $0.counters = Counted([("waits", 4_000), ("turns", 10_000)])
            }
            let lines = try ReportDifference(before, after).lines
            #expect(
                lines.contains {
                    $0.contains("configuration.batchBytes") && $0.contains("61440") && $0.contains("8192")
                })
            #expect(lines.contains { $0.hasPrefix("commands/s") && $0.hasSuffix("2.00") })
            // Twice as many for each command; turns are as they were.
            #expect(lines.contains { $0.hasPrefix("waits") && $0.hasSuffix("2.00") })
            #expect(!lines.contains { $0.hasPrefix("turns") })
            try Data("{}".utf8).write(to: URL(fileURLWithPath: after))
            #expect(
                refusal { _ = try ReportDifference(before, after) }
                    == "\(after) is not a report of trireme bench --json")
        }
    }
}
