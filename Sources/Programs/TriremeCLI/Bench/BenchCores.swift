// `trireme bench-cores`: what more processors do for one replica.
import ArgumentParser
import Trireme
import TriremeBench
import TriremeBenchSuite
import TriremeCLISupport
import TriremeRuntime
import TriremeTerminal

struct BenchCores: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "bench-cores",
        abstract: "Measure what more CPUs do for one replica.",
        discussion: """
            Runs one replica in memory with a state machine that computes for 0.1, 0.5, 1 and 5 µs a command: on the reactor's thread \
            (fused), on a thread of its own (split), in as many partitions as there are CPUs, and as Trireme chooses by itself.
            """)

    @Option(help: ArgumentHelp("Partitions, 2 to 64 (default: the CPUs of this process).", valueName: "n"))
    var cores: Int?
    @Option(help: ArgumentHelp("How often to measure each; the medians count.", valueName: "n"))
    var rounds = 5
    @Option(help: ArgumentHelp("How long to measure each time.", valueName: "seconds"))
    var seconds = 1.5
    @OptionGroup var output: ResultFiles

    private var partitions: Int { cores ?? max(2, min(64, Placement.processors.count)) }

    func validate() throws {
        guard (2...64).contains(partitions) else {
            throw ValidationError("--cores is \(partitions); 2 to 64 are possible")
        }
        guard rounds >= 1, seconds > 0, seconds <= 3_600 else {
            throw ValidationError("--rounds must be 1 or more, and --seconds above 0 and at most 3600")
        }
    }

    func run() throws {
        do {
            var bench = CoresBench(
                cores: partitions, signals: SignalWatch())
            bench.rounds = rounds
            bench.seconds = seconds
            let result = try bench.run { Terminal.complain($0) }
            for line in result.lines { Terminal.say(line) }
            try output.write(json: result.json, html: result.html)
        } catch {
            throw fail("bench-cores", error, code: 2)
        }
    }
}
