// What each host of a run is, and what it could do, side by side.
import TriremeTerminal

struct HostTable {
    private let hosts: [BenchResult.Host]
    init(_ hosts: [BenchResult.Host]) { self.hosts = hosts }

    private var rows: [[String]] {
        var rows = [["host", "name"] + names]
        for (id, host) in hosts.enumerated() { rows.append(["\(id)", host.facts.name] + values(host)) }
        return rows
    }
    private var names: [String] {
        var names = ["CPUs busy", "stalled"]
        if hosts[0].limits != nil { names += ["memory copy", "durable writes"] }
        if hosts[0].multicastBytesPerSecond != nil { names.append("multicast") }
        return names
    }
    private func values(_ host: BenchResult.Host) -> [String] {
        var values = [
            Format.fixed(host.use.processors.busy, 2) + " of \(host.use.processors.count)",
            Format.duration(microseconds: Double(host.use.standstill.nanoseconds) / 1e3),
        ]
        if let limits = host.limits {
            values.append(Format.significant(limits.copyBytesPerSecond / 1e9) + " GB/s")
            values.append(limits.durableBytesPerSecond.map { Format.significant($0 / 1e6) + " MB/s" } ?? "-")
        }
        if let rate = host.multicastBytesPerSecond { values.append(Format.significant(rate / 1e9) + " GB/s") }
        return values
    }

    var lines: [String] { Format.table(rows) }
    var html: String {
        let facts = hosts.enumerated().map { id, host in
            "<p class=\"dim\">\(HTML.escaped("host \(id): \(host.facts.sentence)" + (host.facts.advice.map { "; \($0)" } ?? "")))</p>\n"
        }
        return HTML.table(rows) + facts.joined()
    }
}
