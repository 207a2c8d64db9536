// `trireme status --watch`: how the replicas fare, written anew each second.
import Glibc
import TriremeAdmin
import TriremeReports
import TriremeRuntime
import TriremeTerminal

extension Status {
    func showForEver(_ source: StatusSource) throws {
        // In a file or a pipe one picture follows the other.
        let isTerminal = isatty(STDOUT_FILENO) == 1
        var rates = Rates()
        var hasAnswered = false
        while true {
            var lines: [String]
            do {
                lines =
                    switch try source.read() {
                    case .replicas(let pages): rates.lines(pages, isBrief: isBrief)
                    case .hosts(let hosts, _): hosts.flatMap { rates.lines($0) + [""] }.dropLast()
                    }
                hasAnswered = true
            } catch let error as CountersPageError {
                lines = [error.description]
            } catch let error as RemoteReplica.NoAnswer {
                guard !error.isInterruption else { return }
                // An address that has never answered is probably wrong.
                guard hasAnswered else { throw error }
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

    /// Adds what was executed since the picture before.
    private struct Rates {
        private var earlier: [String: (executed: UInt64, reads: UInt64)] = [:]

        mutating func lines(_ pages: [StatusPage], isBrief: Bool) -> [String] {
            guard !pages.isEmpty else { return ["no replica has run here yet"] }
            var lines = (isBrief ? Status.briefLines(pages) : Status.reportLines(pages)) + pages.flatMap(\.warnings)
            for page in pages {
                guard let rise = rise(of: page.subject, page["executedCommands"], page["readsAnswered"]), page.isLive
                else { continue }
                lines.append(
                    "\(page.subject) executes \(Format.grouped(rise.executed)) commands/s and answers \(Format.grouped(rise.reads)) reads/s"
                )
            }
            return lines
        }

        mutating func lines(_ host: HostStatus) -> [String] {
            var lines = host.lines
            for (place, shard) in host.shards.enumerated() {
                guard let rise = shard.executedCommands.flatMap({ rise(of: "\(host.host) \(shard.shard)", $0, 0) })
                else { continue }
                lines[place] += ": \(Format.grouped(rise.executed)) commands/s"
            }
            return lines
        }

        private mutating func rise(of subject: String, _ executed: UInt64, _ reads: UInt64) -> (
            executed: UInt64, reads: UInt64
        )? {
            guard let before = earlier.updateValue((executed, reads), forKey: subject), before.executed <= executed,
                before.reads <= reads
            else { return nil }
            return (executed - before.executed, reads - before.reads)
        }
    }
}
