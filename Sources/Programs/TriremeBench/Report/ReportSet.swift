// The reports of several runs with the same settings. One run says little on a machine whose speed wanders.
import FoundationEssentials
import TriremeConfiguration
import TriremeTerminal
import TriremeTuning

package struct ReportSet {
    typealias Figure = (name: String, read: @Sendable (JSON) -> Double?)
    private static let schema: JSON = "trireme-bench-sets/1"

    /// Never empty.
    let runs: [JSON]

    package init(_ runs: [JSON]) {
        precondition(!runs.isEmpty, "a set without runs")
        self.runs = runs
    }

    /// The sets in a file. The report of one run is a set, too.
    package static func read(_ path: String) throws(CLIError) -> [ReportSet] {
        guard let data = try? Data(contentsOf: URL(filePath: path)) else {
            throw CLIError("\(path) cannot be read: name a file that trireme bench --json has written")
        }
        let file = (try? JSONDecoder().decode(JSON.self, from: data)) ?? .null
        let sets = file["schema"] == schema ? file["sets"].items.map { $0["runs"].items } : [[file]]
        guard !sets.isEmpty, sets.allSatisfy({ !$0.isEmpty && $0.allSatisfy { $0["schema"] == "trireme-bench/1" } })
        else {
            throw CLIError("\(path) is not a report of trireme bench --json")
        }
        return sets.map(ReportSet.init)
    }

    package static func file(_ sets: [ReportSet]) -> JSON {
        .members(["schema": schema, "sets": .array(sets.map(\.json))])
    }

    static let figures: [Figure] = [
        at("throughput.commandsPerSecond", "commands/s"), at("reads.readsPerSecond", "reads/s"),
        at("latencyMicroseconds.p50", "p50, µs"), at("latencyMicroseconds.p90", "p90, µs"),
        at("latencyMicroseconds.p99", "p99, µs"),
        at("latencyMicroseconds.p999", "p99.9, µs"), at("counters.longestGapMilliseconds", "longest gap, ms"),
        ("CPU µs a command", { cpuMicroseconds($0) }), at("machine.standstillMilliseconds", "machine stalled, ms"),
    ]
    private static func at(_ path: String, _ name: String) -> Figure { (name, { $0[at: path].double }) }
    private static func cpuMicroseconds(_ report: JSON) -> Double? {
        let seconds = report["replicas"].items.compactMap { $0["cpuSeconds"].double }
        return seconds.isEmpty ? nil : seconds.reduce(0, +) * 1e6 / commands(report)
    }
    static func commands(_ report: JSON) -> Double {
        max(
            1,
            (report["throughput"]["commandsPerSecond"].double ?? 0) * (report["configuration"]["seconds"].double ?? 0))
    }

    func median(_ read: (JSON) -> Double?) -> Double? {
        let values = runs.compactMap(read)
        return values.isEmpty ? nil : Comparison.median(values)
    }
    func range(_ read: (JSON) -> Double?) -> String {
        let values = runs.compactMap(read)
        return "\(Format.significant(values.min() ?? 0)) to \(Format.significant(values.max() ?? 0))"
    }

    /// Of all commands of all runs. The median of the runs' percentiles would hide a run with a long tail.
    package var merged: LatencyPercentiles {
        runs.reduce(LatencyCounts()) { $0 + LatencyCounts($1["histogram"]) }.percentiles
    }

    package var lines: [String] {
        let rows = Self.figures.compactMap { name, read in
            median(read).map { [name, Format.significant($0), range(read), ""] }
        }
        return Format.named([["\(runs.count) runs", "median", "range", ""]] + rows) + [
            "latency of all runs: " + merged.line
        ]
    }

    private var json: JSON {
        func spread(_ path: String) -> JSON {
            let values = runs.compactMap { $0[at: path].double }
            return .members([
                "median": .number(Comparison.median(values)), "min": .number(values.min() ?? 0),
                "max": .number(values.max() ?? 0),
            ])
        }
        return .members([
            "commandsPerSecond": spread("throughput.commandsPerSecond"),
            "p50Microseconds": spread("latencyMicroseconds.p50"),
            "p99Microseconds": spread("latencyMicroseconds.p99"), "mergedLatencyMicroseconds": merged.json,
            "runs": .array(runs),
        ])
    }
}

extension JSON {
    var items: [JSON] { if case .array(let items) = self { items } else { [] } }
}
