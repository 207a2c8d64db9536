// Places the reactors, execution threads, front ends, buffers and interrupts of one machine (docs/operating/placement.md). Pure.
import TriremeConfiguration
import TriremeRuntime

/// Processes that share a machine each make the whole plan from the same facts, and take their own part of it.
package struct PlacementPlanner {
    package struct Replica {
        package var card: NetworkCard?
        package var diskNode: Int?
        /// A shard that runs already keeps its CPUs.
        package var running: Placement?

        package init(card: NetworkCard? = nil, diskNode: Int? = nil, running: Placement? = nil) {
            (self.card, self.diskNode, self.running) = (card, diskNode, running)
        }
    }

    /// Without a real card, a member may be one of several containers on its machine.
    package static func turn(of member: Int, _ replicas: [Replica]) -> Int {
        replicas.allSatisfy { $0.card?.ports.isEmpty != false } ? member : 0
    }

    /// With so many CPUs for each replica, its threads are pinned and poll before they sleep.
    private static let pinnedShare: Int = 4
    private static let reactorsPerInterruptCore: Int = 4

    private let topology: Topology
    private let settings: Configuration
    private let replicas: [Replica]
    private let otherReactors: Int
    private let turn: Int

    /// - Parameters:
    ///   - settings: with shards, `replicas` are those of one host.
    ///   - otherReactors: those of other hosts with shards on this machine.
    ///   - turn: processes that each seem to be alone on the machine, and may not be, begin with different cores.
    package init(
        _ topology: Topology, _ settings: Configuration, replicas: [Replica], otherReactors: Int = 0, turn: Int = 0
    ) {
        (self.topology, self.settings, self.replicas) = (topology, settings, replicas)
        (self.otherReactors, self.turn) = (otherReactors, turn)
    }

    package func plan() throws(TriremeError) -> MachinePlan {
        let named = try namedCPUs()
        var plan = MachinePlan()
        plan.interrupts = interrupts(avoiding: named)
        plan.nodeReasons = replicas.map { _ in "" }
        if !named.isEmpty, !hasShards {
            plan.placements = replicas.map { _ in placement(on: named) }
            plan.reasons = ["the settings name the CPUs"]
        } else if let reason = reasonNotToPin(isNamed: !named.isEmpty) {
            plan.placements = replicas.map { _ in unpinned }
            plan.reasons = ["the kernel places the reactor, since \(reason)"]
        } else {
            pin(on: named.isEmpty ? topology.allowed : named, &plan)
        }
        addAdvice(to: &plan, isNamed: !named.isEmpty)
        precondition(plan.placements.count == replicas.count, "a replica without a placement")
        return plan
    }

    // MARK: What the settings ask for

    private var profile: PlacementProfile? { settings.profile }
    private var hasShards: Bool { !settings.shards.isEmpty }
    private var usableCount: Int { min(topology.allowed.count, topology.quota ?? .max) }
    private var fairShare: Int { max(1, usableCount / max(1, replicas.count + otherReactors)) }
    private var isUnpinned: Bool { profile.map { $0.processor == .any } ?? (settings.placement == .unpinned) }

    /// The reactor's CPU comes first. The kernel leaves isolated CPUs out of every process' affinity, but lets a thread ask for one.
    private func namedCPUs() throws(TriremeError) -> [Topology.CPU] {
        var numbers: [Int] = []
        if case .pinned(let reactor, let execution) = settings.placement, profile == nil {
            numbers = [reactor] + execution
        }
        if case .number(let reactor) = profile?.processor { numbers = [reactor] }
        if profile != nil, let cpu = numbers.first, hasShards, settings.shards.count > 1 {
            throw TriremeError(
                .invalidConfiguration,
                "placement.cpu is \(cpu), and all shards would share that CPU: write own, and limit the process' CPU affinity"
            )
        }
        guard Set(numbers).count == numbers.count else {
            throw TriremeError(
                .invalidConfiguration, "placement names a CPU twice, in \(numbers): give each thread its own")
        }
        return try numbers.map { (number) throws(TriremeError) in
            if let cpu = topology[number], cpu.isAllowed || cpu.isIsolated { return cpu }
            throw TriremeError(
                .invalidConfiguration,
                "placement names CPU \(number), and this process may use \(CPUList.text(topology.allowed.map(\.number))): choose among those, or widen its CPU affinity"
            )
        }
    }

    private func reasonNotToPin(isNamed: Bool) -> String? {
        if isUnpinned { return "the settings say so" }
        if otherReactors > 0 { return "other hosts with shards share this machine" }
        if isNamed || profile != nil { return nil }
        if topology.quota ?? .max < topology.allowed.count {
            return "a quota names no CPUs, and other containers use the same ones"
        }
        if hasShards || fairShare >= Self.pinnedShare || topology.allowed.count(where: \.isIsolated) >= replicas.count {
            return nil
        }
        return "a replica has fewer than \(Self.pinnedShare) CPUs"
    }

    private func idle(share: Int, sharesCore: Bool = false) -> IdleStrategy {
        if let profile, !sharesCore {
            return switch profile.idle {
            case .block: .block
            case .adaptive: .adaptive(spinNanoseconds: UInt64(profile.spinMicroseconds) * 1_000)
            case .spin: .spin
            }
        }
        let poll = settings.pollMicroseconds.map { UInt64($0) * 1_000 }
        if poll == 0 || poll == nil && sharesCore { return .block }
        if share >= Self.pinnedShare { return .adaptive(spinNanoseconds: poll ?? 50_000) }
        // Polling would use up a small quota.
        return poll == nil && topology.quota != nil ? .block : .yielding(spinNanoseconds: poll ?? 0)
    }

    /// Without a node, the buffers are where the reactor first touches them.
    private func bufferNode(_ reactor: Topology.CPU) -> Int? {
        topology.nodeCount > 1 && profile?.isOnNode != false ? topology.nodes.memory(near: reactor.node) : nil
    }

    private func placement(on named: [Topology.CPU]) -> Placement {
        let polling = idle(share: settings.pollMicroseconds == nil ? fairShare : named.count)
        var placement = Placement(reactorCPU: named[0].number, node: bufferNode(named[0]), idle: polling)
        (placement.executionCPUs, placement.share) = (
            named.dropFirst().map(\.number), profile == nil ? named.count : usableCount
        )
        return placement
    }

    private var unpinned: Placement {
        var placement = Placement(
            idle: idle(
                share: fairShare,
                sharesCore: hasShards && profile != nil && usableCount < replicas.count + otherReactors))
        placement.share = profile == nil || hasShards ? fairShare : usableCount
        if !isUnpinned, !hasShards, replicas.count == 1, topology.quota == nil {
            placement.executionCPUs = Array(topology.allowed.map(\.number).reversed().prefix(settings.partitions))
        }
        return placement
    }

    // MARK: Choosing CPUs

    /// The first cores of each card's node. The affinity plays no part, so `trireme tune` in a shell agrees with a replica under its unit.
    private func interrupts(avoiding named: [Topology.CPU]) -> [MachinePlan.Interrupts] {
        var all: [MachinePlan.Interrupts] = []
        for card in replicas.compactMap(\.card)
        where !card.interrupts.isEmpty && !all.contains(where: { $0.card.interrupts == card.interrupts }) {
            func rank(_ cpu: Topology.CPU) -> (Int, Int, Int, Int) {
                let isTaken = named.contains { $0.core == cpu.core } || all.contains { $0.cpus.contains(cpu.number) }
                return (
                    cpu.isIsolated ? 1 : 0, isTaken ? 1 : 0, topology.nodes.distance(card.node ?? 0, cpu.node),
                    cpu.number
                )
            }
            let cores = topology.cpus.filter { $0.number == $0.core }.sorted { rank($0) < rank($1) }
            let reactors = min(
                replicas.count { $0.card?.interrupts == card.interrupts }, cores.count / topology.nodeCount)
            let count = min(card.interrupts.count, 1 + max(0, reactors - 1) / Self.reactorsPerInterruptCore)
            all.append(MachinePlan.Interrupts(card: card, cpus: cores.prefix(count).map(\.number)))
        }
        return all
    }

    /// Every reactor chooses before any front end, and those before execution threads, which exist only under load.
    private func pin(on cpus: [Topology.CPU], _ plan: inout MachinePlan) {
        var table = CoreTable(cpus, topology.nodes, skippedCores: turn * replicas.count)
        func note(_ use: CoreTable.Use, on numbers: [Int]) {
            for cpu in numbers.compactMap({ topology[$0] }) { table.note(use, on: cpu) }
        }
        note(.interrupts, on: plan.interrupts.flatMap(\.cpus))
        note(.reactor, on: replicas.compactMap { $0.running?.reactorCPU })
        note(.execution, on: replicas.flatMap { $0.running?.executionCPUs ?? [] })

        let new = replicas.indices.filter { replicas[$0].running == nil }
        let reactors = homes(of: new, among: cpus, table).compactMap { table.take(for: .reactor, near: $0) }
        let frontEnds = reactors.map { table.take(for: .frontEnd, near: $0.node) }
        var execution: [[Int]] = reactors.map { _ in [] }
        for _ in 0..<(settings.execution == .fused ? 0 : settings.execution == .split ? 1 : settings.partitions) {
            for (turn, reactor) in reactors.enumerated() {
                if let cpu = table.take(for: .execution, near: reactor.node) { execution[turn].append(cpu.number) }
            }
        }
        plan.placements = replicas.map { $0.running ?? Placement() }
        for (turn, reactor) in reactors.enumerated() {
            let polling = idle(
                share: reactor.isIsolated ? Self.pinnedShare : cpus.count / replicas.count,
                sharesCore: hasShards && table.count(of: .reactor, besides: reactor) > 1)
            var placement = Placement(reactorCPU: reactor.number, node: bufferNode(reactor), idle: polling)
            (placement.executionCPUs, placement.share) = (execution[turn], 1 + execution[turn].count)
            // Where front ends would have to share a CPU, the kernel balances them better over all.
            if cpus.count >= 2 * replicas.count {
                placement.frontEndCPUs = frontEnds[turn].map(table.frontEndCPUs) ?? []
            }
            plan.placements[new[turn]] = placement
            plan.nodeReasons[new[turn]] = reason(for: reactor.node, replicas[new[turn]])
        }
        plan.reasons = [
            "each busy thread takes the last core that is free, an isolated one first, and shares a core only when none is free"
        ]
    }

    /// A lone replica prefers its card's node, since it touches each received byte. Shards prefer their disks', which spreads them.
    private func homes(of places: [Int], among cpus: [Topology.CPU], _ table: CoreTable) -> [Int] {
        var room = Dictionary(uniqueKeysWithValues: Set(cpus.map(\.node)).map { ($0, table.freeCores(on: $0)) })
        // The reactor, a front end and an execution thread.
        let cores = max(1, min(3, room.values.reduce(0, +) / max(1, places.count)))
        return places.map { place in
            let near = [replicas[place].card?.node, replicas[place].diskNode].compactMap(\.self)
            let roomiest = room.max { ($0.value, -$0.key) < ($1.value, -$1.key) }?.key ?? 0
            let wanted: [Int] = hasShards ? near.reversed() : near
            func rank(_ node: Int) -> (Int, Int, Int, Int) {
                (topology.nodes.distance(wanted[0], node), wanted.contains(node) ? 0 : 1, -(room[node] ?? 0), node)
            }
            let open: [Int] = wanted.isEmpty ? [] : room.filter { $1 >= min(cores, 2) }.map(\.key)
            let node = open.min { rank($0) < rank($1) } ?? roomiest
            room[node, default: 0] -= cores
            return node
        }
    }

    private func reason(for node: Int, _ replica: Replica) -> String {
        guard topology.nodeCount > 1 else { return "" }
        let near = [(replica.card?.node, "its card"), (replica.diskNode, "its disk")].filter { $0.0 == node }.map(\.1)
        guard near.isEmpty else { return "node \(node) has " + near.joined(separator: " and ") }
        guard let first = hasShards ? replica.diskNode ?? replica.card?.node : replica.card?.node ?? replica.diskNode,
            Set(topology.cpus.map(\.node)).contains(where: {
                topology.nodes.distance(first, $0) > topology.nodes.distance(first, node)
            })
        else { return "node \(node) has the most free cores" }
        return "node \(node) is the nearest to node \(first) that has free cores"
    }

    private func addAdvice(to plan: inout MachinePlan, isNamed: Bool) {
        if !plan.interrupts.isEmpty {
            plan.reasons.append("interrupts get the first cores of their card's node that are not isolated")
        }
        let unused = topology.cpus.filter { $0.isIsolated && !$0.isAllowed }.map(\.number)
        if !unused.isEmpty, !isNamed {
            plan.reasons.append(
                "the plan leaves the isolated \(CPUList.words(unused)) to others: to use them, add them to this process' CPU affinity"
            )
        }
        if topology.nodes.lacksLibrary {
            plan.warnings.append(
                "this host has several NUMA nodes and no libnuma.so.1, so threads and buffers may be far from the card and from each other: install libnuma1"
            )
        }
        if topology.allowed.allSatisfy(\.isIsolated) {
            plan.warnings.append(
                "all CPUs of this process are isolated, so the kernel cannot move its other threads away from the reactor: add one that is not isolated to its CPU affinity"
            )
        }
        if profile?.idle == .spin, usableCount < 2 {
            plan.warnings.append(
                "this process may use one CPU, and a reactor that never sleeps takes it from the threads that serve clients: choose a profile with idle block or adaptive, or give it more CPUs"
            )
        }
    }
}
