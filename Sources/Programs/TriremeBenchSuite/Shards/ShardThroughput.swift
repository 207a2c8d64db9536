// How many commands some shards order together, in memory and under full load.
import CTrireme
import Trireme
import TriremeBench
import TriremeReports
import TriremeTerminal

package struct ShardThroughput {
    private let bench: ShardsBench
    private let say: (String) -> Void

    package init(_ bench: ShardsBench, say: @escaping (String) -> Void) { (self.bench, self.say) = (bench, say) }

    /// Shard s of three hosts has the interface eth<s> of each.
    package func onLinks(_ namespaces: NetworkNamespaces) throws -> ShardCurve {
        let addresses = try (0..<ShardsBench.links).map { try namespaces.addresses(of: "eth\($0)", replicas: 3) }
        let rate = bench.linkRate.map { " of \(Format.significant($0.bitsPerSecond / 1e6)) Mbit/s" } ?? ""
        var curve = ShardCurve(title: "Three replicas, separate links\(rate)", goal: 3.6)
        curve.limitOfOne = bench.linkRate.map {
            NetworkFigures.limit($0, origins: 3, replicas: 3) / Double(8 * LoadedHost.commandBytes)
        }
        try measure(&curve, upTo: ShardsBench.links, in: namespaces) { count in
            var configuration = try ShardsBench.cluster(shards: count, hosts: addresses[0], durability: .memory)
            configuration.interface = "eth0"
            for number in 1..<count {
                var shard = configuration.shards[number]
                shard.interface = "eth\(number)"
                for place in shard.members.indices {
                    shard.members[place].address = addresses[number][shard.members[place].host]
                }
                configuration.shards[number] = shard
            }
            return configuration
        }
        return curve
    }

    package func onCores() throws -> ShardCurve {
        var curve = ShardCurve(title: "One replica, one process, \(trm_cpu_count()) CPUs", goal: 1.7)
        try measure(&curve, upTo: 2, in: nil) {
            try ShardsBench.cluster(shards: $0, hosts: ShardsBench.loopback(hosts: 1), durability: .memory)
        }
        return curve
    }

    /// The order alternates, so that a drift of the machine favours no count.
    private func measure(
        _ curve: inout ShardCurve, upTo most: Int, in namespaces: NetworkNamespaces?,
        cluster: (_ shards: Int) throws -> Configuration
    ) throws {
        for round in 1...bench.rounds {
            var rates = [Double](repeating: 0, count: most)
            for count in round.isMultiple(of: 2) ? Array((1...most).reversed()) : Array(1...most) {
                rates[count - 1] = try commandsPerSecond(cluster(count), in: namespaces)
            }
            curve.rounds.append(rates)
            say("\(curve.title), round \(round): \(rates.map(Format.significant).joined(separator: "; ")) commands/s")
        }
    }

    private func commandsPerSecond(_ cluster: Configuration, in namespaces: NetworkNamespaces?) throws -> Double {
        var configuration = cluster
        // The load waits, however long that takes.
        configuration.refuseAfterMilliseconds = 0
        let processes = try HostProcesses(configuration, bench)
        defer { processes.end() }
        let hosts = configuration.members.map { LoadedHost(host: $0.id, pages: processes.workspace.pages) }
        let pages = try hosts.flatMap { host in
            try configuration.shards.map { try BenchPage(path: host.page(of: $0.id)) }
        }
        for host in hosts.indices {
            let namespace = namespaces.map { ["--network-namespace", $0.path(host)] } ?? []
            try processes.start(["bench-shard-host", "--pages", processes.workspace.pages] + namespace)
        }
        try processes.wait(for: "the hosts to start") { pages.allSatisfy(\.isReady) }
        for page in pages { page.phase = .measure }
        try processes.wait(for: "the first replies") { pages.allSatisfy { $0.answered > 0 } }
        try processes.wait(seconds: 1)
        var answered: Double { pages.reduce(0) { $0 + Double($1.answered) } }
        let (before, since) = (answered, trm_monotonic_nanoseconds())
        try processes.wait(seconds: bench.seconds)
        let rate = (answered - before) * 1e9 / Double(trm_monotonic_nanoseconds() - since)
        for page in pages { page.phase = .drain }
        try processes.wait(for: "the last replies") { pages.allSatisfy(\.isDrained) }
        for shard in configuration.shards {
            let counters = try hosts.map { try CountersReader(path: $0.counters(of: shard.id)) }
            try processes.wait(for: "the replicas of shard \(shard.id) to have one state") {
                Set(counters.map { SettledState($0.entries.map { ($0.name, $0.value) }) }).count == 1
            }
        }
        guard rate > 0 else { throw CLIError("no command was executed in \(bench.seconds) s: measure for longer") }
        return rate
    }
}
