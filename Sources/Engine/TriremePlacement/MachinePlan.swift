// What the planner has decided, and how the log, `trireme status` and reports say it.
import TriremeRuntime

package struct MachinePlan: Sendable, Equatable {
    package struct Interrupts: Sendable, Equatable {
        package let card: NetworkCard
        /// The card's interrupts take these in turn.
        package let cpus: [Int]
    }

    /// In the order of the planner's replicas.
    package var placements: [Placement] = []
    /// For each replica, why it has its NUMA node; empty where there was no choice.
    package var nodeReasons: [String] = []
    package var interrupts: [Interrupts] = []
    package var reasons: [String] = []
    /// What costs speed, and how to fix it.
    package var warnings: [String] = []
}

extension Placement {
    package var sentence: String {
        var parts = ["reactor on \(CPUList.words(reactorCPU.map { [$0] } ?? []))"]
        if !executionCPUs.isEmpty { parts.append("execution on \(CPUList.words(executionCPUs))") }
        if !frontEndCPUs.isEmpty { parts.append("\(CPUList.words(frontEndCPUs)) for clients") }
        if let node { parts.append("buffers on node \(node)") }
        return parts.joined(separator: ", ")
    }

    package var idleWords: String {
        switch idle {
        case .block: "sleeps when idle"
        case .spin: "never sleeps"
        case .yielding(0): "polls only for a decision"
        case .yielding(let nanoseconds), .adaptive(let nanoseconds): "polls for \(nanoseconds / 1_000) µs"
        }
    }
}
