// Tells the other members what this replica asks of clients, and keeps the note for `trireme status` current.
import Glibc
import Trireme
import TriremeAccess
import TriremeAdmin

struct AccessWatch {
    private let host: ReplicaHost
    private let access: Access
    private let directory: String
    private let own: String
    private var written: AccessNote?
    private var dueAt: ContinuousClock.Instant = .now

    init(_ host: ReplicaHost, _ access: Access, directory: String) {
        (self.host, self.access, self.directory) = (host, access, directory)
        own = AccessNote.word(needsUsers: access.needsUsers, tls: access.tls)
        host.announce(access: own)
    }

    mutating func review() {
        guard .now >= dueAt else { return }
        dueAt = .now + .seconds(1)
        let report = host.board.report
        var words: [Int: String] = [:]
        for id in report.ids { words[id] = id == report.me ? own : host.access(of: id, in: report) }
        let note = AccessNote(
            processID: getpid(), words: words, silent: report.ids.filter { words[$0] == nil },
            warnings: access.refusals + access.warnings)
        if note != written, note.write(in: directory) { written = note }
    }
}
