// How fast batches get from one replica to all others, with nothing behind the network: on this machine, or from each host in turn.
import Glibc
import Trireme
import TriremeCLISupport
import TriremeTerminal

extension BenchRun {
    func multicastLimit(_ result: inout BenchResult, _ cluster: Configuration) throws -> BenchLimit {
        try checkInterrupted()
        // By unicast every receiver's copy is sent, and counted, for itself.
        let isRing = result.paths.way == "ring"
        let byUnicast = isRing || result.paths.way.hasPrefix("unicast")
        let copies = byUnicast ? Double(options.replicas - 1) : 1
        var lost: UInt64 = 0
        let machine: Double
        if let hosts {
            var slowest = Double.infinity
            for sender in hosts.replicas.indices {
                let others: [Int] = hosts.replicas.indices.filter { $0 != sender }
                let found = try measure(from: sender, to: others, hosts, try plan(cluster, sender: sender, result))
                result.hosts[sender].multicastBytesPerSecond = found.bytesPerSecond
                if sender < lanes { slowest = min(slowest, found.bytesPerSecond) }
                lost += found.lost
            }
            // By multicast the fullest link is the one into a replica where all send at once; by unicast the one out of each origin.
            let link = LinkRate(bitsPerSecond: slowest * 8)
            machine =
                byUnicast
                ? slowest * Double(isRing ? options.replicas : lanes)
                : NetworkFigures.limit(link, origins: lanes, replicas: options.replicas) / 8
        } else {
            let plan = try plan(cluster, sender: 0, result)
            var receivers: [ChildProcess] = []
            defer { receivers.end(patienceMilliseconds: 1_000) }
            for member in 1..<plan.members { receivers.append(try MulticastReceiver.start(plan, member: member)) }
            let found = try MulticastLimit.measure(plan)
            machine = found.bytesPerSecond
            lost = found.lost
        }
        try checkInterrupted()
        var limit = BenchLimit(
            key: "multicastGigabytesPerSecond", name: result.paths.way, unit: "GB/s",
            machine: machine * copies / 1e9,
            used: Double(result.counters["batchBytesSent"]) / max(result.seconds, 1e-9) / 1e9,
            note: (hosts == nil ? "one sender" : "each host in turn")
                + " to \(options.replicas - 1), received and checked"
                + (lost > 0 ? ", \(lost) batches lost" : ""))
        if let hosts, limit.share >= BenchLimits.binding, let link = try slowLink(hosts, cluster, result) {
            limit.verdict = link.verdict(address: cluster.members[link.host].address)
        }
        return limit
    }

    private func slowLink(_ hosts: BenchHosts, _ cluster: Configuration, _ result: BenchResult) throws -> SlowLink? {
        var rates: [SlowLink.Pair: Double] = [:]
        for pair in SlowLink.pairs(among: hosts.replicas.count) {
            var plan: MulticastPlan = try plan(cluster, sender: pair.from, result)
            // A switch may flood a slow link with a group's packets, although its host has not joined.
            (plan.addresses, plan.unicastOnly) = ([pair.from, pair.to].map { cluster.members[$0].address }, true)
            rates[pair] = try measure(from: pair.from, to: [pair.to], hosts, plan).bytesPerSecond
            try checkInterrupted()
        }
        return SlowLink(rates)
    }

    /// The replicas have ended, so on other hosts their group and ports are free, and known to the firewalls.
    private func plan(_ cluster: Configuration, sender: Int, _ result: BenchResult) throws -> MulticastPlan {
        let others = (0..<options.replicas).filter { $0 != sender }
        let addresses = ([sender] + others).map { cluster.members[$0].address }
        let chosen = hosts == nil ? try FreeGroup.choose(members: options.replicas) : cluster.group
        guard let group = chosen.firstAddress(v6: cluster.prefersV6)?.description else {
            throw CLIError("the group \(chosen.address) is not an address")
        }
        var plan = MulticastPlan(
            interface: cluster.interface, addresses: addresses, group: group, port: chosen.port,
            batchBytes: options.batchBytes,
            windowBatches: cluster.ownWindowBatches)
        plan.ttl = cluster.group.ttl
        plan.unicastOnly = result.paths.way != "multicast"
        return plan
    }

    private func measure(
        from sender: Int, to receivers: [Int], _ hosts: BenchHosts, _ plan: MulticastPlan
    ) throws -> (bytesPerSecond: Double, lost: UInt64) {
        for (place, host) in receivers.enumerated() { hosts.replicas[host].post(.receive(plan, member: place + 1)) }
        for host in receivers { _ = try answer(of: hosts.replicas[host], "receive", seconds: 10) }
        hosts.replicas[sender].post(.send(plan))
        let found = try answer(of: hosts.replicas[sender], "send", seconds: 30)
        _ = try askHosts("receive no more", seconds: 10) { _ in .receiveNoMore }
        guard case .multicast(let rate, let lost) = found else {
            throw CLIError("\(hosts.replicas[sender].name) did not say how fast it can send")
        }
        return (rate, lost)
    }
}
