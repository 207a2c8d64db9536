// What runs on each core while a plan is made, and which CPU the next thread gets. Pure.

struct CoreTable {
    /// The raw value says how much a thread's neighbours should avoid it.
    enum Use: Int {
        case interrupts = 2
        case frontEnd = 3
        case execution = 4
        case reactor = 8
    }

    /// The CPUs that threads may get, the most wanted first.
    private let candidates: [Topology.CPU]
    private let nodes: NUMANodes
    private var uses: [Int: [(cpu: Int, use: Use)]] = [:]

    /// The last CPUs come first, since the system's own work gathers on the first ones.
    ///
    /// - Parameter skippedCores: so many of the most wanted cores come last instead.
    init(_ cpus: [Topology.CPU], _ nodes: NUMANodes, skippedCores: Int) {
        self.nodes = nodes
        let cores = Set(cpus.map(\.core)).sorted(by: >)
        let skipped = Set(cores.prefix(skippedCores % max(1, cores.count)))
        candidates = cpus.sorted {
            (skipped.contains($0.core) ? 0 : 1, $0.core, $0.number) > (
                skipped.contains($1.core) ? 0 : 1, $1.core, $1.number
            )
        }
    }

    mutating func note(_ use: Use, on cpu: Topology.CPU) { uses[cpu.core, default: []].append((cpu.number, use)) }
    func count(of use: Use, besides cpu: Topology.CPU) -> Int { uses[cpu.core, default: []].count { $0.use == use } }

    func freeCores(on node: Int) -> Int {
        Set(candidates.filter { $0.node == node && uses[$0.core] == nil }.map(\.core)).count
    }

    /// Takes a CPU of the least used core, as near to `node` as there is a choice. Only a reactor shares a CPU with another pinned thread.
    mutating func take(for use: Use, near node: Int) -> Topology.CPU? {
        func rank(_ cpu: Topology.CPU) -> (Int, Int, Int, Int) {
            let all = uses[cpu.core, default: []]
            // A front end has several threads, which the kernel cannot spread over isolated CPUs.
            let suits = cpu.isIsolated == (use != .frontEnd)
            return (
                all.reduce(0) { $0 + $1.use.rawValue }, nodes.distance(node, cpu.node), suits ? 0 : 1,
                all.count { $0.cpu == cpu.number }
            )
        }
        let open = candidates.filter { cpu in
            use == .reactor
                || !uses[cpu.core, default: []].contains {
                    $0.cpu == cpu.number && [.reactor, .execution].contains($0.use)
                }
        }
        guard let best = open.min(by: { rank($0) < rank($1) }) else { return nil }
        note(use, on: best)
        return best
    }

    /// The CPU that was kept for a front end, with all of its node that only front ends use.
    func frontEndCPUs(around kept: Topology.CPU) -> [Int] {
        candidates.filter { cpu in
            cpu == kept
                || !kept.isIsolated && !cpu.isIsolated && cpu.node == kept.node
                    && uses[cpu.core, default: []].allSatisfy { $0.use == .frontEnd }
        }.map(\.number).sorted()
    }
}
