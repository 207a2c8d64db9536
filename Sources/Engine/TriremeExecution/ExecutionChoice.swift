// How many threads execute, and when that changes. Pure: what was measured is a value.
import TriremeConfiguration
import TriremeRuntime

/// What a replica did since the last look, in nanoseconds.
package struct ExecutionLoad {
    package var elapsed: UInt64 = 0
    /// Processor time of the reactor's thread.
    package var reactor: UInt64 = 0
    /// Time in which commands were executed, on all threads, and how many there were.
    package var executing: UInt64 = 0
    package var commands: UInt64 = 0
    /// Counted by each thread that executed a part of them.
    package var batches: UInt64 = 0
    /// A thread has been in one call since the last look. Its time counts only when the call returns.
    package var isStalled: Bool = false

    package init(
        elapsed: UInt64 = 0, reactor: UInt64 = 0, executing: UInt64 = 0, commands: UInt64 = 0, batches: UInt64 = 0
    ) {
        self.elapsed = elapsed
        self.reactor = reactor
        self.executing = executing
        self.commands = commands
        self.batches = batches
    }

    /// How many batches a thread is given ahead: work for about so long, in which the reactor comes by. More would only let commands wait.
    private static let aheadNanoseconds: UInt64 = 3_000_000
    package var batchesAhead: Int {
        guard batches > 0 else { return EngineSettings.handedBatches }
        let perBatch = max(1, executing / batches)
        return Int(min(UInt64(EngineSettings.handedBatches), max(3, Self.aheadNanoseconds / perBatch)))
    }
}

package struct ExecutionChoice {
    let wanted: Configuration.Execution
    let partitions: Int
    /// Processors that this replica may use: its share of the machine's.
    let processors: Int
    /// The state machine's files have decided it, and not the configuration.
    package var isForFiles: Bool = false

    /// Threads beside the reactor that execute now; 0: the reactor does.
    package private(set) var threads = 0
    /// Looks in a row that spoke for another number.
    private var looks = 0
    /// Whether the state machine has left the reactor because it waits, as for its disk.
    private var hasWaited: Bool = false
    /// Of the last look at which commands were executed: what one costs, and what ordering it costs, in nanoseconds.
    private(set) var commandNanoseconds = 0.0
    private(set) var orderNanoseconds = 0.0

    package init(_ wanted: Configuration.Execution, partitions: Int, processors: Int) {
        self.wanted = wanted
        self.partitions = partitions
        self.processors = processors
        threads = initialThreads
    }
    private var initialThreads: Int {
        switch wanted {
        case .automatic, .fused: 0
        case .split: 1
        case .partitions: min(partitions, processors < Self.ownProcessor ? max(1, processors) : processors - 1)
        }
    }
    /// With so many processors one is left to the reactor.
    private static let ownProcessor = 4

    /// Whether ``review(_:)`` may ever say another number.
    package var mayChange: Bool { wanted == .automatic && processors > 1 && !hasGivenUp }
    /// The system gave no thread.
    private var hasGivenUp = false
    package mutating func giveUpThreads() {
        hasGivenUp = true
        change(to: 0)
    }
    /// Whether there may be threads beside the reactor.
    package var mayHaveThreads: Bool { mayChange || threads > 0 }

    /// Looks a tenth of a second apart.
    private static let looksBeforeThreads = 2
    private static let looksBeforeNone = 50
    /// One long wait falls into a single look, however long it is.
    private static let stallNanoseconds: UInt64 = 100_000_000

    /// Takes a look's figures and returns how many threads shall execute from here on.
    package mutating func review(_ load: ExecutionLoad) -> Int {
        note(load)
        guard mayChange, load.elapsed > 0 else { return threads }
        let elapsed = Double(load.elapsed)
        if threads == 0 {
            // Worth a thread's wake-ups where the reactor is busy, and a good part of that is execution.
            let isBusy = Double(load.reactor) > 0.5 * elapsed && Double(load.executing) > 0.15 * elapsed
            // Waiting takes no processor time, but the reactor can neither vote nor order meanwhile.
            hasWaited = Double(load.executing) > Double(load.reactor) + 0.1 * elapsed
            looks = isBusy || hasWaited ? looks + 1 : 0
            let hasStalled = load.executing > load.reactor + Self.stallNanoseconds
            if looks >= Self.looksBeforeThreads || hasStalled { change(to: bestThreads) }
        } else {
            // One thread could do it all with ease.
            let isIdle =
                !load.isStalled && Double(load.reactor + load.executing) < 0.3 * elapsed
                && (!hasWaited || Double(load.executing) < 0.03 * elapsed)
            looks = isIdle ? looks + 1 : 0
            if looks >= Self.looksBeforeNone { change(to: 0) }
        }
        return threads
    }
    private mutating func change(to threads: Int) {
        self.threads = threads
        looks = 0
    }
    private mutating func note(_ load: ExecutionLoad) {
        guard load.commands > 0 else { return }
        commandNanoseconds = Double(load.executing) / Double(load.commands)
        let ordering = load.reactor - min(load.reactor, threads == 0 ? load.executing : 0)
        orderNanoseconds = Double(ordering) / Double(load.commands)
    }
    private var bestThreads: Int {
        // On few processors the reactor shares them all if commands cost more than their order: else it would leave one half idle.
        let sharesAll = processors < Self.ownProcessor && commandNanoseconds > orderNanoseconds * Double(processors - 1)
        return min(partitions, sharesAll ? processors : processors - 1)
    }

    /// The present choice in one line, and why.
    package func sentence(isFirst: Bool) -> String {
        "execution: \(Self.describe(partitions: partitions, threads: threads)), \(reason(isFirst: isFirst))"
    }
    package static func describe(partitions: Int, threads: Int) -> String {
        let parts = partitions == 1 ? "the state machine" : "\(partitions) partitions"
        switch threads {
        case 0: return "fused (the reactor's thread executes \(parts))"
        case 1: return "split (a thread of its own executes \(parts))"
        default: return "partitions (\(threads) threads execute \(parts))"
        }
    }
    private func reason(isFirst: Bool) -> String {
        if hasGivenUp { return "since the system gave no thread" }
        if isForFiles { return "since the state machine has files" }
        guard wanted == .automatic else { return "as the configuration says" }
        guard mayChange else { return "since this replica has one CPU" }
        if isFirst { return "until the load calls for threads of its own" }
        if threads == 0 { return "since there is little to do" }
        if hasWaited { return "since the state machine waits, for a disk or for a CPU" }
        func time(_ nanoseconds: Double) -> String { "\((nanoseconds / 10).rounded() / 100) µs" }
        return "since a command takes \(time(commandNanoseconds)) to execute and \(time(orderNanoseconds)) to order"
    }
}

/// How a thread that executes waits for work: it polls for so long, then sleeps. `.max`: it never sleeps.
package struct ExecutionIdle: Sendable {
    package var spinNanoseconds: UInt64 = 0
    package init(_ strategy: IdleStrategy = .block) {
        spinNanoseconds =
            switch strategy {
            case .block, .yielding: 0
            case .adaptive(let nanoseconds): nanoseconds
            case .spin: .max
            }
    }
}
