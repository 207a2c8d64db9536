// The executable `trireme-simulator`. `trireme` execs it for `simulate` and `explore`, so its help and errors say `trireme`.
import ArgumentParser
import TriremeCLISupport
import TriremeConfiguration

@main
package struct SimulatorMain: ParsableCommand {
    package static let configuration = CommandConfiguration(
        commandName: "trireme", abstract: "The simulator and the explorer of Trireme.", version: TriremeVersion.text,
        subcommands: [Simulate.self, Explore.self])

    package init() {}
}
