// The measurement of one load, and what becomes of it.
import CTrireme
import Glibc
import Trireme
import TriremeCLISupport
import TriremeRuntime
import TriremeTerminal

/// What all replicas had done up to a moment.
private struct Sample {
    var nanoseconds = trm_monotonic_nanoseconds()
    var answered: [UInt64]
    var failed: UInt64
    /// Of each replica's own commands.
    var latencies: [LatencyCounts]
    var reads: [UInt64]
    var readLatencies: [LatencyCounts]

    init(_ pages: [BenchPage]) {
        answered = pages.map(\.answered)
        failed = pages.reduce(0) { $0 + $1.failed }
        latencies = pages.map(\.latencyCounts)
        reads = pages.map(\.readsAnswered)
        readLatencies = pages.map(\.readLatencyCounts)
    }
    func reads(since earlier: Sample) -> UInt64 { zip(reads, earlier.reads).reduce(0) { $0 &+ ($1.0 &- $1.1) } }
    func readLatencies(since earlier: Sample) -> [LatencyCounts] {
        zip(readLatencies, earlier.readLatencies).map { $0 - $1 }
    }
    func operations(of replica: Int) -> UInt64 { answered[replica] &+ reads[replica] }
    func commands(since earlier: Sample) -> UInt64 {
        zip(answered, earlier.answered).reduce(0) { $0 &+ ($1.0 &- $1.1) }
    }
    func latencies(since earlier: Sample) -> [LatencyCounts] {
        zip(latencies, earlier.latencies).map { $0 - $1 }
    }
    func seconds(since earlier: Sample) -> Double { Double(nanoseconds - earlier.nanoseconds) / 1e9 }
}

extension BenchRun {
    /// Loads, measures, drains and compares. The cluster can be measured again afterwards.
    ///
    /// - Parameter commandsPerSecond: of the whole cluster, at even intended times; `nil`: as many as possible.
    func measure(commandsPerSecond: Double?) throws -> BenchResult {
        var chosen = options
        chosen.commandsPerSecond = commandsPerSecond
        var result = BenchResult(options: chosen)
        result.payload.measure(options.payload.source(service, lane: 0, lanes: 1, commandBytes: options.commandBytes))
        let idle = try options.linkRate.map { _ in try datagrams() }
        let failedBefore = Sample(sources).failed
        let start = try warmUp(commandsPerSecond)
        for page in pages + clients.pages { page.phase = .measure }
        let meter =
            hosts == nil && cluster != nil
            ? MachineMeter(processes: children.compactMap { ($0 as? ChildProcess)?.processID }) : nil
        _ = try ask((hosts?.replicas ?? []) + clients.hosts, to: "measure", seconds: 10) { _ in .beginMeasuring }
        let first = Sample(sources)
        let cpu = children.map(\.cpuNanoseconds)
        let allocated = pages.map(\.allocations)
        let before = CountersSum(self)
        result.series = try live(from: first)
        // Everything of one moment, before anybody is asked for more.
        let last = Sample(sources)
        let after = CountersSum(self)
        result.counters = after.counted(since: before, by: alive)
        let cpuAfter = children.map(\.cpuNanoseconds)
        let allocatedAfter = pages.map(\.allocations)
        result.paths = PathFigures(replicas: alive) { counters[$0][$1] }
        result.hosts = try meter.map { [.init(facts: facts, use: $0.end())] } ?? results(of: hosts?.replicas ?? [])
        result.clientHosts = try zip(clientFacts, results(of: clients.hosts)).map { .init(facts: $0, use: $1.use) }
        result.seconds = last.seconds(since: first)
        result.cluster = cluster
        result.busiestThread = busiestThread(result) { after.counted(since: before, by: [$0]) }
        result.commands = last.commands(since: first)
        let latencies = last.latencies(since: first)
        result.latencies = withoutSlowed(latencies)
        result.percentiles = result.latencies.percentiles
        result.reads = last.reads(since: first)
        result.readPercentiles = withoutSlowed(last.readLatencies(since: first)).percentiles
        result.slowReplica = options.load == nil ? slowed : nil
        result.longestGapMilliseconds = longestGap(end: last.nanoseconds)
        if let commandsPerSecond {
            let origins = options.load == nil ? healthy.filter { $0 < lanes } : Array(sources.indices)
            func backlog(_ sample: Sample) -> Double {
                let due =
                    commandsPerSecond / Double(senders) * Double(sample.nanoseconds - min(sample.nanoseconds, start))
                    / 1e9
                return max(
                    0,
                    origins.reduce(0) { $0 + due - Double(sample.operations(of: $1) &- answeredBefore[$1]) }
                        - Double(sample.failed - failedBefore))
            }
            result.commandsBehind = UInt64(backlog(last))
            result.commandsBehindAtFirst = UInt64(backlog(first))
        }
        for replica in 0..<options.replicas {
            var about = BenchResult.Replica()
            about.id = replica
            about.wasKilled = killed.contains(replica)
            about.placement = String(counters[replica].notes.first?.trimmingPrefix("placement: ") ?? "")
            if options.load == nil { about.percentiles = latencies[replica].percentiles }
            let own =
                options.load == nil
                ? last.answered[replica] &- first.answered[replica]
                : after.counted(since: before, by: [replica])["ownCommands"]
            about.commandsPerSecond = Double(own) / max(result.seconds, 1e-9)
            if !about.wasKilled {
                about.cpuSeconds = Double(cpuAfter[replica] &- cpu[replica]) / 1e9
                if allocated[replica] != .max {
                    about.allocations = allocatedAfter[replica] &- allocated[replica]
                }
            }
            about.residentBytes = children[replica].residentBytes
            about.configuredBytes = (counters[replica]["configuredBytes"] ?? 0) + UInt64(service.stateBytes)
            about.isSequencer = counters[replica]["isSequencer"] == 1 && !about.wasKilled
            result.replicas.append(about)
        }
        try settle(&result)
        // A command that was in flight at the end may fail only now.
        result.failedCommands = Sample(sources).failed - first.failed
        if let replica = pages.firstIndex(where: \.hasWrongAnswer) {
            throw CLIError("replica \(replica) gave a read a wrong answer, so the figures mean nothing")
        }
        try verifySessions()
        if let link = options.linkRate, let idle {
            let settled = try datagrams()
            let received = settled.received &- idle.received
            // What was sent to a killed replica is not lost, so only the known losses count then.
            let expected = killed.isEmpty ? settled.expected &- idle.expected : received &+ result.knownLosses
            result.network = NetworkFigures(
                link: link, origins: options.oneLane ? 1 : options.replicas, replicas: options.replicas,
                orderedBitsPerSecond: result.commandsPerSecond * options.meanCommandBytes * 8,
                datagramsExpected: expected, datagramsReceived: received)
            // The links carry the batches as they are compressed.
            let ratio = result.compression.ratio
            result.network?.limitBitsPerSecond *= ratio
        }
        return result
    }

    /// After the load, the clients have retried the last command of each session. The cluster must have recognised all of them.
    private func verifySessions() throws {
        let used = alive.reduce(0) { $0 + min(UInt64(sessions(of: $1) ?? 0), pages[$1].answered) }
        let found = alive.map { counters[$0]["sessionRetries"] ?? 0 }.max() ?? 0
        guard found < used else { return }
        throw CLIError(
            "the cluster has recognised \(found) retries from \(used) sessions, so the load did not use them, and the figures "
                + "mean nothing: run this release on every host")
    }

    private func busiestThread(_ result: BenchResult, counted: (Int) -> Counted) -> ThreadUse? {
        // Either one host has all replicas, or each has one.
        let ofReplicas = result.hosts.enumerated().flatMap { host, about in
            about.use.threads.map { thread in
                let id = host + thread.process
                let executing = about.use.threads.filter { $0.process == thread.process && $0.executes }.reduce(0) {
                    $0 + $1.share
                }
                return thread.working(
                    inReplica: id, counted(id), executing: executing,
                    seconds: result.seconds)
            }
        }
        let ofClients = result.clientHosts.enumerated().flatMap { host, about in
            about.use.threads.map { ThreadUse(name: "a thread of client host \(host)", share: $0.share) }
        }
        return (ofReplicas + ofClients).max { $0.share < $1.share }
    }

    private func results(of hosts: [any HostedReplica]) throws -> [BenchResult.Host] {
        let answers = try ask(hosts, to: "say what was measured", seconds: 10) { _ in .endMeasuring }
        return zip(hosts.map(\.greeting.facts), answers).map { facts, answer in
            guard case .machine(let use) = answer else { return .init(facts: facts, use: MachineUse()) }
            return .init(facts: facts, use: use)
        }
    }

    /// What all replicas should have received of each other, and did, while only heartbeats are under way. Each publishes at
    /// a moment of its own, a hundred times a second: the sample whose difference is the middle one of many is taken.
    private func datagrams() throws -> (expected: UInt64, received: UInt64) {
        var samples: [(expected: UInt64, received: UInt64)] = []
        for _ in 0..<41 {
            try wait(until: trm_monotonic_nanoseconds() + 7_000_000)
            samples.append(
                counters.reduce((0, 0)) {
                    ($0.0 &+ ($1["datagramCopiesSent"] ?? 0), $0.1 &+ ($1["datagramCopiesReceived"] ?? 0))
                })
        }
        samples.sort { Int64($0.expected) - Int64($0.received) < Int64($1.expected) - Int64($1.received) }
        return samples[samples.count / 2]
    }

    /// Has every key written that a read may ask for. Each lane's first commands do that.
    func writeKeys() throws {
        guard service.reads.keys > 0 else { return }
        say("writing \(Format.grouped(service.reads.keys)) keys for the reads")
        _ = beginLoad(perSecond: nil, readPercent: 0)
        try wait(seconds: 120, for: "the keys to be written") {
            (0..<self.lanes).allSatisfy {
                self.pages[$0].answered >= self.service.reads.keys(of: $0, lanes: self.lanes).count
            }
        }
        try drain()
    }

    /// Lets operations flow, from one moment everywhere, which is returned.
    private func beginLoad(perSecond: Double?, readPercent: Int) -> UInt64 {
        let start = trm_monotonic_nanoseconds() + 20_000_000
        load += 1
        answeredBefore = sources.map(\.operationsAnswered)
        let (laneRate, share) = ((perSecond ?? 0) / Double(senders), Double(readPercent) / 100)
        for page in pages + clients.pages {
            page.commandsPerSecond = laneRate * (1 - share)
            page.readsPerSecond = laneRate * share
            page.readPercent = UInt64(readPercent)
            page.startNanoseconds = start
            page.load = load
        }
        for page in pages + clients.pages { page.phase = .warmUp }
        return start
    }

    /// Begins a load and waits until it is warm. Returns when it began.
    private func warmUp(_ perSecond: Double?) throws -> UInt64 {
        let start = beginLoad(perSecond: perSecond, readPercent: options.unloggedPercent)
        try wait(seconds: 30, for: "a sequencer and the first replies") {
            self.sources.map(\.operationsAnswered) != self.answeredBefore
        }
        try wait(until: start + UInt64(options.warmUpSeconds * 1e9))
        return start
    }

    /// A line each second.
    private func live(from first: Sample) throws -> [BenchSecond] {
        let end = first.nanoseconds + UInt64(options.seconds * 1e9)
        var series: [BenchSecond] = []
        var previous = first
        var second = 1
        var fault = options.fault.map { FaultDriver($0, from: first.nanoseconds) }
        defer { fault?.end(on: self) }
        while previous.nanoseconds < end {
            let next = min(first.nanoseconds + UInt64(second) * 1_000_000_000, end)
            while let due = fault?.dueAt, due < next {
                try wait(until: due)
                fault?.act(on: self)
            }
            try wait(until: next)
            let now = Sample(sources)
            let percentiles = withoutSlowed(now.latencies(since: previous)).percentiles
            let point = BenchSecond(
                endSeconds: now.seconds(since: first),
                commandsPerSecond: Double(now.commands(since: previous)) / max(now.seconds(since: previous), 1e-9),
                p50Microseconds: percentiles.microseconds(at: 0.5), p99Microseconds: percentiles.microseconds(at: 0.99))
            series.append(point)
            let commits = counters.indices.map { killed.contains($0) ? "-" : "\(counters[$0]["commitIndex"] ?? 0)" }
            let reads = options.unloggedPercent > 0 ? readFigures(from: previous, to: now) : ""
            let commands =
                Format.padded(Format.grouped(Int(point.commandsPerSecond)), 14) + " commands/s   p50 "
                + Format.padded(Format.duration(microseconds: point.p50Microseconds), 8) + "   p99 "
                + Format.padded(Format.duration(microseconds: point.p99Microseconds), 8)
            say(
                Format.padded("\(second) s", 5) + (options.unloggedPercent == 100 ? "" : commands) + reads
                    + (commits.isEmpty ? "" : "   commit ") + commits.joined(separator: " "))
            previous = now
            second += 1
        }
        return series
    }

    private func readFigures(from earlier: Sample, to now: Sample) -> String {
        let rate = Double(now.reads(since: earlier)) / max(now.seconds(since: earlier), 1e-9)
        let median = withoutSlowed(now.readLatencies(since: earlier)).microseconds(at: 0.5)
        return Format.padded(Format.grouped(Int(rate)), 14) + " reads/s   p50 "
            + Format.padded(Format.duration(microseconds: median), 8)
    }

    /// The question of a run with a slow replica is what the others' clients see.
    private func withoutSlowed(_ latencies: [LatencyCounts]) -> LatencyCounts {
        latencies.indices.filter { $0 != slowed || options.load != nil }.reduce(LatencyCounts()) { $0 + latencies[$1] }
    }
    /// Replicas that were neither ended nor slowed down.
    private var healthy: [Int] { alive.filter { $0 != slowed } }

    private func longestGap(end: UInt64) -> Double {
        // Under reads alone, a replica without clients has nothing to do.
        let watched =
            cluster == nil ? sources : healthy.filter { $0 < lanes || options.unloggedPercent < 100 }.map { pages[$0] }
        let gaps = watched.map { page in
            let last = page.progressNanoseconds
            return max(page.longestGapNanoseconds, end > last ? end - last : 0)
        }
        return Double(gaps.max() ?? 0) / 1e6
    }

    private func drain() throws {
        for page in pages + clients.pages { page.phase = .drain }
        try wait(seconds: 60, for: "the replies that were still in flight") {
            self.options.load == nil
                ? self.alive.allSatisfy { self.pages[$0].isDrained } : self.sources.allSatisfy(\.isDrained)
        }
    }

    /// Stops the load, waits until all have executed everything, and compares.
    private func settle(_ result: inout BenchResult) throws {
        try drain()
        // The counters are published a hundred times a second: agreement must stand for several of those.
        var standing = 0
        var seen: [SettledState] = []
        result.agrees = try becomesTrue(within: 30) {
            let states = self.states
            standing = Set(states).count <= 1 && states == seen ? standing + 1 : 0
            seen = states
            return standing >= 30
        }
        for (replica, state) in zip(alive, states) {
            result.replicas[replica].commitIndex = state.commitIndex
            result.replicas[replica].stateHash = state.hash
            result.replicas[replica].executedCommands = counters[replica]["executedCommands"] ?? 0
        }
        let now = CountersSum(self)
        result.knownLosses = Self.lost(now.counted(since: quiet, by: alive), isWhole: killed.isEmpty)
        quiet = now
    }

    /// Datagrams that did not get where they were sent to, from one moment at which nothing was under way to the next. Of
    /// batches every delivery is known to both ends; of control messages only those that a socket had no room for.
    package static func lost(_ counted: Counted, isWhole: Bool) -> UInt64 {
        let known = counted["droppedNoBuffer"] &+ counted["sendErrors"]
        // What was sent to a replica that was killed has arrived nowhere; then only what the others dropped is known.
        guard isWhole else { return known &+ counted["kernelDrops"] }
        let meant = counted["batchDeliveriesMeant"]
        let arrived = counted["batchDatagramsReceived"]
        return known &+ counted["controlKernelDrops"] &+ (meant > arrived ? meant - arrived : 0)
    }

    private var states: [SettledState] {
        alive.map { SettledState(counters[$0].entries.map { ($0.name, $0.value) }) }
    }
}
