// The limits of the machines, measured right after the run: on the same processors, interface and disks, with the replicas ended.
import CTrireme
import Glibc
import Trireme
import TriremeStorage
import TriremeTerminal

extension BenchRun {
    /// Notes each host's limits in the result, too.
    func measureLimits(_ result: inout BenchResult) throws -> BenchLimits {
        guard let cluster, let workspace else { throw CLIError("there is no cluster whose limits could be measured") }
        endReplicas()
        Terminal.say("")
        Terminal.say("measuring what \(hosts == nil ? "this machine" : "the hosts") could do")
        let machines = try machineLimits(cluster, workspace)
        for (place, machine) in machines.enumerated() { result.hosts[place].limits = machine }
        let machine = MachineLimits.together(machines)
        var limits = [processorLimit(result), copyLimit(result, machine), checksumLimit(result, machine)]
        if let thread = result.busiestThread {
            limits.append(
                BenchLimit(
                    key: "busiestThread", name: thread.name, unit: "CPUs", machine: 1, used: thread.share,
                    note: "the busiest thread, without its polling"))
        }
        if let network = result.network {
            limits.append(linkLimit(network))
        } else if options.replicas > 1, options.networkNamespaces == nil {
            limits.append(try multicastLimit(&result, cluster))
        }
        if let disk = machine.durableBytesPerSecond { limits.append(diskLimit(result, disk)) }
        if options.encrypts { limits.append(cipherLimit(result, machine)) }
        limits.append(wakeUpLimit(result, machine))
        try checkInterrupted()
        let found = BenchLimits(limits, paths: result.paths, isOpenLoop: options.commandsPerSecond != nil)
        Terminal.say("")
        for line in found.lines { Terminal.say(line) }
        return found
    }

    private func machineLimits(_ cluster: Configuration, _ workspace: BenchWorkspace) throws -> [MachineLimits] {
        guard hosts != nil else {
            let logs = cluster.durability == .disk ? (0..<options.replicas).map { workspace.replica($0) } : []
            return [
                try MachineLimits.measure(
                    batchBytes: options.batchBytes, logs: logs, geometry: cluster.logGeometry, goesOn: checkInterrupted)
            ]
        }
        let answers = try askHosts("measure its limits", seconds: 60) { _ in
            .measureLimits(batchBytes: options.batchBytes)
        }
        return try answers.map {
            guard case .limits(let limits) = $0 else { throw CLIError("a host did not say what its limits are") }
            return limits
        }
    }

    private func perSecond(_ result: BenchResult, _ names: String...) -> Double {
        names.reduce(0) { $0 + Double(result.counters[$1]) } / max(result.seconds, 1e-9)
    }

    private func processorLimit(_ result: BenchResult) -> BenchLimit {
        let use = result.processors
        let shares = result.hosts.map(\.use.processors).map { $0.busy / max(0.01, Double($0.count) - $0.stolen) }
        let available = max(0.01, Double(use.count) - use.stolen)
        var note = "replicas \(Format.fixed(result.processorsUsed, 2)), all work \(Format.fixed(use.busy, 2))"
        if use.stolen >= 0.05 { note += ", taken by the hypervisor \(Format.fixed(use.stolen, 2))" }
        var limit = BenchLimit(
            key: "processors", name: "CPUs", unit: "CPUs", machine: Double(use.count),
            used: result.processorsUsed, share: max(shares.max() ?? 0, result.processorsUsed / available), note: note)
        if shares.count > 1 { limit.host = shares.indices.max { shares[$0] < shares[$1] } }
        return limit
    }

    /// User space fills a batch once; the kernel copies it in at the sender and out at every receiver; some are copied on arrival.
    private func copyLimit(_ result: BenchResult, _ machine: MachineLimits) -> BenchLimit {
        let copied =
            perSecond(result, "ownPayloadBytes", "batchBytesSent", "batchBytesReceived")
            + perSecond(result, "batchesCopied") * Double(options.batchBytes)
        return BenchLimit(
            key: "memoryCopyGigabytesPerSecond", name: "memory copy", unit: "GB/s",
            machine: machine.copyBytesPerSecond / 1e9, used: copied / 1e9,
            note: "of batches: filled once, sent, received")
    }

    /// The origin checks a batch once, every receiver once.
    private func checksumLimit(_ result: BenchResult, _ machine: MachineLimits) -> BenchLimit {
        BenchLimit(
            key: "checksumGigabytesPerSecond", name: "CRC32C", unit: "GB/s",
            machine: machine.checksumBytesPerSecond / 1e9,
            used: perSecond(result, "ownPayloadBytes", "batchBytesReceived") / 1e9, note: machine.checksum)
    }

    /// The origin encrypts a batch once, and every receiver decrypts it once.
    private func cipherLimit(_ result: BenchResult, _ machine: MachineLimits) -> BenchLimit {
        BenchLimit(
            key: "cipherGigabytesPerSecond", name: "cipher", unit: "GB/s",
            machine: machine.cipherBytesPerSecond / 1e9,
            used: perSecond(result, "ownPayloadBytes", "batchBytesReceived") / 1e9)
    }

    /// Replicas behind links of a known rate: what the links allow is known and need not be measured.
    private func linkLimit(_ network: NetworkFigures) -> BenchLimit {
        BenchLimit(
            key: "orderedGigabitsPerSecond", name: "links", unit: "Gbit/s", machine: network.limitBitsPerSecond / 1e9,
            used: network.orderedBitsPerSecond / 1e9, note: "ordered payload")
    }

    private func diskLimit(_ result: BenchResult, _ machine: Double) -> BenchLimit {
        let log = LogOptions()
        var limit = BenchLimit(
            key: "durableWriteMegabytesPerSecond", name: "durable writes", unit: "MB/s", machine: machine / 1e6,
            used: perSecond(result, "logBytesWritten") / 1e6,
            note:
                "\(options.replicas) logs, up to \(log.bytesPerWrite >> 10) KiB a write, \(result.counters["logWritesPeak"]) in flight at most"
        )
        let rates = result.hosts.map { $0.limits?.durableBytesPerSecond ?? 0 }
        if rates.count > 1 { limit.host = rates.indices.min { rates[$0] < rates[$1] } }
        return limit
    }

    /// A sleep costs the time of a wake-up: so many of them are so much of a processor.
    private func wakeUpLimit(_ result: BenchResult, _ machine: MachineLimits) -> BenchLimit {
        let microseconds = machine.wakeUpMicroseconds
        let sleeps = perSecond(result, "waits")
        return BenchLimit(
            key: "wakeUpMicroseconds", usedKey: "sleepsPerSecond", name: "wake-up", unit: "µs", machine: microseconds,
            used: sleeps, share: sleeps * microseconds / 1e6 / Double(result.processors.count),
            note: "share of all CPUs' time")
    }
}
