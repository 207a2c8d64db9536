// What INFO tells, in the fields that redis-cli and monitoring tools look for.
import Glibc

extension RespLoop {
    /// As INFO and HELLO name it.
    var mode: String { hasShards ? "cluster" : "standalone" }

    /// The text of INFO. A section is shown when it is asked for by name or with `all`, `everything` or `default`.
    func information(sections: [String]) -> String {
        countCommands()
        let wanted = Set(sections.map { $0.lowercased() })
        let isEverything = wanted.isEmpty || !wanted.isDisjoint(with: ["all", "everything", "default"])
        return allSections.filter { isEverything || wanted.contains($0.0.lowercased()) }
            .map { title, lines in "# \(title)\r\n" + lines.map { "\($0.0):\($0.1)\r\n" }.joined() }
            .joined(separator: "\r\n")
    }

    private var allSections: [(String, [(String, String)])] {
        let figures = configuration.figures
        let (keys, expiring) = (figures.reduce(0) { $0 + $1.keys }, figures.reduce(0) { $0 + $1.expiring })
        let used = figures.reduce(0) { $0 + $1.usedBytes }
        let seconds = shared.uptimeSeconds
        let resident = Self.residentBytes
        return [
            (
                "Server",
                [
                    ("redis_version", RespServer.redisVersion), ("server_name", "trireme"),
                    ("redis_mode", mode), ("arch_bits", "64"),
                    ("process_id", "\(getpid())"), ("tcp_port", "\(shared.port.load(ordering: .relaxed))"),
                    ("uptime_in_seconds", "\(seconds)"), ("uptime_in_days", "\(seconds / 86_400)"),
                ]
            ),
            (
                "Clients",
                [
                    ("connected_clients", "\(shared.connections.load(ordering: .relaxed))"),
                    ("maxclients", "\(shared.connectionsMaximum.load(ordering: .relaxed))"),
                    ("blocked_clients", "\(openConnections.count { $0.waiting.isUnderWay })"),
                ]
            ),
            (
                "Memory",
                [
                    ("used_memory", "\(used)"), ("used_memory_human", Self.short(used)),
                    ("used_memory_rss", "\(resident)"), ("used_memory_rss_human", Self.short(resident)),
                    ("maxmemory", "\(configuration.storeBytesMaximum)"),
                    ("maxmemory_human", Self.short(configuration.storeBytesMaximum)),
                    ("maxmemory_policy", "noeviction"),
                ]
            ),
            ("Persistence", [("loading", "0")]),
            (
                "Stats",
                [
                    ("total_connections_received", "\(shared.accepted.load(ordering: .relaxed))"),
                    ("total_commands_processed", "\(shared.commands.load(ordering: .relaxed))"),
                ]
            ),
            ("Replication", [("role", "master"), ("connected_slaves", "0")]),
            ("Cluster", [("cluster_enabled", hasShards ? "1" : "0")]),
            ("Keyspace", keys == 0 ? [] : [("db0", "keys=\(keys),expires=\(expiring),avg_ttl=0")]),
            ("Trireme", configuration.information()),
        ]
    }

    /// As the system counts the process's memory.
    private static var residentBytes: Int {
        guard let file = fopen("/proc/self/statm", "r") else { return 0 }
        defer { fclose(file) }
        var line = [CChar](repeating: 0, count: 128)
        guard fgets(&line, 128, file) != nil else { return 0 }
        let words = String(decoding: line.prefix { $0 != 0 }.map { UInt8(bitPattern: $0) }, as: UTF8.self).split(
            separator: " ")
        return words.count > 1 ? (Int(words[1]) ?? 0) * Int(getpagesize()) : 0
    }

    /// With two decimals and a letter for the unit.
    private static func short(_ bytes: Int) -> String {
        guard bytes >= 1_024 else { return "\(bytes)B" }
        var (value, unit) = (Double(bytes) / 1_024, 0)
        while value >= 1_024, unit < 3 {
            value /= 1_024
            unit += 1
        }
        let hundredths = Int((value * 100).rounded())
        return "\(hundredths / 100).\(hundredths % 100 < 10 ? "0" : "")\(hundredths % 100)"
            + ["K", "M", "G", "T"][unit]
    }
}
