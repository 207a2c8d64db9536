// Orders this member's limit on the key-value store, and keeps the note for `trireme status` current.
import Glibc
import Logging
import Trireme
import TriremeAdmin
import TriremeKeyValue
import TriremeRESP
import TriremeRuntime

final class StoreWatch {
    private let host: ReplicaHost
    private let figures: [KeyValueFigures]
    private let server: RespServer?
    private let directory: String
    private let logger: Logger
    /// What this member's file allows each partition; 0: no limit.
    private let ownBytes: Int
    /// While a limit is in flight.
    private var client: Client?
    private var written: StoreNote?
    private var loggedBytes: Int = 0
    private var dueAt: ContinuousClock.Instant = .now

    init(
        _ host: ReplicaHost, _ figures: [KeyValueFigures], _ server: RespServer?, mebibytes: Int?, directory: String,
        logger: Logger
    ) {
        (self.host, self.figures, self.server, self.directory, self.logger) = (host, figures, server, directory, logger)
        ownBytes = ((mebibytes ?? 0) << 20) / figures.count
    }

    func review(for site: AdminSite?) {
        guard !host.isWitness else { return }
        let (report, quota) = (host.board.report, figures[0].quota)
        order(report, quota)
        guard .now >= dueAt || (quota.lowest ?? 0) * figures.count != loggedBytes else { return }
        // A start changes everything within a moment.
        if report.readiness == .ready { dueAt = .now + .seconds(1) }
        let note = note(report, quota)
        if exchange(&loggedBytes, with: note.limitBytes) != note.limitBytes {
            logger.notice(
                "store: \(loggedBytes == 0 ? "no limit" : "a limit of " + StoreNote.mebibytes(loggedBytes)) is in force"
            )
        }
        site?.show(note)
        if note != written, note.write(in: directory) { written = note }
    }

    /// Sets this member's limit, and lifts those of members that hold no store any more. What fails is found again at the next review.
    private func order(_ report: ReplicaReport, _ quota: KeyValueQuota) {
        guard client?.outstanding ?? 0 == 0 else {
            client?.collect { _, _ in }
            return
        }
        client = nil
        func wanted(_ id: Int) -> Int {
            let role = report.members.dropFirst(id).first?.role ?? .vacant
            return role == .vacant || role == .witness ? 0 : id == report.me ? ownBytes : quota[id]
        }
        guard report.readiness == .ready, Self.hasLimits(report),
            let id = (0..<KeyValueQuota.members).first(where: { wanted($0) != quota[$0] })
        else { return }
        client = try? host.client(outstanding: 1)
        KeyValueQuota.command(member: id, partitionBytes: wanted(id)).withUnsafeBytes {
            _ = try? client?.submit($0, tag: 0)
        }
    }

    private static func hasLimits(_ report: ReplicaReport) -> Bool {
        report.versions.machine >= KeyValueQuota.firstVersion
    }

    private func note(_ report: ReplicaReport, _ quota: KeyValueQuota) -> StoreNote {
        var note = StoreNote(processID: getpid())
        (note.keys, note.bytes) = (figures.reduce(0) { $0 + $1.keys }, figures.reduce(0) { $0 + $1.usedBytes })
        (note.connections, note.connectionsMaximum) = server?.connections ?? (0, 0)
        if ownBytes > 0, report.readiness == .ready, !Self.hasLimits(report) {
            note.warnings.append(
                "storeMebibytes is not in force: run this release on every member, without the setting \"level\"")
        }
        guard let lowest = quota.lowest else { return note }
        note.limitBytes = lowest * figures.count
        note.fullPercent = 100 * (figures.map(\.usedBytes).max() ?? 0) / lowest
        if note.fullPercent >= 90 {
            note.warnings.append(
                "the store is \(note.fullPercent) % full, and a write beyond its limit gets OOM: delete keys, or raise storeMebibytes at every member"
            )
        }
        if quota[report.me] == ownBytes, ownBytes != lowest {
            let members = Configuration.list("member", (0..<KeyValueQuota.members).filter { quota[$0] == lowest })
            note.warnings.append(
                "the lower storeMebibytes of \(members) is in force: start all members with the same setting")
        }
        return note
    }
}
