// The command line: parses, and hands over. One file for each subcommand.
import ArgumentParser
import TriremeCLISupport
import TriremeServerCommands

@main
package struct TriremeCommand: ParsableCommand {
    package static let configuration = CommandConfiguration(
        commandName: "trireme",
        abstract: "State machine replication over multicast: measure it, run it, look into it.",
        version: TriremeVersion.text,
        subcommands: [Bench.self, BenchCores.self, BenchRecovery.self, BenchSnapshot.self, BenchCatchUp.self]
            + ServerCommands.operating + [Simulate.self, Explore.self] + ServerCommands.inspecting
            + [Tune.self, BenchDaemonCommand.self, Keygen.self, BenchReplicaCommand.self, BenchReceiverCommand.self])

    package init() {}
}
