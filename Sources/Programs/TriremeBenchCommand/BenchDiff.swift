// `trireme bench diff`: two reports side by side.
import ArgumentParser
import TriremeBench
import TriremeCLISupport
import TriremeTerminal

struct BenchDiff: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "diff",
        abstract: "Show what differs between two reports of trireme bench --json.",
        discussion: """
            First the options and hosts that differ, then the figures with their ratio, then counters that changed much. The speed of a \
            machine wanders: compare with trireme bench --versus before you believe a small difference.
            """)

    @Argument(help: ArgumentHelp("The earlier report.", valueName: "before.json"))
    var before: String
    @Argument(help: ArgumentHelp("The later one. A report of --versus has both.", valueName: "after.json"))
    var after: String?

    func run() throws {
        do {
            for line in try ReportDifference(before, after).lines { Terminal.say(line) }
        } catch {
            throw fail("bench diff", error, code: 2)
        }
    }
}
