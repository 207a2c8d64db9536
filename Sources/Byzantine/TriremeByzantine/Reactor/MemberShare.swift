// What a member's thread and the embedder's tasks share. Any thread.
import CTrireme
import Logging
import Synchronization
import TriremeCore
import TriremeStorage

final class MemberShare: Sendable {
    /// A logger that hangs must not use up the memory.
    private static let waitingLinesMaximum: UInt64 = 1_000

    let setup: MemberSetup
    let inbox: Inbox
    let events: EventStore
    private let published: Mutex<(status: ByzantineStatus, at: UInt64)>
    private let files: Mutex<(watch: FileWatch?, dueAt: UInt64, change: String?)> = Mutex((nil, 0, nil))
    private let logger: Logger
    /// Calls the logger and looks at the files. Both may be slow.
    private let relay: Relay

    init(_ setup: MemberSetup, logger: Logger) throws(TriremeError) {
        let configuration = setup.configuration
        inbox = try Inbox(batchBytes: setup.terms.batchBytes)
        events = EventStore(cluster: configuration.clusterID, limitBytes: configuration.feeds.eventBytes)
        published = Mutex((ByzantineStatus(id: setup.settings.me), 0))
        (self.setup, self.logger, relay) = (setup, logger, try Relay(name: "trireme-log"))
    }

    func log(_ level: Logger.Level, _ line: String) {
        if relay.backlog < Self.waitingLinesMaximum { relay.post { [logger] in logger.log(level: level, "\(line)") } }
    }

    var status: ByzantineStatus {
        var (status, at) = published.withLock { $0 }
        if status.isReady, trm_monotonic_nanoseconds().elapsed(since: at) > 2_000_000_000 {
            (status.isReady, status.stall) = (false, "its thread is held up, by the service or by a snapshot")
        }
        return status
    }
    func publish(_ status: ByzantineStatus, now: UInt64) { published.withLock { $0 = (status, now) } }

    func watch(_ watch: FileWatch) { files.withLock { $0.watch = watch } }
    /// An open file outlives its name, so a member could go on voting into files that no start will find.
    func checkFiles(now: UInt64) throws(TriremeError) {
        let (isDue, change) = files.withLock { files in
            defer { if now >= files.dueAt { files.dueAt = now + 250_000_000 } }
            return (now >= files.dueAt, files.change)
        }
        if let change {
            throw TriremeError(
                .dataDirectory,
                "data directory: \(change) while this member ran: move it back, or start with an empty directory and joins: true, but never with a copy"
            )
        }
        guard isDue, relay.backlog == 0 else { return }
        relay.post { [self] in
            var watch = files.withLock { $0.watch }
            let change = watch?.look()
            files.withLock { [watch] in ($0.watch, $0.change) = (watch, $0.change ?? change) }
        }
    }

    /// The member's thread calls it last.
    func end(failure: TriremeError?) {
        let reason = failure.map { TriremeError(.stopped, "the member has ended: \($0.message)", cause: $0) }
        inbox.close(reason)
        events.close(inbox.endReason)
        published.withLock { ($0.status.isReady, $0.status.failure) = (false, failure) }
        relay.flush(milliseconds: 200)
        relay.close()
    }
}
