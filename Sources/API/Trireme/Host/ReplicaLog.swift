// The way of a replica's log lines to the embedder's logger, which may be slow, block, or start threads.
import Logging
import Synchronization
import TriremeRuntime

package final class ReplicaLog: Sendable {
    /// Lines that may wait for the logger. Further ones are counted and dropped.
    package static let backlog: UInt64 = 1_024
    /// A logger that blocks delays a start or a stop by so much.
    private static let flushMilliseconds: UInt64 = 1_000
    private let relay: Relay
    private let logger: Logger
    private let wording: Wording
    private let dropped = Atomic(0)
    let recent = RecentLogLines()

    package init(_ logger: Logger, wording: Wording = .command, threadPrefix: String = "trireme") throws(TriremeError) {
        self.logger = logger
        self.wording = wording
        relay = try Relay(name: threadPrefix + "-log")
    }

    /// Any thread. It never waits for the logger.
    package func tell(_ line: LogLine) {
        guard relay.backlog < Self.backlog else {
            dropped.add(1, ordering: .relaxed)
            return
        }
        relay.post { [self] in
            let text = wording.of(line.text)
            recent.note(text, isWarning: line.isWarning)
            logger.log(level: line.isWarning ? .warning : .info, "\(text)")
            guard relay.backlog <= 1 else { return }
            let count = dropped.exchange(0, ordering: .relaxed)
            if count > 0 { logger.warning("log: \(count) lines were dropped, since the logger did not keep up") }
        }
    }
    /// Runs a job after the lines so far.
    func then(_ job: @escaping Relay.Job) { relay.post(job) }
    package func flush() { relay.flush(milliseconds: Self.flushMilliseconds) }
    package func close() { relay.close() }
}
