// `trireme member resync`: a replica whose state differs takes the majority's.
import ArgumentParser
import Glibc
import TriremeCLISupport
import TriremeReports
import TriremeRuntime
import TriremeTerminal

struct MemberResync: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "resync",
        abstract: "Replace a replica's state by the majority's, after they were found to differ.",
        discussion: """
            Ask the replica whose state is wrong; trireme status says which one that is. It fetches a snapshot from the majority, and \
            serves again. Its own state is discarded: copy its directory first if you want to look for the cause.
            """)

    @OptionGroup var replica: RunningReplica
    @Option(help: ArgumentHelp("The member whose state is right, where no majority agrees.", valueName: "id"))
    var from: Int?

    func run() throws {
        do {
            let replica = try replica.link()
            let ticket = try replica.ask("resync" + (from.map { " \($0)" } ?? ""))
            var progress = ByteProgress()
            while try replica.ask("resynced \(ticket)") != "yes" {
                if let report = try replica.page().report { progress.wait(Chronicle.progress(report)) }
                usleep(20_000)
            }
            Terminal.say("This replica has \(from.map { "the state of replica \($0)" } ?? "the majority's state") now.")
        } catch {
            throw fail("member resync", error)
        }
    }
}
