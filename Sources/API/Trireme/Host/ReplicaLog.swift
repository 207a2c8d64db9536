// The way of a replica's log lines to the embedder's logger, which may be slow, block, or start threads.
import Dispatch
import Glibc
import Logging
import Synchronization
import TriremeCore
import TriremeRuntime

package final class ReplicaLog: Sendable {
    /// Lines that may wait for the logger. Further ones are counted and dropped.
    package static let backlog: UInt64 = 1_024
    /// A logger that blocks delays a start or a stop by so much.
    private static let flushMilliseconds: UInt64 = 1_000
    private let relay: Relay
    private let logger: Logger
    let wording: Wording
    private let dropped = Atomic(0)
    /// An admin page may outlive its replica. A queue then takes the place of the thread: `nil` until then, and else the lines that wait there.
    private let lateLines: Mutex<UInt64?> = Mutex(nil)
    private let lateQueue: DispatchQueue = DispatchQueue(label: "trireme-log")
    let recent = RecentLogLines()

    package init(_ logger: Logger, wording: Wording = .command, threadPrefix: String = "trireme") throws(TriremeError) {
        self.logger = logger
        self.wording = wording
        relay = try Relay(name: threadPrefix + "-log")
    }

    deinit { relay.close() }

    /// Any thread. It never waits for the logger.
    package func tell(_ line: LogLine) {
        write { [self] in
            let text = line.sentence.worded(wording).text
            recent.note(text, isWarning: line.isWarning)
            logger.log(level: line.isWarning ? .warning : .info, "\(text)")
        }
    }
    /// The same for a job that writes its line itself.
    package func write(_ line: @escaping Relay.Job) {
        guard !writeLate(line) else { return }
        guard relay.backlog < Self.backlog else {
            dropped.add(1, ordering: .relaxed)
            return
        }
        relay.post { [self] in
            line()
            guard relay.backlog <= 1 else { return }
            let count = dropped.exchange(0, ordering: .relaxed)
            if count > 0 { logger.warning("log: \(count) lines were dropped, since the logger did not keep up") }
        }
    }

    /// Returns false while the thread takes lines.
    private func writeLate(_ line: @escaping Relay.Job) -> Bool {
        lateLines.withLock { count in
            guard let waiting = count, waiting < Self.backlog else { return count != nil }
            count = waiting + 1
            lateQueue.async { [self] in
                line()
                lateLines.withLock { $0? -= 1 }
            }
            return true
        }
    }

    /// A logger like the embedder's, whose callers never wait.
    package var relayed: Logger { Logger(label: logger.label) { _ in Handler(log: self, next: logger.handler) } }
    private struct Handler: LogHandler {
        let log: ReplicaLog
        var next: any LogHandler
        var logLevel: Logger.Level {
            get { next.logLevel }
            set { next.logLevel = newValue }
        }
        var metadata: Logger.Metadata {
            get { next.metadata }
            set { next.metadata = newValue }
        }
        subscript(metadataKey key: String) -> Logger.Metadata.Value? {
            get { next[metadataKey: key] }
            set { next[metadataKey: key] = newValue }
        }
        func log(event: LogEvent) { log.write { [next] in next.log(event: event) } }
    }

    package var hasBacklog: Bool { relay.backlog > 0 }
    package func flush() {
        relay.flush(milliseconds: Self.flushMilliseconds)
        for _ in 0..<Self.flushMilliseconds where lateLines.withLock({ $0 ?? 0 }) > 0 { usleep(1_000) }
        (logger.handler as? Handler)?.log.flush()
    }
    package func close() {
        lateLines.withLock { $0 = $0 ?? 0 }
        relay.close()
    }
}
