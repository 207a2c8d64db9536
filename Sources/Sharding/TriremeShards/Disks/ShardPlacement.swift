// Gives the reactor of each shard of a host a core, near the shard's disk.
import TriremeRuntime

package struct ShardPlacement {
    private let processors: [HostProcessor]
    private let quota: Int?
    private let pins: Bool

    /// - Parameters:
    ///   - wanted: where it names CPUs, the shards divide those.
    ///   - processors: those that the process may use.
    package init(_ wanted: ThreadPlacement, processors: [HostProcessor], quota: Int?) throws(TriremeError) {
        let named = try Placement(wanted, host: processors, quota: quota, replica: 0, neighbours: [0])
        if case .pinned = wanted {
            self.processors = processors.filter {
                $0.number == named.reactorCPU || named.executionCPUs.contains($0.number)
            }
            self.quota = nil
        } else {
            (self.processors, self.quota) = (processors, quota)
        }
        // A quota names no processors, and other containers use the same ones.
        pins = wanted != .unpinned && self.quota == nil
    }

    /// Where cores are fewer than shards, reactors share a core, and sleep instead of polling.
    ///
    /// - Parameters:
    ///   - nodes: for each shard, the NUMA node of its disk, where that is known.
    ///   - firstCore: hosts in containers of one machine each seem to be alone, and must not all begin with one core.
    ///   - reactorsOnMachine: with those of other hosts at this machine's addresses. If there are any, the kernel places all threads.
    package func place(nodes: [Int?], firstCore: Int, reactorsOnMachine: Int) -> [Placement] {
        guard pins, reactorsOnMachine <= nodes.count else {
            var placement = Placement.standard(processors, quota: quota, replicasHere: reactorsOnMachine, replica: 0)
            (placement.reactorCPU, placement.executionCPUs, placement.node) = (nil, [], nil)
            return nodes.map { _ in placement }
        }
        let byNode = Dictionary(grouping: processors, by: \.node)
        let homes = homes(of: nodes, among: byNode.mapValues(\.count))
        var placements = nodes.map { _ in Placement() }
        for (node, onNode) in byNode {
            let sharers = homes.indices.filter { homes[$0] == node }
            let all = Set(onNode.map(\.core)).sorted()
            let cores = Array(all[(firstCore % all.count)...] + all[..<(firstCore % all.count)])
            for (turn, shard) in sharers.enumerated() {
                let own = Array(stride(from: turn % cores.count, to: cores.count, by: sharers.count)).map { cores[$0] }
                // Each core's first thread comes before all second ones.
                let threads = own.map { core in onNode.filter { $0.core == core }.map(\.number) }
                let mine = threads.map { $0[0] } + threads.flatMap { $0.dropFirst() }
                let isAlone = turn < cores.count && turn + cores.count >= sharers.count
                placements[shard] = Self.placement(on: mine, turnOnCore: isAlone ? nil : turn / cores.count)
                placements[shard].node = byNode.count > 1 ? node : nil
            }
        }
        return placements
    }

    /// A shard whose disk has no node with processors goes where the fewest shards share a processor.
    private func homes(of nodes: [Int?], among sizes: [Int: Int]) -> [Int] {
        var homes = nodes.map { $0.flatMap { sizes[$0] == nil ? nil : $0 } }
        for shard in homes.indices where homes[shard] == nil {
            let loads = sizes.map { node, size in (Double(homes.count { $0 == node }) / Double(size), node) }
            homes[shard] = loads.min { $0 < $1 }?.1
        }
        return homes.map { $0 ?? 0 }
    }

    /// - Parameter turnOnCore: the shard's place among those that share its core; `nil` where it is alone.
    private static func placement(on cpus: [Int], turnOnCore: Int?) -> Placement {
        if let turnOnCore { return Placement(reactorCPU: cpus[turnOnCore % cpus.count], idle: .block) }
        var placement = Placement.standard(cpus.map { HostProcessor($0) }, replicasHere: 1, replica: 0)
        (placement.reactorCPU, placement.executionCPUs) = (cpus[0], Array(cpus.dropFirst()))
        return placement
    }
}
