// `trireme change`: what a cluster with shards is doing for its operators, and how to stop that.
import ArgumentParser
import TriremeCLISupport
import TriremeShards
import TriremeTerminal

struct ChangeCommand: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "change",
        abstract: "Show the moves, drains and other changes that a cluster with shards is making, or cancel one.",
        subcommands: [ChangeList.self, ChangeCancel.self])
}

struct ChangeList: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "list", abstract: "Show each running change with its name, its progress and what it waits for.")
    @OptionGroup var host: RunningHost

    func run() throws {
        do {
            let changes = try host.link().runningChanges()
            for change in changes { Terminal.say("\(change.name): \(change.summary)") }
            if changes.isEmpty { Terminal.say("No change is running.") }
        } catch { throw fail("change list", error) }
    }
}

struct ChangeCancel: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "cancel", abstract: "Stop a change, and wait until it has stopped.",
        discussion:
            "Ranges and replicas that have moved stay where they are. A host or a shard that is being added is removed."
    )
    @Argument(help: ArgumentHelp("As trireme change list shows it, such as drain-host-0.", valueName: "name"))
    var name: String
    @OptionGroup var host: RunningHost
    @Flag(help: "Say what would happen, and change nothing.") var dryRun: Bool = false

    func run() throws {
        do {
            Interruption.hold()
            let link = try host.link()
            let changes = try link.runningChanges()
            guard let change = changes.first(where: { $0.name == name || $0.name + ":" == name }) else {
                let advice =
                    changes.isEmpty
                    ? "none is running, so it may have finished"
                    : "name one of " + changes.map(\.name).joined(separator: ", ")
                throw CLIError("no running change is called \"\(String(name.prefix(40)).printable)\": \(advice)")
            }
            let run = try ChangeRun(
                ClusterChange(words: change.cancellation.split(separator: " ")[...]), at: link, isDryRun: dryRun)
            guard !dryRun else { return }
            try run.wait()
            Terminal.say("\(change.name) is cancelled.")
        } catch { throw fail("change cancel", error) }
    }
}

extension ReplicaLink {
    fileprivate func runningChanges() throws -> [(name: String, cancellation: String, summary: String)] {
        let parts: [String] = try askAboutDirectory("changes")
        return stride(from: 0, to: parts.count - 2, by: 3).map { (parts[$0], parts[$0 + 1], parts[$0 + 2]) }
    }
}
