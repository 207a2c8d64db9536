// Sets of runs, the busiest thread, and what a load over TCP has to read.
import Testing
import Trireme
import TriremeBench
import TriremeBenchSuite
import TriremeCLISupport

@Suite struct SeriesTests {
    private func set(_ rates: [UInt64], _ change: (inout Configuration) -> Void = { _ in }) -> ReportSet {
        ReportSet(
            rates.map { rate in
                var result = BenchResult(options: BenchOptions())
                var cluster = Configuration(clusterID: .random(), members: [.init(id: 0, address: "10.9.9.9")])
                change(&cluster)
                (result.seconds, result.commands, result.agrees, result.cluster) = (1, rate, true, cluster)
                result.latencies = LatencyCounts(
                    .members(["nanoseconds": .integers([Int(rate)]), "counts": .integers([10])]))
                #expect(!result.json.text.contains("10.9.9.9"))
                return result.json
            })
    }

    @Test func interleavedRunsAreComparedInPairs() {
        let (a, b) = (set([100, 200, 250]), set([200, 100, 500]) { $0.timeouts.suspicionMinMilliseconds = 100 })
        let lines = ReportDifference(a, b, isPaired: true).lines.map { $0.split(separator: " ").joined(separator: " ") }
        #expect(lines.contains("commands/s 200 200 2.00 100 to 250 100 to 500 2 of 3"))
        #expect(lines.contains("settings.timeouts.suspicionMinMilliseconds default 100"))
        #expect(a.merged.histogram.totalCount == 30 && a.merged.microseconds(at: 0.99) == 0.25)
        #expect(ReportDifference(a, set([1]), isPaired: false).lines[0] == "same options, same hosts")
    }

    @Test func aThreadThatPollsIsNotBusy() {
        let counted = Counted([
            ("pollNanoseconds", 1_500_000_000), ("executionNanoseconds", 10_000), ("timedCommands", 10),
            ("executedCommands", 2_000_000),
        ])
        let shares = ["trireme-1", "trireme-exec-0", "trireme-client"].map {
            ThreadUse(name: $0, share: 1).working(inReplica: 1, counted, executing: 2, seconds: 2).share
        }
        #expect(shares == [0.25, 0.5, 1])
    }

    @Test func theWayIsTheOneThatBatchesTook() {
        #expect(PathFigures(replicas: [0, 1, 2]) { $1 == "member2IsByUnicast" ? 1 : 0 }.way == "unicast and multicast")
        #expect(PathFigures(replicas: [0, 1, 2]) { $1 == "way" ? 3 : 0 }.way == "ring")
    }

    @Test func aProfileReachesAReplicaUnchanged() {
        var profile = PlacementProfile(
            .number(7), isOnNode: true, idle: .spin, spinMicroseconds: 3, busyPollMicroseconds: 0)
        profile.execution = .split
        for sent in [profile, .init(.own, idle: .adaptive), .init(.any, idle: .block)] {
            #expect(PlacementProfile(words: sent.words) == sent)
        }
    }

    @Test func aReplyIsReadOnlyOnceItIsWhole() throws {
        let reply = Array("*3\r\n:7\r\n$4\r\na\r\nb\r\n*1\r\n$-1\r\n".utf8)
        for length in 0...reply.count {
            var offset = 0
            let words = try reply[..<length].withUnsafeBytes {
                try RespValue.read($0, at: &offset)?.items.map(\.string)
            }
            #expect(words == (length < reply.count ? nil : ["7", "a\r\nb", ""]))
        }
    }
}
