// What the help of both executables says about the subcommands of `trireme-simulator`.

package enum SimulatorAbstract {
    package static let simulate = "Run the engine under simulated networks, disks and faults."
    package static let explore = "Try every interleaving of a small configuration of the core."
}
