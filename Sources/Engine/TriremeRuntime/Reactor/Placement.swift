// Which threads run where, and what a reactor does when there is nothing to do.
import CTrireme

/// How a thread idles. `block` costs a wake-up (about 5 µs) and no processor; `spin` costs a core and no wake-up.
public enum IdleStrategy: Sendable, Equatable {
    /// Sleeps in the kernel until something arrives.
    case block
    /// For shared processors: lets other threads run between two polls. It polls for so long after its last work, and while its clients wait
    /// for a decision, as far as that pays (``PollBudget``). Under a light load in memory it sleeps in short naps (``Idling``).
    case yielding(spinNanoseconds: UInt64)
    /// Polls for a while, then sleeps.
    case adaptive(spinNanoseconds: UInt64)
    /// Never sleeps. For machines with a core to spare for each thread.
    case spin
}

/// A processor of the machine, as far as threads care.
public struct HostProcessor: Sendable, Equatable {
    public var number: Int
    /// Its NUMA node.
    public var node: Int
    /// The lowest number among the threads of its core. The others add less than a core.
    public var core: Int

    public init(_ number: Int, node: Int = 0, core: Int? = nil) {
        self.number = number
        self.node = node
        self.core = core ?? number
    }

    /// Those that this process may use (its affinity mask), ascending.
    public static var here: [HostProcessor] {
        Placement.processors.map {
            HostProcessor($0, node: Int(trm_cpu_node(Int32($0))), core: Int(trm_cpu_core(Int32($0))))
        }
    }
}

/// Which thread runs where.
public struct Placement: Sendable, Equatable {
    /// Processors that this process may use (its affinity mask), ascending.
    public static var processors: [Int] {
        var numbers = [Int32](repeating: 0, count: Int(trm_cpu_count()))
        let count = trm_cpu_list(&numbers, Int32(numbers.count))
        return numbers.prefix(Int(count)).map(Int.init)
    }

    /// The processor of the reactor's thread; nil leaves it to the kernel.
    public var reactorCPU: Int?
    /// Those of threads that execute beside it, in this order; what is missing is left to the kernel.
    public var executionCPUs: [Int] = []
    /// NUMA node of the buffers; nil takes the one that the thread runs on.
    public var node: Int?
    public var idle: IdleStrategy
    /// Processors that this replica's threads may keep busy: its share where several replicas use the same ones.
    public var share = 1

    public init(reactorCPU: Int? = nil, node: Int? = nil, idle: IdleStrategy = .block) {
        self.reactorCPU = reactorCPU
        self.node = node
        self.idle = idle
    }

    /// Lets the reactor poll for so long after its last work; with 0 it never polls.
    public mutating func poll(forNanoseconds nanoseconds: UInt64) {
        if nanoseconds == 0 {
            idle = .block
        } else if share >= Self.pinnedShare {
            idle = .adaptive(spinNanoseconds: nanoseconds)
        } else {
            idle = .yielding(spinNanoseconds: nanoseconds)
        }
    }

    /// With so many processors for a replica its threads keep to their own, and poll before they sleep.
    private static let pinnedShare = 4

    /// The default where a process may use these processors, or a quota of them, shared by so many replicas: with fewer than four for each
    /// replica the kernel places the threads, and a reactor polls only for a decision; with more, each has a processor and polls before it sleeps.
    /// A quota names no processors, and other containers use the same ones, so nothing is pinned then. Polling would use up a small quota.
    ///
    /// A replica keeps to one NUMA node, with its threads, buffers and state; replicas take nodes in rotation.
    ///
    /// - Parameters:
    ///   - replica: its place among the replicas of this host, from 0 on.
    ///   - firstCore: which of its cores the reactor gets. Members in containers of one host each seem to be alone, and must not all take one core.
    public static func standard(
        _ host: [HostProcessor], quota: Int? = nil, replicasHere: Int, replica: Int, firstCore: Int = 0
    ) -> Placement {
        let replicas = max(1, replicasHere)
        var placement = Placement(idle: quota == nil ? .yielding(spinNanoseconds: 0) : .block)
        placement.share = max(1, min(host.count, quota ?? .max) / replicas)
        guard placement.share >= pinnedShare else {
            if replicas == 1, quota == nil { placement.executionCPUs = host.map(\.number).reversed() }
            return placement
        }
        placement.idle = .adaptive(spinNanoseconds: 50_000)
        guard quota == nil else { return placement }

        // A container may have little of a node.
        let nodes = Dictionary(grouping: host, by: \.node).filter { $0.value.count >= pinnedShare }
            .sorted { $0.key < $1.key }
        guard !nodes.isEmpty else { return placement }
        let (node, onNode) = nodes[replica % nodes.count]
        let cores = Set(onNode.map(\.core)).sorted()
        let sharers = replicas / nodes.count + (replica % nodes.count < replicas % nodes.count ? 1 : 0)
        let share = cores.count / max(1, sharers)
        let first = replica / nodes.count * share
        guard share > 0, first + share <= cores.count else { return placement }
        let own = Set(cores[first..<first + share])
        // Each core's first thread comes before all second ones.
        let mine = onNode.filter { own.contains($0.core) }.map(\.number).sorted {
            (own.contains($0) ? 0 : 1, $0) < (own.contains($1) ? 0 : 1, $1)
        }
        placement.share = mine.count
        let reactor = mine[firstCore % min(share, mine.count)]
        placement.reactorCPU = reactor
        placement.executionCPUs = mine.filter { $0 != reactor }
        placement.node = nodes.count > 1 ? node : nil
        return placement
    }
}
