// What more processors do for one replica: the same commands executed by the reactor, by a thread of its own, and in partitions.
import Trireme
import TriremeBench
import TriremeCLISupport
import TriremeTerminal

package struct CoresBench {
    /// Microseconds of computing for each command.
    package static let costs = [0.1, 0.5, 1, 5]

    /// How the replica executes.
    package enum Way: String, CaseIterable, Sendable {
        case fused, partitions, split
        /// What Trireme chooses, with as many partitions.
        case automatic

        var execution: Configuration.Execution { Configuration.Execution(rawValue: rawValue)! }
    }
    package struct Run: Sendable {
        package var commandsPerSecond: Double
        /// Processor time that a command takes beside its execution, in nanoseconds.
        package var orderNanoseconds: Double
        package init(commandsPerSecond: Double, orderNanoseconds: Double) {
            self.commandsPerSecond = commandsPerSecond
            self.orderNanoseconds = orderNanoseconds
        }
    }

    /// Processors to use: as many partitions.
    package var cores: Int
    package var rounds = 5
    package var seconds = 1.5
    private let signals: SignalWatch

    package init(cores: Int, signals: SignalWatch) {
        self.cores = cores
        self.signals = signals
    }

    /// Measures all ways by turns, so that a machine whose speed wanders is as fair as it can be.
    package func run(_ say: (String) -> Void) throws -> CoresResult {
        var result = CoresResult(cores: cores, routeNanoseconds: CounterRouting.nanoseconds(partitions: cores))
        for cost in Self.costs {
            // The same for all runs: found anew for each, it would differ as the machine's speed does.
            let labour = Labour(microseconds: cost)
            for round in 1...rounds {
                for way in Way.allCases {
                    let run = try measure(cost, labour, way)
                    result.add(run, cost: cost, way: way)
                    say(
                        "\(Format.significant(cost)) µs, round \(round), \(way): \(Format.grouped(Int(run.commandsPerSecond))) commands/s"
                    )
                }
            }
        }
        return result
    }

    private func measure(_ cost: Double, _ labour: Labour, _ way: Way) throws -> Run {
        var options = BenchOptions()
        options.replicas = 1
        options.durability = .memory
        options.seconds = seconds
        // Long enough for Trireme to choose.
        options.warmUpSeconds = 0.7
        options.commandMicroseconds = cost
        options.labour = labour
        options.execution = way.execution
        options.partitions = way == .partitions || way == .automatic ? cores : 1
        options.isQuiet = true
        let run = BenchRun(options, service: .counter, signals: signals)
        let result = try run.result()
        guard result.commands > 0 else { throw CLIError("no command was executed in \(seconds) seconds") }
        let timed = StageTable(result.counters).share(of: .execute)
        return Run(
            commandsPerSecond: result.commandsPerSecond,
            orderNanoseconds: (1 - timed) * 1e9 / result.commandsPerSecond)
    }
}

/// What finding its partition costs for a command: each thread that executes pays it for every command.
private enum CounterRouting {
    static func nanoseconds(partitions: Int) -> Double {
        let load = CounterSource(lane: 0, commandBytes: 64)
        let count = load.count(fitting: 61_312)
        var commands: [[UInt8]] = []
        let memory = UnsafeMutableRawPointer.allocate(byteCount: 64, alignment: 64)
        defer { memory.deallocate() }
        for _ in 0..<count {
            _ = load.fill(memory, count: 1)
            commands.append(Array(UnsafeRawBufferPointer(start: memory, count: 64)))
        }
        let batch = CommandBatch(commands, isPacked: true)
        var routes = [UInt8](repeating: 0, count: count)
        let rounds = 2_000
        let clock = ContinuousClock()
        let took = clock.measure {
            for _ in 0..<rounds {
                routes.withUnsafeMutableBufferPointer {
                    _ = Counter.route(batch, among: partitions, into: $0.baseAddress!)
                }
            }
        }
        return took / .nanoseconds(rounds * count)
    }
}
