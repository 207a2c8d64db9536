// What one more shard without commands costs a host that runs `trireme serve`.
import CTrireme
import Trireme
import TriremeBench
import TriremeReports
import TriremeShards
import TriremeTerminal

package struct IdleShards {
    /// Of one host, as the mean of all.
    private struct Use {
        var corePercent: Double
        var mebibytes: Double
    }
    /// Elections, and what follows a start, are over by then.
    private static let settleSeconds: Double = 5

    private let bench: ShardsBench
    private let say: (String) -> Void

    package init(_ bench: ShardsBench, say: @escaping (String) -> Void) { (self.bench, self.say) = (bench, say) }

    package func measure() throws -> [ShardFigure] {
        try figures(shards: bench.idleShards, hosts: 3, "three replicas")
            + figures(shards: 64, hosts: 1, "one replica")
    }

    /// A host with one shard is the base. Each further shard is charged with an equal part of what a host with more shards adds.
    private func figures(shards: Int, hosts: Int, _ name: String) throws -> [ShardFigure] {
        let (one, many) = (try use(shards: 1, hosts: hosts), try use(shards: shards, hosts: hosts))
        func marginal(_ part: (Use) -> Double) -> [Double] {
            zip(many, one).map { (part($0) - part($1)) / Double(shards - 1) }
        }
        let further = "\(name), each further shard of \(shards)"
        return [
            ShardFigure("\(name), a host with one shard: % of a core", one.map(\.corePercent)),
            ShardFigure("\(name), a host with one shard: MiB", one.map(\.mebibytes)),
            ShardFigure("\(further): % of a core", marginal(\.corePercent), .atMost(0.5)),
            ShardFigure("\(further): MiB", marginal(\.mebibytes), .atMost(16)),
        ]
    }

    private func use(shards: Int, hosts: Int) throws -> [Use] {
        var configuration = try ShardsBench.cluster(
            shards: shards, hosts: ShardsBench.loopback(hosts: hosts), durability: .disk)
        // Below the group's ports, and those that the kernel hands out.
        let port = UInt16.random(in: 10_000...19_000)
        for host in configuration.members.indices {
            configuration.members[host].respPort = port + UInt16(host * shards)
        }
        let processes = try HostProcesses(configuration, bench)
        defer { processes.end() }
        for _ in configuration.members { try processes.start(["serve", "--format", "--quiet"]) }
        for shard in 0..<shards {
            let paths = (0..<hosts).map { "\(processes.workspace.replica($0))/\(ShardDisks.name(shard))/counters" }
            try processes.wait(for: "shard \(shard) to decide a slot") {
                paths.allSatisfy { (try? CountersReader(path: $0))?["commitIndex"] ?? 0 > 0 }
            }
        }
        try processes.wait(seconds: Self.settleSeconds)
        func mean(_ value: (ChildProcess) -> UInt64) -> Double {
            processes.children.reduce(0) { $0 + Double(value($1)) } / Double(hosts)
        }
        return try (1...bench.rounds).map { round in
            let (before, since) = (mean(\.cpuNanoseconds), trm_monotonic_nanoseconds())
            try processes.wait(seconds: bench.seconds)
            let use = Use(
                corePercent: 100 * (mean(\.cpuNanoseconds) - before) / Double(trm_monotonic_nanoseconds() - since),
                mebibytes: mean(\.residentBytes) / 1_048_576)
            say(
                "Idle shards: \(shards), hosts: \(hosts), round \(round): \(Format.significant(use.corePercent)) % of a core, "
                    + "\(Format.significant(use.mebibytes)) MiB")
            return use
        }
    }
}
