// Counters as collectors want them, and as swift-metrics gets them.
import CoreMetrics
import Foundation
import Synchronization
import Testing
import Trireme
import TriremeMetrics
import TriremeReports
import TriremeRuntime

@Suite struct MetricTests {
    private func lines(_ entries: [(String, UInt64)]) -> [String] {
        MetricFamily.text(MetricFamily.families(entries.map { (name: $0.0, value: $0.1) })).split(separator: "\n")
            .filter { !$0.hasPrefix("# HELP") }.map(String.init)
    }

    @Test func namesAndUnitsAreThoseOfPrometheus() {
        #expect(
            lines([
                ("executedCommands", 7), ("residentBytes", 4_096), ("cpuNanoseconds", 1_500_000_000),
                ("isSequencer", 1),
            ])
                == [
                    "# TYPE trireme_executed_commands_total counter", "trireme_executed_commands_total 7",
                    "# TYPE trireme_resident_bytes gauge", "trireme_resident_bytes 4096",
                    "# TYPE trireme_cpu_seconds_total counter", "trireme_cpu_seconds_total 1.5",
                    "# TYPE trireme_is_sequencer gauge", "trireme_is_sequencer 1",
                ])
    }

    @Test func whatHasSeveralOfAKindHasLabels() {
        #expect(
            lines([
                ("droppedMagic", 1), ("droppedHeaderChecksum", 2), ("droppedDatagrams", 3), ("member0SlotsBehind", 4),
                ("member11SlotsBehind", 5), ("member2SilentNanoseconds", .max), ("sealRuns", 6),
            ]) == [
                "# TYPE trireme_refused_datagrams_total counter", "trireme_refused_datagrams_total{reason=\"magic\"} 1",
                "trireme_refused_datagrams_total{reason=\"headerChecksum\"} 2",
                "# TYPE trireme_member_slots_behind gauge",
                "trireme_member_slots_behind{member=\"0\"} 4", "trireme_member_slots_behind{member=\"11\"} 5",
                "# TYPE trireme_member_silent_seconds gauge",
                "trireme_member_silent_seconds{member=\"2\"} +Inf",
                "# TYPE trireme_stage_runs_total counter", "trireme_stage_runs_total{stage=\"seal\"} 6",
            ])
    }

    @Test func aClocksOffsetHasASignAndIsLeftOutWhereItIsNotKnown() {
        #expect(
            lines([
                ("member0ClockOffsetNanoseconds", UInt64(bitPattern: -1_500_000_000)),
                ("member1ClockOffsetNanoseconds", UInt64(bitPattern: .min)),
            ]) == [
                "# TYPE trireme_member_clock_offset_seconds gauge",
                "trireme_member_clock_offset_seconds{member=\"0\"} -1.5",
            ])
    }

    @Test func theCountersOfFifteenMembersFitThePage() {
        let entries = CounterRow.all.count + ReplicaReport.names(members: 15).count
        #expect(CountersLayout.headerBytes + entries * CountersLayout.entryBytes <= CountersLayout.fileBytes)
    }

    /// A name that two families shared would be refused by the collector.
    @Test func everyCounterHasAPlace() {
        let entries = (CounterRow.all.map(\.name) + ReplicaReport.names(members: 3)).map {
            (name: $0, value: UInt64(1))
        }
        let families = MetricFamily.families(entries)
        #expect(Set(families.map(\.name)).count == families.count)
        for family in families {
            #expect(family.help != "From a newer release than this one.", "\(family.name)")
            #expect(family.kind == (family.name.hasSuffix("_total") ? .counter : .gauge), "\(family.name)")
        }
    }

    @Test func labelsAndHelpAreEscaped() {
        let family = MetricFamily(
            name: "x", help: "a \\ b\nc", kind: .gauge, samples: [.init(labels: [.init("l", "\"\\\n")], value: 0.5)])
        #expect(MetricFamily.text([family]) == "# HELP x a \\\\ b\\nc\n# TYPE x gauge\nx{l=\"\\\"\\\\\\n\"} 0.5\n")
    }

    @Test func timesAreCountedInBuckets() throws {
        let times = TimeBuckets()
        #expect(times.counts.nanoseconds(at: 0.5) == nil)
        times.count(nanoseconds: 80_000, times: 90)
        times.count(nanoseconds: 3_000_000, times: 10)
        let counts = times.counts
        #expect(counts.count == 100 && counts.sumNanoseconds == 37_200_000)
        #expect((50_000...100_000).contains(try #require(counts.nanoseconds(at: 0.5))))
        #expect((2_500_000...5_000_000).contains(try #require(counts.nanoseconds(at: 0.99))))
        times.count(nanoseconds: .max / 2)
        #expect((times.counts - counts).count == 1)
        let text = MetricFamily.text([.histogram("t", "help", counts)])
        #expect(text.contains("t_bucket{le=\"0.0001\"} 90\n") && text.contains("t_bucket{le=\"+Inf\"} 100\n"))
        #expect(text.contains("t_sum 0.0372\nt_count 100\n"))
    }

    /// What a backend was told, by label and dimensions.
    private final class Backend: MetricsFactory {
        let values = Mutex<[String: Double]>([:])
        private final class Handler: FloatingPointCounterHandler, RecorderHandler, CounterHandler, TimerHandler {
            let add: @Sendable (Double, Bool) -> Void
            init(_ add: @escaping @Sendable (Double, Bool) -> Void) { self.add = add }
            func increment(by amount: Double) { add(amount, true) }
            func increment(by amount: Int64) { add(Double(amount), true) }
            func reset() {}
            func record(_ value: Int64) { add(Double(value), false) }
            func record(_ value: Double) { add(value, false) }
            func recordNanoseconds(_ duration: Int64) {}
        }
        private func handler(_ label: String, _ dimensions: [(String, String)]) -> Handler {
            let name = label + dimensions.map { " \($0.0)=\($0.1)" }.joined()
            return Handler { value, isSum in
                self.values.withLock { $0[name] = (isSum ? $0[name] ?? 0 : 0) + value }
            }
        }
        func makeCounter(label: String, dimensions: [(String, String)]) -> any CounterHandler {
            handler(label, dimensions)
        }
        func makeFloatingPointCounter(
            label: String, dimensions: [(String, String)]
        ) -> any FloatingPointCounterHandler { handler(label, dimensions) }
        func makeRecorder(label: String, dimensions: [(String, String)], aggregate: Bool) -> any RecorderHandler {
            handler(label, dimensions)
        }
        func makeTimer(label: String, dimensions: [(String, String)]) -> any TimerHandler { handler(label, dimensions) }
        func destroyCounter(_ handler: any CounterHandler) {}
        func destroyFloatingPointCounter(_ handler: any FloatingPointCounterHandler) {}
        func destroyRecorder(_ handler: any RecorderHandler) {}
        func destroyTimer(_ handler: any TimerHandler) {}
    }

    @Test func aServicesOwnBackendGetsThem() async throws {
        let cluster = TestCluster(members: 1)
        try await cluster.start(0, format: true)
        let replica = try #require(cluster.replicas[0])
        let backend = Backend()
        let reporting = Task {
            await replica.reportMetrics(every: .milliseconds(20), dimensions: [("replica", "0")], to: backend)
        }
        for _ in 0..<10 { _ = try await replica.submit([UInt8](repeating: 0, count: 16)) }
        func told(_ name: String) -> Double { backend.values.withLock { $0[name] ?? 0 } }
        // Counters and times are read one after the other, so one report may have the last command in one of them alone.
        let names = ["trireme_own_commands_total replica=0", "trireme_command_seconds_count replica=0"]
        for _ in 0..<1_000 where names.contains(where: { told($0) < 10 }) {
            try await Task.sleep(for: .milliseconds(10))
        }
        #expect(told("trireme_own_commands_total replica=0") == 10)
        #expect(told("trireme_command_seconds_count replica=0") == 10)
        #expect(told("trireme_is_sequencer replica=0") == 1)
        reporting.cancel()
        await reporting.value
    }
}
