// What binds, how it is said, and that the machine's figures are measured: how large they are is never asserted.
import Foundation
import Testing
import TriremeBench

@Suite struct LimitsTests {
    private func limits(_ shares: [(String, Double)], isOpenLoop: Bool = false) -> BenchLimits {
        BenchLimits(
            shares.map { BenchLimit(key: $0.0 + "Key", name: $0.0, unit: "GB/s", machine: 10, used: 10 * $0.1) },
            isOpenLoop: isOpenLoop)
    }

    @Test func theHighestShareBinds() {
        let found = limits([("CPUs", 0.93), ("multicast", 0.4), ("disk", 0.94)])
        #expect(found.binds?.name == "disk" && found.verdict.contains("disk is the bottleneck: 94 %"))
        #expect(limits([("CPUs", 0.9)]).verdict.contains("CPUs are the bottleneck: 90 %"))
    }

    @Test func nothingBindsWhereThereIsRoomEverywhere() {
        let closed = limits([("CPUs", 0.5), ("disk", 0.2)])
        #expect(
            closed.binds == nil && closed.verdict.contains("--window")
                && closed.verdict.contains("CPUs with 50 %"))
        #expect(limits([("disk", 0.2)], isOpenLoop: true).verdict.contains("asks for no more"))
    }

    @Test func theReportCarriesBothFigures() throws {
        let found = BenchLimits(
            [
                BenchLimit(key: "multicastGigabytesPerSecond", name: "multicast", unit: "GB/s", machine: 4, used: 1),
                BenchLimit(
                    key: "wakeUpMicroseconds", usedKey: "sleepsPerSecond", name: "wake-up", unit: "µs", machine: 5,
                    used: 20_000, share: 0.05),
            ], isOpenLoop: false)
        var report = BenchReport(result: BenchResult(options: BenchOptions()))
        report.limits = found
        let json = try #require(
            try JSONSerialization.jsonObject(with: Data(report.json.text.utf8)) as? [String: Any])
        let limits = try #require(json["limits"] as? [String: Any])
        #expect(limits["multicastGigabytesPerSecond"] as? Double == 4 && limits["wakeUpMicroseconds"] as? Double == 5)
        let used = try #require(limits["used"] as? [String: Double])
        #expect(used == ["multicastGigabytesPerSecond": 1, "sleepsPerSecond": 20_000])
        #expect((limits["share"] as? [String: Double])?["wakeUpMicroseconds"] == 0.05)
        #expect(limits["binds"] is NSNull)
        #expect(report.json.text.contains("sweep") == false)
    }
}

@Suite struct PathLimitTests {
    @Test(arguments: [true, false]) func aCongestedPathIsNamed(isPaced: Bool) {
        let counters: [String: UInt64] = [
            "paceBytesPerSecond": isPaced ? 1 : 0, "member1WindowBytes": 90_000,
            "member1PacketRoundTripNanoseconds": 100_000,
            "member2WindowBytes": 3_000, "member2PacketRoundTripNanoseconds": 100_000, "member2LossPerMillion": 120_000,
        ]
        let limits = BenchLimits(
            [], paths: PathFigures(replicas: [0, 1, 2]) { $0 == 0 ? counters[$1] : nil }, isOpenLoop: false)
        #expect(limits.verdict.hasPrefix("the path from replica 0 to 2 is the bottleneck: 12.00 %") == isPaced)
        #expect(limits.lines.count { $0.contains("multicast") } == 2)
    }
}
