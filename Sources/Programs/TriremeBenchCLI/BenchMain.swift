// trireme-bench: `trireme bench` alone, for the first figure on a machine that has built nothing yet.
import ArgumentParser
import TriremeBenchCommand
import TriremeConfiguration

@main
struct BenchMain: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "trireme", abstract: "The benchmark alone. `./run build` builds the binary with all commands.",
        version: TriremeVersion.text, subcommands: [Bench.self, BenchReplicaCommand.self])
}
