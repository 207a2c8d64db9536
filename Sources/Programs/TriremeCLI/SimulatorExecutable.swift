// `trireme simulate` and `trireme explore` run in a second executable, so that neither a server nor a benchmark has to build them.
import ArgumentParser
import FoundationEssentials
import Glibc
import TriremeCLISupport
import TriremeTerminal

enum SimulatorExecutable {
    private static let name = "trireme-simulator"

    /// Placeholders, which list the two subcommands in `trireme --help`. They never run.
    static let subcommands: [any ParsableCommand.Type] = [Simulate.self, Explore.self]

    private struct Simulate: ParsableCommand {
        static let configuration = CommandConfiguration(commandName: "simulate", abstract: SimulatorAbstract.simulate)
    }
    private struct Explore: ParsableCommand {
        static let configuration = CommandConfiguration(commandName: "explore", abstract: SimulatorAbstract.explore)
    }

    /// The subcommand of the second executable that the arguments run or ask about, as in `trireme help simulate`.
    static func subcommand(in arguments: [String]) -> String? {
        let word = arguments.first { $0 != "help" }
        return subcommands.contains { $0.configuration.commandName == word } ? word : nil
    }

    /// Replaces this process by the executable beside it, with the same arguments.
    static func exec() throws -> Never {
        let own = try FileManager.default.destinationOfSymbolicLink(atPath: "/proc/self/exe")
        let path = URL(filePath: own).deletingLastPathComponent().appending(path: name).path
        execv(path, CommandLine.unsafeArgv)
        let error = errno
        throw CLIError(
            error == ENOENT
                ? "\(path) is missing: build it with `make simulator`, or copy it there from where this trireme came from"
                : "\(path) cannot be started (\(String(cString: strerror(error))))")
    }
}
