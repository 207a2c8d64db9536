// What a member's thread and the embedder's tasks share. Any thread.
import Logging
import Synchronization

final class MemberShare: Sendable {
    /// A logger that hangs must not use up the memory.
    private static let waitingLinesMaximum: UInt64 = 1_000

    let setup: MemberSetup
    let inbox: Inbox
    let events: EventStore
    let status: Mutex<ByzantineStatus>
    private let logger: Logger
    /// Calls the logger, which may be slow.
    private let relay: Relay

    init(_ setup: MemberSetup, logger: Logger) throws(TriremeError) {
        let configuration = setup.configuration
        inbox = try Inbox(batchBytes: setup.terms.batchBytes)
        events = EventStore(cluster: configuration.clusterID, limitBytes: configuration.feeds.eventBytes)
        status = Mutex(ByzantineStatus(id: setup.settings.me))
        (self.setup, self.logger, relay) = (setup, logger, try Relay(name: "trireme-log"))
    }

    func log(_ level: Logger.Level, _ line: String) {
        if relay.backlog < Self.waitingLinesMaximum { relay.post { [logger] in logger.log(level: level, "\(line)") } }
    }

    /// The member's thread calls it last.
    func end(failure: TriremeError?) {
        let reason = failure.map { TriremeError(.stopped, "the member has ended: \($0.message)", cause: $0) }
        inbox.close(reason)
        events.close(inbox.endReason)
        status.withLock { ($0.isReady, $0.failure) = (false, failure) }
        relay.flush(milliseconds: 200)
        relay.close()
    }
}
