// `trireme bench diff`: what differs between two reports, the circumstances first, since they may explain the rest.
import FoundationEssentials
import Glibc
import TriremeConfiguration
import TriremeReports
import TriremeRuntime
import TriremeTerminal

package struct ReportDifference {
    private let before: JSON
    private let after: JSON

    /// Counters that changed by less are left out.
    private static let leastChange = 0.2
    private static let countersShown = 15

    /// - Throws: ``CLIError`` for a file that is no report of `trireme bench --json`.
    package init(_ before: String, _ after: String) throws(CLIError) {
        self.before = try Self.read(before)
        self.after = try Self.read(after)
    }

    private static func read(_ path: String) throws(CLIError) -> JSON {
        let data: Data
        do {
            data = try Data(contentsOf: URL(filePath: path))
        } catch {
            throw CLIError("\(path) cannot be read: name a file that trireme bench --json has written")
        }
        guard let report = try? JSONDecoder().decode(JSON.self, from: data),
            report["schema"] == .string("trireme-bench/1")
        else { throw CLIError("\(path) is not a report of trireme bench --json") }
        return report
    }

    package var lines: [String] {
        var lines = circumstances
        lines = lines.isEmpty ? ["same options, same hosts"] : lines
        lines.append("")
        lines += Format.named([["", "before", "after", "ratio", ""]] + figures.map(row))
        let counters = counters
        if !counters.isEmpty {
            lines += ["", "counters for a thousand commands that changed by \(Int(Self.leastChange * 100)) % or more:"]
            lines += Format.named([["", "before", "after", "ratio", ""]] + counters.map(row))
        }
        for (name, report) in [("before", before), ("after", after)] where report["agreement"] != .bool(true) {
            lines.append("the replicas did not agree in the run \(name): its figures mean nothing")
        }
        return lines
    }

    // MARK: Circumstances

    /// Settings and hosts.
    private var circumstances: [String] {
        var rows: [[String]] = []
        let hosts = [before, after].map { Self.count($0["hosts"]) }
        if hosts[0] != hosts[1] { rows.append(["hosts", "\(hosts[0])", "\(hosts[1])"]) }
        let common = min(hosts[0], hosts[1])
        for part in ["configuration"] + (0..<common).map({ "hosts.\($0)" }) {
            let old = Dictionary(before[at: part].leaves.map { ($0.path, $0.value) }) { first, _ in first }
            let new = Dictionary(after[at: part].leaves.map { ($0.path, $0.value) }) { first, _ in first }
            for path in Set(old.keys).union(new.keys).sorted() where old[path] != new[path] && !Self.isLeftOut(path) {
                rows.append(["\(part).\(path)", Self.text(old[path]), Self.text(new[path])])
            }
        }
        guard !rows.isEmpty else { return [] }
        return Format.named([["what differs", "before", "after", ""]] + rows.map { $0 + [""] })
    }
    /// A host's figures differ with each run, and what a profile wants is no fact of the host.
    private static func isLeftOut(_ path: String) -> Bool {
        ["processorsBusy", "multicastGigabytesPerSecond", ".wanted", ".isMet"].contains { path.hasSuffix($0) }
            || path.hasPrefix("limits.")
    }
    private static func count(_ value: JSON) -> Int {
        if case .array(let items) = value { items.count } else { 0 }
    }
    private static func text(_ value: JSON?) -> String {
        switch value {
        case nil: "-"
        case .string(let text): text
        case .some(let value): value.line
        }
    }

    // MARK: Figures

    private typealias Figure = (name: String, before: Double, after: Double)

    private func row(_ figure: Figure) -> [String] {
        let ratio = figure.before > 0 ? Format.fixed(figure.after / figure.before, 2) : "-"
        return [figure.name, Format.significant(figure.before), Format.significant(figure.after), ratio, ""]
    }

    private var figures: [Figure] {
        func value(_ name: String, _ read: (JSON) -> Double?) -> Figure? {
            guard let old = read(before), let new = read(after) else { return nil }
            return (name, old, new)
        }
        return [
            value("commands/s") { $0["throughput"]["commandsPerSecond"].double },
            value("p50, µs") { $0["latencyMicroseconds"]["p50"].double },
            value("p90, µs") { $0["latencyMicroseconds"]["p90"].double },
            value("p99, µs") { $0["latencyMicroseconds"]["p99"].double },
            value("p99.9, µs") { $0["latencyMicroseconds"]["p999"].double },
            value("longest gap, ms") { $0["counters"]["longestGapMilliseconds"].double },
            value("CPU µs a command") { report in
                guard case .array(let replicas) = report["replicas"] else { return nil }
                let seconds = replicas.reduce(0) { $0 + ($1["cpuSeconds"].double ?? 0) }
                return seconds * 1e6 / max(1, Self.commands(report))
            },
            value("machine stalled, ms") { $0["machine"]["standstillMilliseconds"].double },
        ].compactMap { $0 }
    }

    private static func commands(_ report: JSON) -> Double {
        (report["throughput"]["commandsPerSecond"].double ?? 0) * (report["configuration"]["seconds"].double ?? 0)
    }

    /// Those that changed most, first.
    private var counters: [Figure] {
        let per = [before, after].map { 1_000 / max(1, Self.commands($0)) }
        let changed = after["counters"].leaves.compactMap { path, value -> Figure? in
            guard CounterRow.kind(of: path) == .count, let new = value.double,
                let old = before["counters"][path].double
            else { return nil }
            // Few events come and go by chance.
            guard max(old, new) >= 100, abs(new * per[1] - old * per[0]) >= Self.leastChange * old * per[0] else {
                return nil
            }
            return (path, old * per[0], new * per[1])
        }
        func size(_ figure: Figure) -> Double { abs(log(max(figure.after, 1e-9) / max(figure.before, 1e-9))) }
        return Array(changed.sorted { size($0) > size($1) }.prefix(Self.countersShown))
    }
}
