// What a reader of a report needs to repeat the run: the release, the machines, the CPUs and all settings.
import TriremeConfiguration
import TriremeTerminal

extension BenchResult {
    /// The run has loaded a cluster that it has not started, so it knows only what the clients saw.
    var isOfTarget: Bool { options.load?.hasTarget == true }

    var setupLines: [String] {
        var lines = ["trireme \(TriremeVersion.text)" + (hosts.count == 1 ? " on \(hosts[0].facts.sentence)" : "")]
        lines += clientHosts.enumerated().map { "client host \($0): \($1.facts.sentence)" }
        for (id, host) in clientHosts.enumerated() where Double(host.use.standstill.nanoseconds) > seconds * 1e7 {
            lines.append(
                "client host \(id) itself stalled for \(Format.duration(microseconds: Double(host.use.standstill.nanoseconds) / 1e3)), and the latency includes that"
            )
        }
        let isAlike = Set(replicas.map(\.placement)).count == 1
        lines +=
            isAlike ? ["each replica: \(replicas[0].placement)"] : replicas.map { "replica \($0.id): \($0.placement)" }
        if replicas.count > 1, paths.way != options.dissemination.rawValue, paths.way != "none" {
            lines.append("batches went by \(paths.way), although dissemination is \(options.dissemination.rawValue)")
        }
        if let thread = busiestThread, options.load != nil {
            lines.append("the busiest thread was \(thread.name), at \(Format.fixed(thread.share * 100, 0)) %")
        }
        if failedCommands > 0 {
            lines.append(
                "FAILED: \(Format.grouped(failedCommands)) commands got an error or no reply, and are not counted")
        }
        return lines
    }

    var setupMembers: [JSON.Member] {
        [
            .init(name: "release", value: .string(TriremeVersion.text)), .init(name: "settings", value: settings),
            .init(name: "keepsUp", value: .bool(keepsUp)), .init(name: "way", value: .string(paths.way)),
            .init(name: "failedCommands", value: .unsigned(failedCommands)),
            .init(name: "clientHosts", value: .array(clientHosts.map(\.json))),
            .init(name: "histogram", value: latencies.json),
        ]
    }

    /// The run's cluster file, without addresses, paths and what is new in each run.
    private var settings: JSON {
        guard let cluster, case .object(let all) = ClusterFileText.json(cluster) else { return .null }
        let left = ["clusterID", "members", "group", "interface", "keyFile", "usersFile", "tls", "access"]
        let sites = JSON.Member(name: "sites", value: .array(cluster.members.compactMap(\.site).map(JSON.string)))
        return .object(all.filter { !left.contains($0.name) } + [sites])
    }
}
