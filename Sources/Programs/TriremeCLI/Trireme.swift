// The command line: parses, and hands over. One file for each subcommand.
import ArgumentParser
import TriremeBenchCommand
import TriremeCLISupport
import TriremeCommands
import TriremeConfiguration
import TriremeStore

@main
package struct TriremeCommand: ParsableCommand {
    package static let configuration = CommandConfiguration(
        commandName: "trireme",
        abstract: "State machine replication over multicast: measure it, run it, look into it.",
        version: TriremeVersion.text,
        subcommands: [Bench.self, BenchCores.self, BenchRecovery.self, BenchSnapshot.self, BenchCatchUp.self]
            + [BenchTyped.self, BenchShards.self] + ServerCommands.operating(StoreService.self)
            + SimulatorExecutable.subcommands
            + ServerCommands.inspecting
            + [
                Tune.self, BenchDaemonCommand.self, BenchReplicaCommand.self, BenchReceiverCommand.self,
                BenchShardHost.self,
            ])

    package init() {}

    package static func main() {
        let arguments = Array(CommandLine.arguments.dropFirst())
        guard let subcommand = SimulatorExecutable.subcommand(in: arguments) else { return main(arguments) }
        // A shell's code for a command that is not found: 1 would say that a check has failed.
        do { try SimulatorExecutable.exec() } catch { exit(withError: fail(subcommand, error, code: 127)) }
    }
}
