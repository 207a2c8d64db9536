// `trireme tune undo`: puts back what `trireme tune apply` has replaced since the machine started.
import ArgumentParser
import TriremeCLISupport
import TriremeTerminal
import TriremeTuning

struct TuneUndo: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "undo", abstract: "Put back all values and interrupts that tune apply has changed.",
        discussion:
            "Needs root. The exit code is 1 when the kernel has refused a value. The next undo tries that one again.")

    /// A directory that stands for "/", for tests.
    @Option(help: .hidden) var root: String = "/"

    func run() throws {
        let host = HostSettings(root: root)
        guard var record = try? UndoRecord(of: host) else {
            throw fail("tune undo", TuningError("only root can read the former values: run it with sudo"))
        }
        if record.changes.isEmpty { Terminal.say("nothing to undo") }
        for change in record.changes.reversed() {
            do {
                // A card that was reset may have other interrupts now.
                if host.values(of: change.setting).contains(where: { $0.path == change.path && $0.value != change.old })
                {
                    try host.takeBack(change)
                    Terminal.say("\(change.setting.name) (\(change.path)) is \(change.old) again")
                }
                try record.remove(change)
            } catch {
                Terminal.complain("trireme tune undo: \(error)")
            }
        }
        if !record.changes.isEmpty { throw ExitCode(1) }
    }
}
