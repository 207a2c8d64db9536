// What every change of hosts or shards does at the terminal: plan, begin, and show progress. The cluster does the work.
import Glibc
import TriremeAdmin
import TriremeControl
import TriremeCore
import TriremeShards
import TriremeTerminal

struct ChangeRun {
    static let discussion: String =
        "The cluster finishes the change by itself, also if this command or the host that it asks dies. Repeat the command to follow it again."

    let link: any ReplicaLink
    /// The number of the host or the shard.
    let id: Int
    /// `trireme cluster` starts the hosts.
    let isLocalCluster: Bool
    private let change: ClusterChange

    /// Says what the change does, and begins it unless this is a dry run.
    init(_ change: ClusterChange, at host: @autoclosure () throws -> any ReplicaLink, isDryRun: Bool) throws {
        Interruption.hold()
        let link = try host()
        let lines = try link.askAboutDirectory("\(isDryRun ? "plan" : "begin")-change \(change.words)")
        guard lines.count > 2, let id = Int(lines[0]) else {
            throw CLIError("the host's answer is not understood: use the program that the host runs")
        }
        (self.link, self.id, self.change, isLocalCluster) = (link, id, change, lines[1] == "local")
        lines.dropFirst(2).forEach(Terminal.say)
        if isDryRun { Terminal.say("This was a dry run, so nothing was changed.") }
    }

    func wait() throws {
        var progress = ByteProgress()
        while true {
            try Self.checkIsNotInterrupted()
            let line: String
            do { line = try link.ask("change-progress \(id) \(change.words)") } catch {
                try Self.checkIsNotInterrupted()
                guard (try? link.ask("shards")) == nil else { throw error }
                throw CLIError(
                    "the host has stopped answering, and the cluster goes on with the change: repeat the command at any host to follow it"
                )
            }
            guard line != "done" else { return }
            progress.wait(line)
            usleep(100_000)
        }
    }

    private static func checkIsNotInterrupted() throws {
        guard Interruption.isPending else { return }
        throw CLIError(
            "it was interrupted, and the cluster goes on with the change: trireme change list shows it, and trireme change cancel stops it"
        )
    }

    /// Refuses what would not be one word of a request.
    static func check(_ value: String?, option: String, needed: String) throws {
        guard let value, value.isEmpty || value == "-" || value.contains(where: \.isWhitespace) else { return }
        throw CLIError("\(option) is \"\(String(value.prefix(100)).printable)\"; \(needed) is needed")
    }
}

extension ReplicaLink {
    /// Of a host. Returns the lines of its answer.
    func askAboutDirectory(_ request: String) throws -> [String] {
        try ask(request).split(separator: "\t").map(String.init)
    }
}
