// How a subcommand ends with an error.
import ArgumentParser
import TriremeConfiguration
import TriremeTerminal

/// Prints what went wrong, in the one form that all subcommands share, and ends with the code.
package func fail(_ subcommand: String, _ error: any Error, code: Int32 = 1) -> ExitCode {
    let lines = "\(error)".split(separator: "\n", omittingEmptySubsequences: false).map { String($0).printable }
    Terminal.complain("\(Terminal.programName) \(subcommand): " + lines.joined(separator: "\n"))
    return ExitCode(code)
}
