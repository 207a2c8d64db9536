// The command line: parses, and hands over. One file for each subcommand.
import ArgumentParser
import Trireme
import TriremeBench

@main
package struct TriremeCommand: ParsableCommand {
    package static let configuration = CommandConfiguration(
        commandName: "trireme",
        abstract: "State machine replication over multicast: measure it, run it, look into it.",
        version: TriremeVersion.text,
        subcommands: [
            Bench.self, BenchCores.self, BenchRecovery.self, BenchSnapshot.self, BenchCatchUp.self, Serve.self,
            Cluster.self,
            Status.self, Member.self, BackupCommand.self, RestoreCommand.self, RecoverCommand.self, Simulate.self,
            Explore.self,
            LogCommand.self,
            QuorumsCommand.self, Tune.self, BenchDaemonCommand.self, Keygen.self, BenchReplicaCommand.self,
            BenchReceiverCommand.self,
        ])

    package init() {}
}

/// CHANGELOG.md begins with it.
package enum TriremeVersion {
    package static let text = "0.2.0"
}

/// Prints what went wrong, in the one form that all subcommands share, and ends with the code.
func fail(_ subcommand: String, _ error: any Error, code: Int32 = 1) -> ExitCode {
    let lines = "\(error)".split(separator: "\n", omittingEmptySubsequences: false).map { String($0).printable }
    Terminal.complain("trireme \(subcommand): " + lines.joined(separator: "\n"))
    return ExitCode(code)
}
