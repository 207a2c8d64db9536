// `trireme bench diff`: what differs between two sets of reports, the circumstances first, since they may explain the rest.
import Glibc
import TriremeConfiguration
import TriremeReports
import TriremeRuntime
import TriremeTerminal
import TriremeTuning

package struct ReportDifference {
    private let before: ReportSet
    private let after: ReportSet
    /// The runs were interleaved, so each is compared with its neighbour.
    private let isPaired: Bool
    /// Counters that changed by less are left out.
    private static let leastChange = 0.2
    private static let countersShown = 15

    package init(_ before: ReportSet, _ after: ReportSet, isPaired: Bool) {
        (self.before, self.after, self.isPaired) = (before, after, isPaired)
    }

    /// - Parameter after: `nil` where the first file has both sets.
    /// - Throws: ``CLIError`` for a file that is no report of `trireme bench --json`.
    package init(_ before: String, _ after: String?) throws(CLIError) {
        let sets = try ReportSet.read(before) + (after.map(ReportSet.read) ?? [])
        guard sets.count == 2 else {
            throw CLIError(
                "two sets of runs are needed, and \(sets.count == 1 ? "one was" : "\(sets.count) were") given: name two reports, or one that trireme bench --versus has written"
            )
        }
        self.init(sets[0], sets[1], isPaired: after == nil)
    }

    private var names: [String] { isPaired ? ["A", "B"] : ["before", "after"] }
    private var isRepeated: Bool { before.runs.count + after.runs.count > 2 }

    package var lines: [String] {
        var lines = circumstances
        lines = lines.isEmpty ? ["same options, same hosts"] : lines
        lines.append("")
        let ranges = isRepeated ? names.map { "range \($0)" } + (isPaired ? ["B larger in"] : []) : []
        lines += Format.named(
            [[isRepeated ? "median" : ""] + names + [isPaired ? "B / A of a pair" : "ratio"] + ranges + [""]]
                + ReportSet.figures.compactMap(row))
        for (name, set) in zip(names, [before, after]) where isRepeated && set.merged.histogram.totalCount > 0 {
            lines.append("latency of all runs, \(name): \(set.merged.line)")
        }
        let counters = counters
        if !counters.isEmpty {
            lines += ["", "counters for a thousand commands that changed by \(Int(Self.leastChange * 100)) % or more:"]
            lines += Format.named(
                [[""] + names + ["ratio", ""]] + counters.map { Self.cells($0.name, $0.before, $0.after) + [""] })
        }
        for (name, set) in zip(names, [before, after]) {
            if set.runs.contains(where: { $0["agreement"] == .bool(false) }) {
                lines.append("the replicas did not agree in the run \(name): its figures mean nothing")
            }
            if set.runs.contains(where: { $0["keepsUp"] == .bool(false) }) {
                lines.append("the run \(name) was BEHIND its rate, and its latency leaves out the unanswered commands")
            }
            if set.runs[0]["sweep"] != .null { lines.append("of the sweep \(name), only the closed loop is compared") }
            if set.runs.contains(where: { $0["failedCommands"].double ?? 0 > 0 }) {
                lines.append("commands failed in the run \(name)")
            }
        }
        return lines.map(\.printable)
    }

    // MARK: Circumstances

    /// The release, settings, CPUs and hosts.
    private var circumstances: [String] {
        let (before, after) = (before.runs[0], after.runs[0])
        var rows: [[String]] = []
        // A report of an earlier release does not have all settings.
        var parts =
            ["release", "configuration"] + ["settings", "way"].filter { before[$0] != .null && after[$0] != .null }
        for (list, field) in [("hosts", ""), ("clientHosts", ""), ("replicas", ".placement")] {
            let counts = (before[list].items.count, after[list].items.count)
            if counts.0 != counts.1, field.isEmpty { rows.append([list, "\(counts.0)", "\(counts.1)"]) }
            parts += (0..<min(counts.0, counts.1)).map { "\(list).\($0)\(field)" }
        }
        for part in parts {
            let old = Dictionary(before[at: part].leaves.map { ($0.path, $0.value) }) { first, _ in first }
            let new = Dictionary(after[at: part].leaves.map { ($0.path, $0.value) }) { first, _ in first }
            for path in Set(old.keys).union(new.keys).sorted()
            where old[path] ?? .null != new[path] ?? .null && !Self.isLeftOut(path) {
                if part == "settings", rows.contains(where: { $0[0] == "configuration.\(path)" }) { continue }
                let absent = part == "settings" ? "default" : "-"
                rows.append([
                    path.isEmpty ? part : "\(part).\(path)", old[path].map(Self.text) ?? absent,
                    new[path].map(Self.text) ?? absent,
                ])
            }
        }
        guard !rows.isEmpty else { return [] }
        return Format.named([["what differs"] + names + [""]] + rows.map { $0 + [""] })
    }
    /// A host's figures differ with each run, and what a profile wants is no fact of the host.
    private static func isLeftOut(_ path: String) -> Bool {
        ["processorsBusy", "multicastGigabytesPerSecond", ".wanted", ".isMet"].contains { path.hasSuffix($0) }
            || path.hasPrefix("limits.")
    }
    private static func text(_ value: JSON) -> String { if case .string(let text) = value { text } else { value.line } }

    // MARK: Figures

    private static func cells(_ name: String, _ old: Double, _ new: Double, ratio: Double? = nil) -> [String] {
        [name, Format.significant(old), Format.significant(new), old > 0 ? Format.fixed(ratio ?? new / old, 2) : "-"]
    }

    private func row(_ figure: ReportSet.Figure) -> [String]? {
        guard let old = before.median(figure.read), let new = after.median(figure.read) else { return nil }
        guard isRepeated else { return Self.cells(figure.name, old, new) + [""] }
        let ranges = [before.range(figure.read), after.range(figure.read)]
        guard isPaired else { return Self.cells(figure.name, old, new) + ranges + [""] }
        let pairs = Array(zip(before.runs.compactMap(figure.read), after.runs.compactMap(figure.read)))
        let ratio = Comparison.median(pairs.filter { $0.0 > 0 }.map { $1 / $0 })
        return Self.cells(figure.name, old, new, ratio: ratio) + ranges + [
            "\(pairs.count { $1 > $0 }) of \(pairs.count)", "",
        ]
    }

    /// Those that changed most, first.
    private var counters: [(name: String, before: Double, after: Double)] {
        let changed = after.runs[0]["counters"].leaves.compactMap { path, _ -> (String, Double, Double)? in
            func count(_ run: JSON) -> Double? { run["counters"][path].double }
            func rate(_ run: JSON) -> Double? { count(run).map { $0 * 1_000 / ReportSet.commands(run) } }
            guard CounterRow.kind(of: path) == .count, let old = before.median(rate), let new = after.median(rate)
            else { return nil }
            // Few events come and go by chance.
            guard max(before.median(count) ?? 0, after.median(count) ?? 0) >= 100,
                abs(new - old) >= Self.leastChange * old
            else { return nil }
            return (path, old, new)
        }
        func size(_ figure: (String, Double, Double)) -> Double { abs(log(max(figure.2, 1e-9) / max(figure.1, 1e-9))) }
        return changed.sorted { size($0) > size($1) }.prefix(Self.countersShown).map { ($0, $1, $2) }
    }
}
