// `trireme status --watch`: how the replicas fare, written anew each second.
import Glibc
import TriremeAdmin
import TriremeReports
import TriremeRuntime
import TriremeTerminal

extension Status {
    func showForEver(_ read: () throws -> [StatusPage]) throws {
        // In a file or a pipe one picture follows the other.
        let isTerminal = isatty(STDOUT_FILENO) == 1
        var earlier: [String: (executed: UInt64, reads: UInt64)] = [:]
        while true {
            var lines: [String]
            do {
                let pages = try read()
                lines = Self.reportLines(pages) + pages.flatMap(\.warnings)
                if pages.isEmpty { lines = ["no replica has run here yet"] }
                for page in pages {
                    let (executed, reads) = (page["executedCommands"], page["readsAnswered"])
                    if let before = earlier[page.subject], before.executed <= executed, before.reads <= reads,
                        page.isLive
                    {
                        lines.append(
                            "\(page.subject) executes \(Format.grouped(executed - before.executed)) commands/s "
                                + "and answers \(Format.grouped(reads - before.reads)) reads/s")
                    }
                    earlier[page.subject] = (executed, reads)
                }
            } catch let error as CountersPageError {
                lines = [error.description]
            } catch let error as RemoteReplica.NoAnswer {
                guard !error.isInterruption else { return }
                // An address that has never answered is probably wrong.
                guard !earlier.isEmpty else { throw error }
                lines = [error.description]
            }
            let text = lines.joined(separator: "\n") + "\n"
            // From the upper left corner, and nothing of before below it.
            Terminal.write(isTerminal ? "\u{1B}[H\u{1B}[2J" + text : text + "\n", to: STDOUT_FILENO)
            // The network's library ignores SIGPIPE.
            var output = pollfd(fd: STDOUT_FILENO, events: 0, revents: 0)
            guard poll(&output, 1, 1_000) <= 0 else { return }
        }
    }
}
