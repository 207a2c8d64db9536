// The error of subcommands and their helpers.

/// Why a subcommand cannot do its work, in one sentence.
package struct CLIError: Error, Sendable, CustomStringConvertible {
    package let description: String
    package init(_ description: String) { self.description = description }
}
