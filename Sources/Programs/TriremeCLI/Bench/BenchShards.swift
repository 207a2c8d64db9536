// `trireme bench-shards`: what shards gain and what they cost.
import ArgumentParser
import CTrireme
import Glibc
import Trireme
import TriremeBench
import TriremeBenchSuite
import TriremeCLISupport
import TriremeTerminal

struct BenchShards: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "bench-shards",
        abstract: "Measure what shards gain, and what they cost.",
        discussion: """
            links: one to four shards of three replicas, each shard on its own links. `make bench-shards` makes the links, and needs root.
            cores: one and two shards of one replica each, in one process.
            idle: the CPU time and memory that a shard without commands adds to `trireme serve`.
            lag: how long after the reply a subscriber of two shards gets a command's event.
            transactions: a transaction over two shards beside a command, and how long a dead coordinator's locks stay.
            """)

    @Option(help: ArgumentHelp("The parts to run, with commas between them.", valueName: "list"))
    var parts: String = "cores,idle,lag,transactions"
    @Option(help: ArgumentHelp("How often to measure each figure.", valueName: "n"))
    var rounds: Int = 5
    @Option(help: ArgumentHelp("How long to measure in each round.", valueName: "seconds"))
    var seconds: Double = 3
    @Option(help: ArgumentHelp("Shards of three replicas in the part idle, 2 to 64.", valueName: "n"))
    var idleShards: Int = 22
    @Option(help: ArgumentHelp("Where the replicas' files go (default: a temporary directory).", valueName: "dir"))
    var data: String?
    @Option(
        help: ArgumentHelp(
            "For links: the hosts' namespaces are PREFIX0 to PREFIX2, with eth0 to eth3.", valueName: "prefix"))
    var networkNamespaces: String?
    @Option(help: ArgumentHelp("For links: the rate of each link, such as 100mbit.", valueName: "rate"))
    var linkRate: String?
    @OptionGroup var output: ResultFiles

    private func chosenParts() throws -> [ShardsBench.Part] {
        try parts.split(separator: ",", omittingEmptySubsequences: false).map { word in
            if let part = ShardsBench.Part(rawValue: String(word)) { return part }
            throw ValidationError(
                "--parts has \"\(word)\"; the parts are links, cores, idle, lag and transactions, with commas between them"
            )
        }
    }

    func validate() throws {
        guard try networkNamespaces != nil || !chosenParts().contains(.links) else {
            throw ValidationError("the part links needs --network-namespaces: run make bench-shards, which makes them")
        }
        guard (1...1_000).contains(rounds), seconds > 0, seconds <= 3_600 else {
            throw ValidationError("--rounds must be 1 to 1000, and --seconds above 0 and at most 3600")
        }
        guard (2...64).contains(idleShards) else {
            throw ValidationError("--idle-shards is \(idleShards); 2 to 64 are possible")
        }
        if let linkRate, LinkRate(linkRate) == nil {
            throw ValidationError("--link-rate is \"\(linkRate)\"; a rate such as 100mbit is needed")
        }
    }

    func run() throws {
        var bench = ShardsBench(signals: SignalWatch())
        (bench.rounds, bench.seconds, bench.idleShards, bench.data) = (rounds, seconds, idleShards, data)
        bench.linkRate = linkRate.flatMap(LinkRate.init)
        var result = ShardsResult()
        do {
            for part in try ShardsBench.Part.allCases.filter(chosenParts().contains) {
                try measure(part, bench, into: &result)
            }
            for line in result.lines { Terminal.say(line) }
            try output.write(json: result.json, html: result.html)
        } catch {
            throw fail("bench-shards", error, code: 2)
        }
    }

    private func measure(_ part: ShardsBench.Part, _ bench: ShardsBench, into result: inout ShardsResult) throws {
        let say: @Sendable (String) -> Void = { Terminal.complain($0) }
        switch part {
        case .links:
            let namespaces = NetworkNamespaces(prefix: networkNamespaces ?? "")
            result.add(try ShardThroughput(bench, say: say).onLinks(namespaces), as: part)
        case .cores: result.add(try ShardThroughput(bench, say: say).onCores(), as: part)
        case .idle:
            result.add(try IdleShards(bench, say: say).measure(), title: "Idle durable shards", as: part)
        case .lag:
            let figures = try blocking { try await MergeLag(bench, say: say).measure() }
            result.add(figures, title: "A subscriber of two durable shards", as: part)
        case .transactions:
            let figures = try blocking { try await TransactionCost(bench, say: say).measure() }
            result.add(figures, title: "Transactions over two durable shards", as: part)
        }
    }
}

/// What `trireme bench-shards` starts; nobody types it.
struct BenchShardHost: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "bench-shard-host", shouldDisplay: false)

    @Option var config: String
    @Option var replica: Int
    @Option var data: String
    @Option var pages: String
    @Option var parent: Int32
    @Option var networkNamespace: String?

    func run() throws {
        guard trm_end_with_parent(parent, SIGKILL) == 0 else { throw ExitCode(1) }
        do {
            try LoadedHost(host: replica, pages: pages).run(
                ClusterFile.load(config), dataDirectory: data, networkNamespace: networkNamespace)
        } catch {
            throw fail("bench-shards: host \(replica)", error)
        }
    }
}
