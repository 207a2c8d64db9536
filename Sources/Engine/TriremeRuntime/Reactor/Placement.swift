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

/// Which thread runs where.
public struct Placement: Sendable, Equatable {
    /// Processors that this process may use (its affinity mask), ascending.
    public static var processors: [Int] {
        var numbers = [Int32](repeating: 0, count: 1_024)
        let count = trm_cpu_list(&numbers, Int32(numbers.count))
        return numbers.prefix(Int(count)).map(Int.init)
    }

    /// The processor of the reactor's thread; nil leaves it to the kernel.
    public var reactorCPU: Int?
    /// Those of threads that execute beside it, in this order; what is missing is left to the kernel.
    public var executionCPUs: [Int] = []
    /// Those that are kept for the threads that serve clients; empty: any.
    public var frontEndCPUs: [Int] = []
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

    /// Keeps the calling thread on ``frontEndCPUs``. Threads that it starts inherit that, so no thread of an embedder's process calls this.
    package func confineFrontEnd() { _ = trm_thread_confine(frontEndCPUs.map { Int32($0) }, Int32(frontEndCPUs.count)) }
}
