// What one load found: as JSON by the contract of `trireme bench`, and as a table.
import Trireme
import TriremeCLISupport
import TriremeCore
import TriremeTerminal

/// One second of a measurement.
package struct BenchSecond: Sendable {
    /// Since the measurement began.
    package var endSeconds: Double
    package var commandsPerSecond: Double
    package var p50Microseconds: Double
    package var p99Microseconds: Double

    package init(endSeconds: Double, commandsPerSecond: Double, p50Microseconds: Double, p99Microseconds: Double) {
        self.endSeconds = endSeconds
        self.commandsPerSecond = commandsPerSecond
        self.p50Microseconds = p50Microseconds
        self.p99Microseconds = p99Microseconds
    }
}

package struct BenchResult: Sendable {
    package struct Replica: Sendable {
        package var id = 0
        package var commandsPerSecond = 0.0
        /// Of its own clients' commands.
        package var percentiles = LatencyCounts().percentiles
        package var cpuSeconds = 0.0
        package var residentBytes: UInt64 = 0
        package var configuredBytes: UInt64 = 0
        package var commitIndex: UInt64 = 0
        package var stateHash: UInt64 = 0
        package var executedCommands: UInt64 = 0
        /// Heap allocations of its process during the measurement; `nil` where they are not counted.
        package var allocations: UInt64?
        package var isSequencer = false
        package var wasKilled = false
        /// Where its threads ran.
        package var placement: String = ""

        package init() {}
    }

    package struct Host: Sendable {
        package var facts: HostFacts
        package var use: MachineUse
        package var limits: MachineLimits?
        /// Bytes a second that it can send to all others.
        package var multicastBytesPerSecond: Double?

        package init(facts: HostFacts, use: MachineUse) {
            self.facts = facts
            self.use = use
        }

        var json: JSON {
            guard case .object(var members) = facts.json else { return .null }
            members.append(
                .init(name: "processorsBusy", value: .number(Format.rounded(use.processors.busy, 3))))
            if let limits { members.append(.init(name: "limits", value: limits.json)) }
            if let multicastBytesPerSecond {
                let gigabytes = Format.rounded(multicastBytesPerSecond / 1e9, 4)
                members.append(.init(name: "multicastGigabytesPerSecond", value: .number(gigabytes)))
            }
            return .object(members)
        }
    }

    package var options: BenchOptions
    package var seconds = 0.0
    package var commands: UInt64 = 0
    package var percentiles = LatencyCounts().percentiles
    /// Reads that were answered without the log.
    package var reads: UInt64 = 0
    package var readPercentiles = LatencyCounts().percentiles
    package var series: [BenchSecond] = []
    package var replicas: [Replica] = []
    package var agrees = false
    /// What the replicas counted during the measurement, added up.
    package var counters = Counted()
    package var longestGapMilliseconds = 0.0
    /// As far as the replicas' own counts tell; between the moments before and after the load at which nothing was under way.
    package var knownLosses: UInt64 = 0
    /// Open loop: commands whose time had come by the end and which were not answered yet.
    package var commandsBehind: UInt64 = 0
    /// The same at the start of the measurement. Over long distances many commands are in flight at any time.
    package var commandsBehindAtFirst: UInt64 = 0
    /// The replica that was made slow: ``percentiles`` leave out its clients.
    package var slowReplica: Int?
    /// One where all replicas are on this machine, else one for each.
    package var hosts: [Host] = []
    var clientHosts: [Host] = []
    package var cluster: Configuration?
    package var latencies: LatencyCounts = LatencyCounts()
    var failedCommands: UInt64 = 0
    var busiestThread: ThreadUse?
    package var processors: ProcessorUse { MachineUse.together(hosts.map(\.use)).processors }
    package var standstill: MachineStandstill { MachineUse.together(hosts.map(\.use)).standstill }
    package var paths: PathFigures = PathFigures()
    package var network: NetworkFigures?
    package var payload: PayloadFigures

    package init(options: BenchOptions) {
        self.options = options
        payload = PayloadFigures(options)
    }

    package var commandsPerSecond: Double { seconds > 0 ? Double(commands) / seconds : 0 }
    package var megabytesPerSecond: Double { commandsPerSecond * options.meanCommandBytes / 1e6 }

    /// Where links are measured all datagrams are compared, and so what is lost within the network counts too.
    package var datagramsLost: UInt64 { network?.datagramsLost ?? knownLosses }
    /// Processors that the replicas kept busy, as a mean.
    package var processorsUsed: Double { seconds > 0 ? replicas.reduce(0) { $0 + $1.cpuSeconds } / seconds : 0 }
    /// Of all replicas together; `nil` where they are not counted.
    package var allocationsPerThousandCommands: Double? {
        let counted = replicas.filter { !$0.wasKilled }.map(\.allocations)
        guard operations > 0, !counted.isEmpty, !counted.contains(nil) else { return nil }
        return Double(counted.reduce(0) { $0 + ($1 ?? 0) }) * 1_000 / Double(operations)
    }
    package var systemCallsPerThousandCommands: Double {
        operations > 0 ? Double(counters["systemCalls"]) * 1_000 / Double(operations) : 0
    }

    package var json: JSON { .object(members) }

    /// The members of the contract's object that one load gives.
    package var members: [JSON.Member] {
        var members: [JSON.Member] = [
            .init(name: "schema", value: "trireme-bench/1"),
            .init(name: "configuration", value: options.json),
            .init(name: "throughput", value: throughputJSON),
            .init(name: "latencyMicroseconds", value: percentiles.json),
            .init(name: "replicas", value: .array(replicas.map(Self.json))),
            .init(name: "agreement", value: .bool(agrees)),
            .init(name: "counters", value: .object(countersJSON)),
            .init(name: "stages", value: StageTable(counters).json),
            .init(name: "series", value: .array(series.map(Self.json))),
        ]
        members.append(
            .init(
                name: "machine",
                value: .members([
                    "standstillMilliseconds": .number(Double(standstill.nanoseconds / 1_000) / 1_000),
                    "longestStandstillMilliseconds": .number(Double(standstill.longestNanoseconds / 1_000) / 1_000),
                    "throttledMilliseconds": .number(Double(standstill.throttledNanoseconds / 1_000) / 1_000),
                ])))
        members.append(
            .init(name: "cpuNanosecondsPerOperation", value: .number(Format.rounded(cpuNanosecondsPerOperation, 2))))
        if options.unloggedPercent > 0 { members.append(.init(name: "reads", value: readsJSON)) }
        members.append(.init(name: "payload", value: payload.json))
        members.append(.init(name: "compression", value: compression.json))
        if let network { members.append(.init(name: "network", value: network.json)) }
        members.append(.init(name: "hosts", value: .array(hosts.map(\.json))))
        if isOfTarget {
            members.removeAll {
                !["schema", "configuration", "throughput", "latencyMicroseconds", "series"].contains($0.name)
            }
            members.append(
                .init(
                    name: "counters",
                    value: .object(
                        countersJSON.filter { ["longestGapMilliseconds", "commandsBehind"].contains($0.name) })))
        }
        return members + setupMembers
    }

    var throughputJSON: JSON {
        .members([
            "commandsPerSecond": .number(Format.rounded(commandsPerSecond, 1)),
            "megabytesPerSecond": .number(Format.rounded(megabytesPerSecond, 3)),
        ])
    }

    private static func json(_ second: BenchSecond) -> JSON {
        .members([
            "endSeconds": .number(Format.rounded(second.endSeconds, 3)),
            "commandsPerSecond": .number(Format.rounded(second.commandsPerSecond, 1)),
            "p50Microseconds": .number(Format.rounded(second.p50Microseconds, 3)),
            "p99Microseconds": .number(Format.rounded(second.p99Microseconds, 3)),
        ])
    }

    private static func json(_ replica: Replica) -> JSON {
        .members([
            "id": .integer(replica.id),
            "commandsPerSecond": .number(Format.rounded(replica.commandsPerSecond, 1)),
            "latencyMicroseconds": replica.percentiles.json,
            "isSequencer": .bool(replica.isSequencer),
            "cpuSeconds": .number(Format.rounded(replica.cpuSeconds, 3)),
            "residentMebibytes": .number(mebibytes(replica.residentBytes)),
            "configuredMebibytes": .number(mebibytes(replica.configuredBytes)),
            "commitIndex": .unsigned(replica.commitIndex),
            "stateHash": .string(replica.stateHash.hex()),
            "executedCommands": .unsigned(replica.executedCommands),
            "allocations": replica.allocations.map(JSON.unsigned) ?? .null,
            "wasKilled": .bool(replica.wasKilled), "placement": .string(replica.placement),
        ])
    }

    private var countersJSON: [JSON.Member] {
        var members = [
            JSON.Member(name: "datagramsLost", value: .unsigned(datagramsLost)),
            JSON.Member(name: "repairedBytes", value: .unsigned(counters["repairedBytes"])),
            JSON.Member(
                name: "syscallsPerThousandCommands", value: .number(Format.rounded(systemCallsPerThousandCommands, 4))),
            JSON.Member(
                name: "allocationsPerThousandCommands",
                value: allocationsPerThousandCommands.map { .number(Format.rounded($0, 6)) } ?? .null),
            JSON.Member(name: "longestGapMilliseconds", value: .number(Format.rounded(longestGapMilliseconds, 3))),
            JSON.Member(name: "commandsBehind", value: .unsigned(commandsBehind)),
        ]
        for (name, value) in counters.entries where !members.contains(where: { $0.name == name }) {
            members.append(JSON.Member(name: name, value: .unsigned(value)))
        }
        return members
    }

    /// The final table.
    package func lines(isBrief: Bool = false) -> [String] {
        if isOfTarget {
            return [
                headline, "latency " + percentiles.line,
                "longest gap " + Format.duration(microseconds: longestGapMilliseconds * 1_000),
            ] + behindLines + setupLines
        }
        var rows = [["replica", "commands/s", "p50", "cpu s", "resident", "configured", "commit", "state hash"]]
        for replica in replicas {
            rows.append([
                "\(replica.id)" + (replica.isSequencer ? "*" : " "), Format.grouped(Int(replica.commandsPerSecond)),
                replica.percentiles.histogram.totalCount == 0
                    ? "-" : Format.duration(microseconds: replica.percentiles.microseconds(at: 0.5)),
                Format.fixed(replica.cpuSeconds, 2), Format.fixed(Self.mebibytes(replica.residentBytes), 1) + " MiB",
                Format.fixed(Self.mebibytes(replica.configuredBytes), 1) + " MiB", "\(replica.commitIndex)",
                replica.wasKilled ? "killed" : replica.stateHash.hex(),
            ])
        }
        var lines = Format.table(rows)
        lines.append("")
        lines.append(headline)
        if options.unloggedPercent < 100 { lines.append("latency " + percentiles.line) }
        lines += readLines
        if options.readPercent < 100 { lines.append(payload.line + compression.remark) }
        if let slowReplica {
            lines.append("the latency leaves out the clients of replica \(slowReplica), which was made slow")
        }
        if let line = standstill.line(seconds: seconds) { lines.append(line) }
        if let network {
            lines.append(network.line(repairedBytes: counters["repairedBytes"] + counters["bytesRepeated"]))
        }
        lines += behindLines + setupLines
        lines.append(
            agrees
                ? "agreement: all replicas have the same commit index and state hash"
                : "NO AGREEMENT: the replicas' commit indexes or state hashes differ")
        guard !isBrief else {
            return lines + costLines + ["--verbose adds the replicas' log, and where their time went"]
        }
        return lines + costLines + StageTable(counters).lines(seconds: seconds)
    }

    var compression: CompressionFigures { CompressionFigures(options.compression, counters) }

    package var headline: String {
        "\(Format.grouped(Int(commandsPerSecond))) commands/s, \(Format.fixed(megabytesPerSecond, 1)) MB/s, "
            + (isOfTarget
                ? ""
                : "\(options.durability == .disk ? "durable" : "in memory"), \(options.replicas) replicas (* sequencer), ")
            + "\(options.commandBytes)-byte commands"
    }

    /// What the commands cost, beside time.
    private var costLines: [String] {
        let allocations = allocationsPerThousandCommands.map { Format.significant($0) + " allocations" }
        let costs = [Format.significant(systemCallsPerThousandCommands) + " system calls", allocations].compactMap {
            $0
        }
        return [
            "for a thousand \(unit): " + costs.joined(separator: ", ")
                + "; datagrams lost \(Format.grouped(datagramsLost)), "
                + "repaired \(Format.grouped(counters["repairedBytes"] + counters["bytesRepeated"])) bytes; longest gap "
                + Format.duration(microseconds: longestGapMilliseconds * 1_000),
            "",
        ]
    }

    /// Whether the backlog of an open loop has grown by less than a fiftieth of what was due, and a few commands for each replica.
    package var keepsUp: Bool {
        guard let rate = options.commandsPerSecond else { return true }
        let growth = Double(commandsBehind) - Double(commandsBehindAtFirst)
        return growth <= rate * max(0.01, seconds / 50) + 2 * Double(options.replicas)
    }

    var behindLines: [String] {
        guard let rate = options.commandsPerSecond, !keepsUp else { return [] }
        return [
            "BEHIND: \(Format.grouped(commandsBehind)) \(unit) that were due at the end were not answered; the cluster does not "
                + "keep up with \(Format.grouped(Int(rate))) \(unit)/s"
        ]
    }

    private static func mebibytes(_ bytes: UInt64) -> Double { Format.rounded(Double(bytes) / 1_048_576, 2) }
}
