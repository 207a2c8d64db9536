// `trireme bench-typed`: what a typed service costs beside a raw state machine.
import ArgumentParser
import CAllocations
import Trireme
import TriremeBench
import TriremeBenchSuite
import TriremeCLISupport
import TriremeTerminal

struct BenchTyped: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "bench-typed",
        abstract: "Measure what a typed service costs beside a raw one.",
        discussion: """
            Runs three replicas in memory and one client thread in this process, with commands of 64 bytes of integers. The service is \
            written in the raw layer, with a struct as its command, and with an enum. They take turns.
            """)

    @Option(help: ArgumentHelp("How often to measure each; the medians count.", valueName: "n"))
    var rounds = 7
    @Option(help: ArgumentHelp("How long to measure each time.", valueName: "seconds"))
    var seconds = 1.5

    func validate() throws {
        guard rounds >= 1, seconds > 0, seconds <= 3_600 else {
            throw ValidationError("--rounds must be 1 or more, and --seconds above 0 and at most 3600")
        }
    }

    func run() throws {
        trm_count_allocations()
        let bench = TypedBench(seconds: seconds, allocations: { trm_allocations() })
        do {
            let rounds = try (0..<rounds).map { _ in
                try TypedBench.Layer.allCases.map { layer in try blocking { try await bench.measure(layer) } }
            }
            let rows = TypedBench.Layer.allCases.enumerated().map { place, layer in
                let ratios = rounds.map { $0[place].nanoseconds / $0[0].nanoseconds }.sorted()
                return [
                    layer.rawValue, Format.fixed(median(rounds.map { $0[place].nanoseconds }), 0),
                    "\(Format.fixed(median(ratios), 2)) (\(Format.fixed(ratios[0], 2)) to \(Format.fixed(ratios[ratios.count - 1], 2)))",
                    Format.fixed(median(rounds.map { $0[place].allocations }), 4),
                ]
            }
            for line in Format.table([["for a command", "CPU ns", "times raw", "allocations"]] + rows) {
                Terminal.say(line)
            }
        } catch {
            throw fail("bench-typed", error, code: 2)
        }
    }

    private func median(_ values: [Double]) -> Double { values.sorted()[values.count / 2] }
}
